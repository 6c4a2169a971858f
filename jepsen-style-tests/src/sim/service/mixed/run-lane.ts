import { setMaxListeners } from 'node:events';
import { LockdError } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import { KEYED_PROGRAMS } from './keyed-lane.ts';
import { ACCOUNT_PROGRAM, PROGRAMS, RING_PROGRAM } from './lane-programs.ts';
import { LaneStage } from './lane-stage.ts';
import type { MixedLane } from './mixed-lane.ts';

/** Every 15 s, all clients run the deadlock-prone program for one second, so that their requests really form cycles. */
const RING_EVERY_NS = 15e9;
const RING_LASTS_NS = 1e9;

/** Error codes that no program should ever cause. */
const NEVER: ReadonlySet<string> = new Set([
  'LOCKD_INVALID',
  'LOCKD_PROTOCOL',
  'LOCKD_UNAUTHORIZED',
  'LOCKD_SELF_DEADLOCK',
  // A deadlock is unexpected too: all handwritten programs but one acquire locks in a fixed order, and that one catches
  // this error itself.
  'LOCKD_DEADLOCK',
]);

/**
 * How many generated steps each client runs concurrently. One would be too few, because steps often wait long for
 * locks.
 */
const GENERATED_AT_ONCE = 2;

/**
 * Runs programs that combine all features of the SDK on the same few locks. The other workloads each test one feature
 * on their own locks.
 */
export async function runLane(lane: MixedLane): Promise<void> {
  // Lift the listener limit of the stop signal, because every sleep of every nested step listens to it.
  setMaxListeners(0, lane.around.stop);
  const generated = Array.from({ length: GENERATED_AT_ONCE }, () => runGenerated(lane));
  const fixed = [pickFixed, pickKeyed, () => ACCOUNT_PROGRAM].map((pick) => runFixed(lane, pick));
  await Promise.all([...fixed, ...generated]);
}

async function runGenerated(lane: MixedLane): Promise<void> {
  const { random, time, stop } = lane.around;
  const stage = new LaneStage(lane);
  while (!stop.aborted) {
    await stage.runNext();
    await time.sleep(random.between(20, 260), stop);
  }
}

type Picker = (lane: MixedLane) => (typeof PROGRAMS)[number];

const pickFixed: Picker = ({ around: { random, time } }) =>
  time.nowNs() % RING_EVERY_NS < RING_LASTS_NS ? RING_PROGRAM : random.pick(PROGRAMS);

const pickKeyed: Picker = ({ around }) => around.random.pick(KEYED_PROGRAMS);

async function runFixed(lane: MixedLane, pick: Picker): Promise<void> {
  const { random, time, stop, counters } = lane.around;
  while (!stop.aborted) {
    const [what, program] = pick(lane);
    try {
      await program(lane);
      counters.add(`mixed: ${what}`);
    } catch (error) {
      judge(lane, error, what);
    }
    await time.sleep(random.between(20, 260), stop);
  }
}

function judge({ around }: MixedLane, error: unknown, what: string): void {
  if (!(error instanceof LockdError)) throw error;
  const { code, message } = error;
  // Locks and semaphores can share a name, so a kind mismatch is a bug.
  if (NEVER.has(code) || code === 'LOCKD_KIND_MISMATCH')
    throw new Violation('no undue refusal', `${around.name} gets ${code} from ${what}: ${message}`);
  around.counters.add(`mixed: ${code}`);
}
