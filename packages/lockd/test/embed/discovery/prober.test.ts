import { expect, test, vi } from 'vitest';
import { Prober } from '../../../src/embed/discovery/prober.ts';
import type { Report } from '../../../src/embed/discovery/protocol.ts';
import { FakeClock } from '../../support/fake-clock.ts';

/** Starts a probe of three addresses that refuse connections. `advance` resolves with the addresses dialed so far. */
function startProbe(spacingMs: number) {
  const clock = new FakeClock();
  const dial = vi.fn<(client: string) => never>(() => {
    throw new Error('refused');
  });
  const prober = new Prober({ clock, dial, discover: () => Promise.resolve([]), random: () => 0, onLost: () => {} });
  const results = prober.probe({ known: ['a', 'b', 'c'], skipped: [], sampleSize: undefined, spacingMs }, {} as Report);
  const advance = async (ms: number): Promise<string[]> => {
    clock.advance(ms);
    await new Promise(setImmediate);
    return dial.mock.calls.flat();
  };
  return { prober, results, advance };
}

test('peer discovery dials all instances at once if no interval between dials is set', async () => {
  expect(await startProbe(0).advance(0)).toEqual(['a', 'b', 'c']);
});

test('peer discovery with an interval between dials contacts one instance per interval, and reports on all of them', async () => {
  const { results, advance } = startProbe(40);
  expect([await advance(39), await advance(1), await advance(40)]).toEqual([['a'], ['a', 'b'], ['a', 'b', 'c']]);
  expect((await results).unreachable.map(({ client }) => client)).toEqual(['a', 'b', 'c']);
});

test('peer discovery dials no further instance after its own instance has stopped', async () => {
  const { prober, advance } = startProbe(40);
  prober.stop();
  expect(await advance(1000)).toEqual(['a']);
});
