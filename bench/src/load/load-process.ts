/**
 * Entry point of the load generator. It is a separate process, so that its CPU time can be measured separately. It
 * receives requests from the benchmark's main process over IPC, and exits when that process disconnects.
 */
import { connectAnyDriver } from '../drivers/connect.ts';
import type { DriverSpec, LockDriver, SectionDriver } from '../drivers/driver.ts';
import { runContended } from './contended.ts';
import { runCycles } from './cycles.ts';
import { GapMonitor } from './gap-monitor.ts';
import { Holding } from './holding.ts';
import type { LoadAnswer, LoadMessage, LoadRequest, RequestMessage } from './messages.ts';
import { compete } from './sections.ts';
import type { CyclesWorkload, Workload, WorkloadResult } from './workload.ts';

let driver: LockDriver | SectionDriver | undefined;
let spec: DriverSpec | undefined;
let watch: GapMonitor | undefined;
let holding: Holding | undefined;

function send(message: LoadMessage): void {
  process.send?.(message);
}

async function serve(request: LoadRequest): Promise<LoadAnswer> {
  switch (request.type) {
    case 'connect':
      spec = request.spec;
      driver = await connectAnyDriver(spec, request.options);
      holding = 'run' in driver ? undefined : new Holding(driver);
      return undefined;
    case 'run':
      return run(request.workload);
    case 'compete':
      if (driver === undefined || !('run' in driver)) throw new Error('compete needs a driver that runs a body');
      return compete(driver, request.round);
    case 'mark':
      watch?.mark();
      return undefined;
    case 'report':
      return watch?.report();
    case 'finish':
      await watch?.finish();
      watch = undefined;
      return undefined;
    case 'close':
      await driver?.close();
      return undefined;
  }
}

async function run(workload: Workload): Promise<WorkloadResult | undefined> {
  const onPhase = (phase: 'measuring' | 'measured'): void => send({ type: 'phase', phase });
  if (driver === undefined) throw new Error('not connected');
  if (workload.type === 'cycles') return runCycles(await driverOf(driver, workload), workload, onPhase);
  if (workload.type === 'watch-gaps') {
    watch = new GapMonitor(driver, workload);
    return undefined;
  }
  if ('run' in driver || holding === undefined) throw new Error(`${workload.type} needs a driver that holds locks`);
  switch (workload.type) {
    case 'contended':
      return runContended(driver, workload, onPhase);
    case 'hold':
      return holding.hold(workload);
    case 'release-all':
      return holding.releaseAll(workload.inFlight);
  }
}

async function driverOf(
  own: LockDriver | SectionDriver,
  { call }: CyclesWorkload,
): Promise<LockDriver | SectionDriver> {
  if (call === undefined) return own;
  if (!('locks' in own) || spec === undefined) throw new Error(`${call.name} needs a driver with a lockd client`);
  const { openCall } = await import('../calls/call-table.ts');
  return openCall(call.name, { locks: own.locks, spec, address: call.address });
}

process.on('message', ({ id, request }: RequestMessage) => {
  serve(request).then(
    (answer) => send({ type: 'answer', id, answer }),
    (error: unknown) =>
      send({ type: 'failed', id, message: Error.isError(error) ? (error.stack ?? error.message) : String(error) }),
  );
});
process.on('disconnect', () => process.exit(0));
// Ignore unhandled rejections: injected faults make requests fail, and the workloads count those failures themselves.
process.on('unhandledRejection', () => undefined);
