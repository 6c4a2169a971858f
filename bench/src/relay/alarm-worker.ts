/**
 * The worker thread of the `Alarm` timer. It sleeps with `Atomics.wait`, which has sub-millisecond precision, and sends
 * a message to the main thread when the timer is due.
 */
import { parentPort, workerData } from 'node:worker_threads';
import type { AlarmMemory } from './alarm.ts';

const { changes, dueMs } = workerData as AlarmMemory;
for (;;) {
  const seen = Atomics.load(changes, 0);
  const restMs = (dueMs[0] as number) - performance.timeOrigin - performance.now();
  if (restMs <= 0) {
    parentPort?.postMessage(undefined);
    Atomics.wait(changes, 0, seen);
  } else {
    Atomics.wait(changes, 0, seen, restMs);
  }
}
