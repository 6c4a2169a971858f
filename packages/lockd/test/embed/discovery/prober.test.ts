import { expect, test, vi } from 'vitest';
import { type Discover, type ProbePlan, Prober } from '../../../src/embed/discovery/prober.ts';
import type { Report } from '../../../src/embed/discovery/protocol.ts';
import { FakeClock } from '../../support/fake-clock.ts';
import { clientOf, report } from '../kubernetes/examples.ts';
import { World } from '../kubernetes/world.ts';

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

/** Returns a prober that discovers the instances b, c and d. `probe` takes one second. */
function amongThree() {
  const world = new World(report('b'), report('c'), report('d'));
  const discover = vi.fn<Discover>(async () => [...world.pods.keys()].map(clientOf));
  const accepts = ({ pod }: Report) => pod?.namespace !== 'other';
  const prober = new Prober({ clock: world.clock, dial: world.dial, discover, accepts, random: () => 0, onLost() {} });
  const probe = async (plan: Partial<ProbePlan> = {}) => {
    const results = prober.probe({ known: [], skipped: [], sampleSize: 8, ...plan }, report('a'));
    await world.pass(1000);
    return results;
  };
  return { world, discover, prober, probe };
}

test.each<[Partial<ProbePlan>, string[], boolean]>([
  [{}, ['b', 'c', 'd'], false],
  [{ sampleSize: 2 }, ['b', 'c'], true],
  [{ sampleSize: 2, known: [clientOf('b')], skipped: [clientOf('b')] }, ['c', 'd'], false],
  [{ sampleSize: undefined, known: [clientOf('d')] }, ['d'], false],
  [{ spacingMs: 500, isEnough: () => true }, ['b'], false],
])('a probe with the plan %j hears from %j (partial: %s)', async (plan, names, isPartial) => {
  expect(await amongThree().probe(plan)).toMatchObject({ answered: names.map(clientOf), isPartial });
});

test('only a refused connection shows that no instance runs at an address', async () => {
  const { world, probe } = amongThree();
  for (const name of 'bd') world.reports.delete(clientOf(name));
  world.add(report('c', {}, { namespace: 'other' }));
  world.silent.add(clientOf('d'));
  expect((await probe()).unreachable).toMatchObject([
    { client: clientOf('b'), isRefused: true },
    { isRefused: false },
    { isRefused: false },
  ]);
});

test('a discovery that is slow, fails or finds nothing is reported, and a failure keeps the last addresses', async () => {
  const { world, discover, probe } = amongThree();
  discover.mockReturnValueOnce(new Promise(() => {}));
  await probe();
  expect((await probe()).discoveryProblem).toBe('discovery has not responded yet');
  await world.pass(8000);
  expect((await probe({ sampleSize: undefined })).discoveryProblem).toBe('discovery failed: it timed out');
  expect((await probe()).discoveryProblem).toBeUndefined();
  discover.mockRejectedValueOnce(new Error('no DNS')).mockResolvedValue([]);
  expect(await probe()).toMatchObject({ discoveryProblem: 'discovery failed: no DNS', answered: { length: 3 } });
  expect(await probe()).toMatchObject({ discoveryProblem: 'discovery returned no address', answered: [] });
});

test('the latest reports of up to 8 callers count for one probe, unless they answer it themselves', async () => {
  const { prober, probe } = amongThree();
  for (const name of 'bstuvwxyz') prober.onCaller(report(name, { term: 1 }));
  prober.onCaller(report('s', { term: 2 }));
  expect((await probe()).reports.map(({ term }) => term)).toEqual([0, 0, 0, 2, 1, 1, 1, 1, 1, 1]);
  expect((await probe()).reports).toHaveLength(3);
});

test('connections are reused until they are idle, or the instance stops', async () => {
  const { world, prober, probe } = amongThree();
  await probe();
  await probe({ sampleSize: 2 });
  await world.pass(1500);
  prober.closeIdle();
  expect([...world.closed]).toEqual([clientOf('d')]);
  expect(await prober.ask(clientOf('b'), 'report', {})).toMatchObject({ ok: true });
  prober.stop();
  expect([world.dials.length, world.closed.size]).toEqual([3, 3]);
});
