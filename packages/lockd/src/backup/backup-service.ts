import type { AdminAnswer } from '@lockd/client/protocol';
import type { LogStorage, NodeCondition, SnapshotSource } from '@lockd/raft/node';
import { refused } from '../cluster/admin-operation.ts';
import { type Clock, sleep } from '../support/clock.ts';

/** Number of backups that may be open on one node at a time. */
const MAX_OPEN = 4;
/** A backup is closed if it is not read for this long. */
const IDLE_MS = 60_000;
/** How long a `backup-open` request waits for a snapshot. If the snapshot takes longer, the CLI retries the request. */
const REQUEST_TIMEOUT_MS = 10_000;
const POLL_INTERVAL_MS = 50;
/** Bytes of the snapshot in one answer. As base64 they are a third longer. */
const CHUNK_BYTES = 192 * 1024;

export interface BackupServiceDependencies {
  readonly self: string;
  readonly version: string;
  readonly clock: Clock;
  readonly storage: Pick<LogStorage, 'openSnapshot'>;
  readonly driver: {
    status(): { readonly appliedIndex: number };
    condition(): NodeCondition;
    clusterId(): string | undefined;
    readonly isDiskStalled?: boolean;
    makeSnapshot(): void;
  };
}

type Arguments = Readonly<Record<string, unknown>>;

interface OpenBackup {
  readonly source: SnapshotSource;
  cancelTimer: () => void;
}

/**
 * Serves this node's newest snapshot in chunks, as a backup. A snapshot that is being downloaded stays readable when a
 * newer one replaces it. A download starts with a `backup-open` request, which waits until a snapshot includes the log
 * index in the request's `atLeast` argument.
 */
export class BackupService {
  readonly #dependencies: BackupServiceDependencies;
  readonly #open = new Map<number, OpenBackup>();
  /** Wall-clock time at which a backup download last completed on this node, or 0 if none has. */
  lastBackupMs = 0;
  #lastId = 0;
  #isStopped = false;

  constructor(dependencies: BackupServiceDependencies) {
    this.#dependencies = dependencies;
  }

  /** Handles an operator's request. Returns undefined if `op` is not for this service. Never rejects. */
  request(op: string, args: Arguments): Promise<AdminAnswer> | undefined {
    const request = this.#begin(op, args);
    return request?.catch((error: unknown) =>
      refused('storage', `${this.#dependencies.self} cannot read its snapshot: ${(error as Error).message}`),
    );
  }

  stop(): void {
    this.#isStopped = true;
    for (const id of this.#open.keys()) this.#close(id);
  }

  #begin(op: string, args: Arguments): Promise<AdminAnswer> | undefined {
    switch (op) {
      case 'backup-open':
        return this.#openAt(numberIn(args['atLeast']));
      case 'backup-read':
        return this.#read(numberIn(args['id']), numberIn(args['offset']));
      case 'backup-close':
        this.#close(numberIn(args['id']));
        return Promise.resolve({ ok: true });
      default:
        return undefined;
    }
  }

  async #openAt(atLeast: number): Promise<AdminAnswer> {
    const { self, clock, driver, storage } = this.#dependencies;
    const endMs = clock.nowMs() + REQUEST_TIMEOUT_MS;
    let isAsked = false;
    while (!this.#isStopped && clock.nowMs() < endMs) {
      const condition = driver.condition();
      if (condition !== 'serving' && condition !== 'disk-full')
        return refused('no-leader', `${self} is not serving (see lockd status): try another node`);
      if (this.#open.size >= MAX_OPEN)
        return refused('busy', `${MAX_OPEN} backups are being read from ${self}: try again when they are done`);
      const source = await storage.openSnapshot();
      // Do not keep the snapshot open if the node has stopped meanwhile, because nothing would close it later.
      if (source !== undefined && source.metadata.index >= atLeast && !this.#isStopped) return this.#keep(source);
      await source?.close();
      if (!isAsked && driver.status().appliedIndex >= atLeast) {
        driver.makeSnapshot();
        isAsked = true;
      }
      await sleep(clock, POLL_INTERVAL_MS);
    }
    if (driver.isDiskStalled === true)
      return refused('busy', `the disk of ${self} does not complete writes: try another node`);
    return refused('not-yet', `${self} has not finished its snapshot yet: check its free disk space, and try again`);
  }

  #keep(source: SnapshotSource): AdminAnswer {
    const { self, version, clock, driver } = this.#dependencies;
    const id = ++this.#lastId;
    this.#open.set(id, { source, cancelTimer: () => undefined });
    this.#closeLater(id);
    const { metadata, byteLength, contentHash } = source;
    const { index, term } = metadata;
    const about = { clusterId: driver.clusterId() ?? null, node: self, version, madeMs: clock.wallMs() };
    return { ok: true, id, index, term, byteLength, contentHash, ...about };
  }

  async #read(id: number, offset: number): Promise<AdminAnswer> {
    const open = this.#open.get(id);
    if (open === undefined) return refused('closed', 'this backup was closed after an idle timeout: start it again');
    this.#closeLater(id);
    const chunk = await open.source.read(offset, CHUNK_BYTES);
    if (offset + chunk.length >= open.source.byteLength) this.lastBackupMs = this.#dependencies.clock.wallMs();
    return { ok: true, content: Buffer.from(chunk).toString('base64') };
  }

  #closeLater(id: number): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    open.cancelTimer();
    open.cancelTimer = this.#dependencies.clock.after(IDLE_MS, () => this.#close(id));
  }

  #close(id: number): void {
    const open = this.#open.get(id);
    if (open === undefined) return;
    this.#open.delete(id);
    open.cancelTimer();
    open.source.close().catch(() => undefined);
  }
}

/** Returns `value` if it is a positive safe integer, and otherwise 0. */
function numberIn(value: unknown): number {
  return Number.isSafeInteger(value) && (value as number) > 0 ? (value as number) : 0;
}
