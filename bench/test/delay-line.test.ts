import { PassThrough } from 'node:stream';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { DelayLine, MAX_BYTES_UNDER_WAY, type PreciseClock } from '../src/relay/delay-line.ts';

/** A fake clock that advances only through `moveTo`. */
class TestTime implements PreciseClock {
  #nowMs = 0;
  #due: { readonly dueMs: number; readonly callback: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  at(dueMs: number, callback: () => void): void {
    this.#due.push({ dueMs, callback });
  }

  async moveTo(nowMs: number): Promise<void> {
    this.#nowMs = nowMs;
    const due = this.#due.filter(({ dueMs }) => dueMs <= nowMs);
    this.#due = this.#due.filter(({ dueMs }) => dueMs > nowMs);
    for (const { callback } of due) callback();
    // Yield twice, because a stream emits 'end' one event loop iteration after its last bytes.
    await turn();
    await turn();
  }
}

function lineWith(time: TestTime, openMs = 0): { readonly from: PassThrough; readonly heard: string[] } {
  const [from, to] = [new PassThrough(), new PassThrough()];
  const heard: string[] = [];
  to.on('data', (bytes: Buffer) => heard.push(String(bytes)));
  to.on('end', () => heard.push('end'));
  new DelayLine(time, from, to, 5, openMs).start();
  return { from, heard };
}

test('the benchmark’s latency relay delivers writes in order after the configured delay, followed by the end of the stream', async () => {
  const time = new TestTime();
  const { from, heard } = lineWith(time);
  from.write('first');
  await time.moveTo(2);
  from.end('second');
  await time.moveTo(2);
  await time.moveTo(4.9);
  expect(heard).toEqual([]);
  await time.moveTo(5);
  expect(heard).toEqual(['first']);
  await time.moveTo(7);
  expect(heard).toEqual(['first', 'second', 'end']);
});

test('the benchmark’s latency relay counts the delay from the connection’s opening for bytes written before it opened', async () => {
  const time = new TestTime();
  const { from, heard } = lineWith(time, 10);
  from.write('early');
  await time.moveTo(14);
  expect(heard).toEqual([]);
  await time.moveTo(15);
  expect(heard).toEqual(['early']);
});

test('the benchmark’s latency relay pauses the sender while too many bytes are in flight', async () => {
  const time = new TestTime();
  const { from } = lineWith(time);
  from.write(Buffer.alloc(MAX_BYTES_UNDER_WAY));
  await time.moveTo(1);
  expect(from.isPaused()).toBe(true);
  await time.moveTo(6);
  expect(from.isPaused()).toBe(false);
});
