import type { Input } from '../core/input.ts';
import { InvariantViolation } from '../core/invariant.ts';
import type { SnapshotMetadata } from '../core/message.ts';
import { toStorageError } from '../log/storage-error.ts';
import type { Members } from '../members/members.ts';
import type { ApplyLoop } from '../node/apply-loop.ts';
import type { Epoch } from '../node/epoch.ts';
import type { TurnReporter } from '../node/turn-report.ts';
import type { SnapshotIntake } from './snapshot-intake.ts';
import type { Snapshots } from './snapshots.ts';

export interface SnapshotInstallationOptions {
  readonly epoch: Epoch;
  readonly members: Members;
  readonly applyLoop: ApplyLoop;
  readonly snapshots: Snapshots;
  readonly intake: SnapshotIntake;
  readonly reporter: TurnReporter;
  readonly input: (input: Input) => void;
  readonly storageFailed: (error: Error) => void;
}

/** Replaces a node's log and state by a snapshot that was received, or its log by its own state at a later index. */
export class SnapshotInstallation {
  readonly #options: SnapshotInstallationOptions;
  #underWay: Promise<void> | undefined;

  constructor(options: SnapshotInstallationOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the snapshot installation in progress ends. Undefined if there is none. No entries may be applied
   * meanwhile.
   */
  get underWay(): Promise<void> | undefined {
    return this.#underWay;
  }

  /** Begins to install the snapshot. At the end, the node gets the input `snapshot-installed`. */
  begin(metadata: SnapshotMetadata): void {
    const { epoch, applyLoop, storageFailed } = this.#options;
    const begun = epoch.current;
    // The snapshot covers all entries that wait to be applied.
    applyLoop.clear();
    this.#underWay = this.#install(metadata).then(
      () => {
        this.#underWay = undefined;
      },
      (error: unknown) => {
        this.#underWay = undefined;
        if (begun === epoch.current) storageFailed(toStorageError(error, 'installing a snapshot'));
      },
    );
  }

  async #install(metadata: SnapshotMetadata): Promise<void> {
    const { epoch, members, applyLoop, snapshots, reporter, input } = this.#options;
    const begun = epoch.current;
    await snapshots.stop();
    // A received snapshot lies beyond the commit index, and so beyond every gap of this log.
    const isOwn = members.registry.gaps.list.at(-1)?.[1] === metadata.index;
    const snapshotBytes = await (isOwn ? snapshots.replaceLog(metadata) : this.#restoreReceived(metadata, begun));
    if (begun !== epoch.current) return;
    snapshots.restored(metadata, snapshotBytes);
    applyLoop.restoredAt(metadata.index, metadata.term);
    members.learnClusterId();
    reporter.add({ areMembersChanged: true });
    input({ type: 'snapshot-installed', index: metadata.index });
  }

  async #restoreReceived(metadata: SnapshotMetadata, begun: number): Promise<number> {
    const { epoch, snapshots, intake } = this.#options;
    const sink = intake.sinkOf(metadata);
    if (sink === undefined) throw new InvariantViolation(`no snapshot at ${metadata.index} was received`);
    await sink.commit({ replaceLog: true });
    return begun === epoch.current ? snapshots.restore() : 0;
  }
}
