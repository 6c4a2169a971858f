import { describe, expect, test } from 'vitest';
import { type App, CrashingMachine, TTL_MS } from './crashing-machine.ts';

async function holding(options = {}, hasOption = true) {
  const machine = new CrashingMachine(1);
  const host = await machine.startHost();
  const [waiter, holder] = [await machine.startApp(false), await machine.startApp(hasOption)];
  await machine.finish(holder.client.acquire('job', options));
  await machine.pass(20);
  const msUntilGrant = async () => {
    const startMs = machine.nowMs;
    await machine.finish(waiter.client.acquire('job'));
    return machine.nowMs - startMs;
  };
  return { machine, host, waiter, holder, msUntilGrant };
}

describe("onCrash: 'release'", () => {
  test("frees a killed holder's lock, removes its socket, and shows its life to nobody", async () => {
    const { machine, holder, waiter, msUntilGrant } = await holding();
    expect(JSON.stringify(await machine.finish(waiter.client.inspect('job')))).not.toContain(holder.name);
    machine.kill(holder.process);
    expect(await msUntilGrant()).toBeLessThan(20);
    await machine.pass(20);
    expect(machine.files.size).toBe(0);
  });

  test.each(['lockDelay', 'minHold'])('keeps %s', async (option) => {
    const { machine, holder, msUntilGrant } = await holding({ [option]: '2s' });
    machine.kill(holder.process);
    expect(await msUntilGrant()).toBeCloseTo(2000, -2);
  });

  test('does not apply to a client without the option', async () => {
    const { machine, holder, msUntilGrant } = await holding({}, false);
    machine.kill(holder.process);
    expect(await msUntilGrant()).toBeGreaterThan(TTL_MS);
  });

  test.each([
    ['gets the lock of a killed script', undefined, true],
    ['is not held up by a probe that hangs', 'hang', false],
  ] as const)("a new host's first tryLock %s", async (_, fault, isFree) => {
    const { machine, host, holder } = await holding();
    machine.files.get(holder.name)!.fault = fault;
    machine.killHost(host);
    machine.kill(holder.process);
    const startMs = machine.nowMs;
    const { client } = await machine.startApp(true, (await machine.startHost()).process);
    expect(Boolean(await machine.finish(client.tryLock('job')))).toBe(isFree);
    expect(machine.nowMs - startMs).toBeLessThan(isFree ? 200 : 500);
  });

  test.each([undefined, 'EAGAIN', 'EACCES', 'copying'] as const)(
    'a frozen holder keeps its lock for the TTL across a takeover (fault of its socket: %s)',
    async (fault) => {
      const { machine, host, holder, msUntilGrant } = await holding();
      holder.process.stall(60e6);
      machine.files.get(holder.name)!.fault = fault;
      machine.killHost(host);
      await machine.startHost();
      expect(await msUntilGrant()).toBeGreaterThan(TTL_MS);
      expect(machine.unprovable.length > 0).toBe(fault === 'EACCES' || fault === 'copying');
    },
  );

  test.each(['killed', 'killed with the host', 'killed in runNow()', 'killed with a lockDelay', 'frozen'])(
    'a tick whose process is %s resumes when it would without the option',
    async (event) => {
      async function play(hasOption: boolean) {
        const { machine, host, holder, waiter, msUntilGrant } = await holding({}, hasOption);
        const startsMs: number[] = [];
        const work = () => new Promise(() => startsMs.push(machine.nowMs));
        const schedule = ({ client }: App) =>
          client.schedule('tick', '@every 1s', { maxHold: '1h' }, (tick) =>
            event === 'killed with a lockDelay'
              ? client.withLock('tick', { reentrant: tick, lockDelay: '2s' }, work)
              : work(),
          );
        const job = schedule(holder);
        if (event === 'killed in runNow()') void job.runNow();
        await machine.pass(3000, () => startsMs.length === 1);
        schedule(waiter);
        if (event === 'frozen') holder.process.stall(60e6);
        else machine.kill(holder.process);
        if (event === 'killed with the host') {
          machine.killHost(host);
          await machine.startHost();
        }
        const isOtherFree = (await msUntilGrant()) < 1000;
        await machine.pass(30_000, () => startsMs.length === 2);
        return { isOtherFree, resumedMs: startsMs[1]! };
      }
      const [without, withOption] = [await play(false), await play(true)];
      expect([without.isOtherFree, withOption.isOtherFree]).toEqual([false, event !== 'frozen']);
      expect(withOption.resumedMs).toBeCloseTo(without.resumedMs, -2);
    },
  );

  test.each([3, 1500, 5000])('a takeover %i ms after the crash of a tick does not shorten its delay', async (ms) => {
    async function msUntilResumed(hasOption: boolean) {
      const { machine, host, holder, waiter } = await holding({}, hasOption);
      let starts = 0;
      const schedule = ({ client }: App) =>
        client.schedule('tick', '@every 1s', { maxHold: '1h' }, () => new Promise(() => starts++));
      schedule(holder);
      await machine.pass(3000, () => starts === 1);
      schedule(waiter);
      machine.kill(holder.process);
      const killedMs = machine.nowMs;
      await machine.pass(ms);
      machine.killHost(host);
      await machine.startHost();
      await machine.pass(30_000, () => starts === 2);
      expect(starts).toBe(2);
      return machine.nowMs - killedMs;
    }
    expect(await msUntilResumed(true)).toBeGreaterThanOrEqual(await msUntilResumed(false));
  });
});
