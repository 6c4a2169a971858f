import { createServer } from 'node:net';

/** Finds `count` consecutive ports on which nobody listens, and returns the first. */
export async function freePorts(count = 6) {
  for (let first = 20_000 + (process.pid % 10_000); ; first += count) {
    const free = await Promise.all(
      Array.from(
        { length: count },
        (_, at) =>
          new Promise((resolve) => {
            const probe = createServer();
            probe.once('error', () => resolve(false));
            probe.listen(first + at, '127.0.0.1', () => probe.close(() => resolve(true)));
          }),
      ),
    );
    if (free.every(Boolean)) return first;
  }
}
