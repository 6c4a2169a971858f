/** The processes of one machine that share an instance, and the rule for when that instance leaves its cluster. */
import { refused } from '../../cluster/admin-operation.ts';
import { REGISTER_MS } from '../../cluster/timing.ts';
import type { Clock } from '../../support/clock.ts';
import type { AnswerTo, Received } from './control-table.ts';
import type { Registration } from './protocol.ts';

export interface LocalProcessesDependencies {
  readonly clock: Pick<Clock, 'after'>;
  /** ID of the instance's data directory. Only processes that send this ID share the directory, and can take over. */
  readonly directoryId: string;
  /**
   * Whether the instance was a member when it started. If not, it can leave at once, because it has no vote to lose.
   */
  readonly isMember: boolean;
  readonly controller: {
    setLeaving(isLeaving: boolean): void;
    hurry?(): void;
    readonly hasLeft: boolean;
    readonly isKept?: boolean;
    readonly handoverProblem?: string | undefined;
  };
  /** Called when another process has registered, or its connection has closed. */
  readonly onChange?: () => void;
}

/**
 * Tracks the processes that share one instance. The instance leaves its cluster when all of them are leaving, and
 * rejoins when a process registers that is not. A registration lasts as long as the process's control connection, so a
 * killed process stops counting at once.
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

  registerHost(isLeaving: boolean, isHurried = false): Registration {
    this.#isHostLeaving = isLeaving;
    return this.#update(isHurried);
  }

  answer({ directoryId, isLeaving, isHurried }: Received<'process'>, connection: object): AnswerTo<'process'> {
    if (directoryId !== this.#dependencies.directoryId) {
      this.onClosed(connection);
      return refused('another-directory', 'the instance has another data directory');
    }
    if (!this.#guests.has(connection)) this.#dependencies.onChange?.();
    this.#guests.set(connection, isLeaving === true);
    return { ok: true, ...this.#update(isHurried === true) };
  }

  onClosed(connection: object): void {
    if (!this.#guests.delete(connection)) return;
    this.#update();
    this.#dependencies.onChange?.();
  }

  #update(isHurried = false): Registration {
    const { controller } = this.#dependencies;
    const isUnanimous = this.#isHostLeaving && this.#guests.values().every(Boolean);
    controller.setLeaving(isUnanimous && this.#isComplete);
    if (isHurried) controller.hurry?.();
    const { isKept, handoverProblem } = controller;
    const phase = controller.hasLeft ? 'left' : isUnanimous ? 'leaving' : 'staying';
    return {
      phase,
      processes: this.count,
      ...(isKept === true && { isKept }),
      ...(handoverProblem !== undefined && { handoverProblem }),
    };
  }
}
