/** Calls `rerunSchedule` in a generated program. After a success, it asks for the same tick again. */
import type { RerunOptions, RerunResult } from '@lockd/client';
import { Violation } from '../../world/violation.ts';
import type { Drawn, RERUN } from './options.ts';
import { asScheduleChange } from './requests.ts';
import { clusterName, type Scope, withSignal } from './scope.ts';

interface RerunStep {
  readonly name: string;
  readonly options?: Partial<Drawn<typeof RERUN>>;
}

export async function rerunTick(scope: Scope, { name, options = {} }: RerunStep): Promise<void> {
  const { stage, actor } = scope;
  const schedule = clusterName(actor, name);
  stage.witness.scheduling?.(schedule, true);
  if (options.force === true) stage.batches?.mayRepeatTicks(schedule);
  const request = async (given: RerunOptions): Promise<RerunResult | undefined> => {
    try {
      return (await asScheduleChange(scope, name, actor.client.rerunSchedule(name, given))) as RerunResult;
    } catch (error) {
      if (String(error).includes('there is no schedule')) return undefined;
      throw error;
    }
  };
  const first = await request(withSignal(scope, options));
  if (first?.outcome !== 'succeeded') return;
  const { scheduledAt } = first;
  stage.batches?.rerunSucceeded(schedule, scheduledAt.toISOString());
  const second = await request({ scheduledAt, wait: 2000 });
  if (second?.outcome === 'failed')
    throw new Violation(
      'a tick that has succeeded is not rerun',
      `${schedule} has failed for ${scheduledAt.toISOString()}`,
    );
}
