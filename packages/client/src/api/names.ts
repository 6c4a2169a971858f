import { finalError, invalid } from '../errors/errors.ts';
import { ownName, shownInfo } from '../errors/shown.ts';
import { type NameInfo, originalName, type ScheduleInfo } from '../protocol/index.ts';
import { checkName } from './options/checks.ts';

/**
 * Converts between lock names as the application writes them and as they are sent to the server: escaped, and with the
 * client's `prefix`.
 */
export class Names {
  readonly #prefix: string;

  constructor(prefix: string) {
    this.#prefix = prefix;
  }

  /** Returns the wire form of a name. Throws LOCKD_INVALID. */
  wire(name: unknown): string {
    if (Array.isArray(name))
      throw invalid('a name must be a string, not an array: use `acquireAll` or `withAll` for several names');
    const canonical = checkName(name);
    return this.#prefix === '' ? canonical : checkName(`${this.#prefix}${name as string}`, 'a name with its `prefix`');
  }

  /** Returns the name as the program writes it. The inverse of `wire`. */
  own(wireName: string): string {
    return ownName(wireName, this.#prefix);
  }

  /** Returns the wire form of the beginning of a name, for `list`. Unlike a name, it may be empty. */
  wireBeginning(beginning: string): string {
    if (beginning !== '') return this.wire(beginning);
    return this.#prefix === '' ? '' : checkName(this.#prefix);
  }

  /**
   * Converts a lock's state from an `inspect`, `list` or `watch` response: unescapes names and metadata, and removes
   * the client's `prefix`.
   */
  info(row: unknown): NameInfo {
    const info = nameInfo(row);
    const prefix = this.#prefix;
    if (prefix === '') return info;
    const own = (name: string): string => (name.startsWith(prefix) ? name.slice(prefix.length) : name);
    const holders = info.holders.map((holder) =>
      holder.waitsFor === undefined
        ? holder
        : { ...holder, waitsFor: holder.waitsFor.map((wait) => ({ ...wait, name: own(wait.name) })) },
    );
    const waiters = info.waiters.map((waiter) =>
      waiter.blockedOn === undefined ? waiter : { ...waiter, blockedOn: own(waiter.blockedOn) },
    );
    return { ...info, name: own(info.name), holders, waiters };
  }

  /** Converts a row of the list of schedules. */
  schedule(row: ScheduleInfo): ScheduleInfo {
    const { name, batch } = row;
    return { ...row, name: this.own(name), ...(batch && { batch: { ...batch, step: originalName(batch.step) } }) };
  }
}

function nameInfo(row: unknown): NameInfo {
  if (typeof row !== 'object' || row === null || typeof (row as NameInfo).name !== 'string') {
    throw finalError('LOCKD_PROTOCOL', 'a row has no name');
  }
  return shownInfo(row as NameInfo);
}
