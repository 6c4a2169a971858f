/** Changes the limit of a semaphore object while its requests wait, and checks the permits that follow. */
import type { HeldLock } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { CALL, Drawn, Table } from './options.ts';
import { underLock } from './requests.ts';
import { type Actor, clusterName, type Scope, withSignal } from './scope.ts';

export const CHANGE_LIMIT_ARGS = {
  from: [4, 2],
  to: [1, 2, 3],
  /** Half of them are made before the change, and the others while it is pending. */
  requests: [8, 14],
  workMs: [300, 100, 1000],
  afterMs: [0, 50, 400],
  /** With the endless wait, a request joins the queue again after a lost session. */
  wait: [Number.POSITIVE_INFINITY, 6000],
} as const satisfies Table;

type ChangeStep = Drawn<typeof CHANGE_LIMIT_ARGS> & { readonly options?: Partial<Drawn<typeof CALL>> };

/** Each step has a name of its own, because the promise covers only one semaphore object. */
const stepCounts = new WeakMap<Actor, number>();

export async function changeLimit(scope: Scope, step: ChangeStep): Promise<void> {
  const { stage, actor } = scope;
  const { from, to, workMs, wait } = step;
  stepCounts.set(actor, (stepCounts.get(actor) ?? 0) + 1);
  const name = `pool ${stepCounts.get(actor)} of ${actor.name}`;
  const semaphore = actor.client.semaphore(name, { limit: from });
  /** For each permit, how many were held when its function started. */
  const starts = new Map<HeldLock, number>();

  const request = (): Promise<void> =>
    underLock(scope, { workMs, options: { wait } }, { names: [name], style: 'body', limit: from }, (prepared) =>
      semaphore.withPermit(prepared.options, (permit) => {
        starts.set(permit, [permit, ...starts.keys()].filter(({ held }) => held).length);
        return prepared.body(permit);
      }),
    ).catch((error: unknown) => stage.witness.stepEnded(actor, { call: 'withPermit' }, error));
  const requestHalf = (): Promise<void> => {
    const all = Promise.all(Array.from({ length: step.requests / 2 }, request)).then(() => {});
    stage.spawn(all);
    return all.catch(() => {});
  };

  const earlier = requestHalf();
  if (step.afterMs > 0) await stage.sleep(step.afterMs);
  stage.witness.settingLimit?.(clusterName(actor, name), to);
  const changed = semaphore.setLimit(to, withSignal(scope, step.options ?? {}));
  const later = requestHalf();
  await changed;
  // The notice of an earlier grant can arrive late, so a fencing token marks the change's place in the log.
  const marker = `marker of ${name}`;
  const token = await underLock(scope, { workMs: 0 }, { names: [marker], style: 'body' }, ({ body }) =>
    actor.client.withLock(marker, (lock) => body(lock).then(() => lock.token)),
  );
  await Promise.all([earlier, later]);
  for (const [permit, count] of starts)
    if (permit.token > token && count > to)
      throw new Violation('limits of semaphores', `${count} permits of ${name} are held after setLimit(${to})`);
}
