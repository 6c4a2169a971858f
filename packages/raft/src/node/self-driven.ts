import { openManualDriver } from './driver.ts';
import type { DriverDependencies, DriverOptions, OpenDriver } from './driver-options.ts';
import type { TurnReport } from './turn-report.ts';
import { TurnSchedule } from './turn-schedule.ts';

/** Like `openManualDriver`, but the driver runs its own main loop, and reports changes through `events`. */
export async function openDriver(options: DriverOptions, dependencies: DriverDependencies): Promise<OpenDriver> {
  const { events, ...others } = dependencies;
  const schedule = new TurnSchedule(others.clock);
  const driver = await openManualDriver(options, { ...others, wake: () => schedule.wake() });
  const emit = ({ conditions, areMembersChanged, status, confirmed }: TurnReport): void => {
    for (const { condition, reason } of conditions) events.onConditionChanged(condition, reason);
    if (areMembersChanged) events.onRegistryChanged?.();
    if (status !== undefined) events.onStatusChanged(status);
    if (confirmed !== undefined) events.onReadsConfirmed(confirmed);
  };
  schedule.start(() => {
    events.onTurnBegin?.();
    schedule.begun();
    emit(driver.turn());
    events.onTurnEnd();
  });
  return driver;
}
