/** The processes of one machine that share an instance, and the rule for when that instance leaves its cluster. */
import type { AdminAnswer } from '@lockd/client/protocol';
import { refused } from '../../cluster/admin-operation.ts';
import type { Clock } from '../../support/clock.ts';

/** After a change of the host, the other processes need this long to register again. They check once a second. */
const REGISTER_MS = 1500;

/**
 * - `staying`: a process still needs the instance as a member.
 * - `leaving`: no registered process does, and the handover has not finished.
 * - `left`: the instance has no membership to give up.
 */
export type MachinePhase = 'staying' | 'leaving' | 'left';

/** The answer to the control operation `process`, whose arguments are `directoryId` and `isLeaving`. */
export interface Registration {
  readonly phase: MachinePhase;
  /** Number of registered processes, the host included. */
  readonly processes: number;
}

export interface LocalProcessesDependencies {
  readonly clock: Pick<Clock, 'after'>;
  /** Only processes that have read this ID use the instance's directory, and so can take the instance over. */
  readonly directoryId: string;
  /** Whether the instance has started as a member. Otherwise it has no vote that an early decision could cost. */
  readonly isMember: boolean;
  readonly controller: { setLeaving(isLeaving: boolean): void; readonly hasLeft: boolean };
}

/**
 * Makes the instance leave while all its processes are leaving, and return when one that stays registers. A process is
 * registered for the life of its control connection, so one that is killed stops counting at once.
 */
export class LocalProcesses {
  readonly #dependencies: LocalProcessesDependencies;
  /** Whether each of the other processes is leaving, by its connection. */
  readonly #guests = new Map<object, boolean>();
  #isHostLeaving = false;
  #isComplete: boolean;

  constructor(dependencies: LocalProcessesDependencies) {
    this.#dependencies = dependencies;
    this.#isComplete = !dependencies.isMember;
    dependencies.clock.after(REGISTER_MS, () => {
      this.#isComplete = true;
      this.#update();
    });
  }

  /** Number of registered processes, the host included. */
  get count(): number {
    return this.#guests.size + 1;
  }

  registerHost(isLeaving: boolean): Registration {
    this.#isHostLeaving = isLeaving;
    return this.#update();
  }

  answer({ directoryId, isLeaving }: Readonly<Record<string, unknown>>, connection: object): AdminAnswer {
    if (directoryId !== this.#dependencies.directoryId) {
      this.onClosed(connection);
      return refused('another-directory', 'the instance has another data directory');
    }
    this.#guests.set(connection, isLeaving === true);
    return { ok: true, ...this.#update() };
  }

  onClosed(connection: object): void {
    if (this.#guests.delete(connection)) this.#update();
  }

  #update(): Registration {
    const { controller } = this.#dependencies;
    const isUnanimous = this.#isHostLeaving && [...this.#guests.values()].every(Boolean);
    controller.setLeaving(isUnanimous && this.#isComplete);
    const phase = controller.hasLeft ? 'left' : isUnanimous ? 'leaving' : 'staying';
    return { phase, processes: this.count };
  }
}
