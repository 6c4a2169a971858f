import type { HeldLock } from 'lockd/client';

export async function work(what: string, { token }: HeldLock): Promise<void> {
  console.log(`${what}, with the fencing token ${token}`);
}
