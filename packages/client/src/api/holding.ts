import type { Clock } from '../time/clock.ts';
import type { InContext, KeepContext } from '../time/context.ts';
import { nodeModule } from '../time/node-module.ts';
import type { HeldLock } from './held-lock.ts';

/** The locks under which the present call is made, innermost first. */
interface Holding {
  readonly lock: HeldLock;
  /** Whether the cluster is told of this lock. It refuses requests that would wait for their own caller's lock. */
  readonly isDeclared: boolean;
  readonly outer: Holding | undefined;
}

interface AsyncHooks {
  readonly AsyncLocalStorage: { new (): AsyncStorage; readonly snapshot?: KeepContext };
}

interface AsyncStorage {
  getStore(): Holding | undefined;
  run<Value>(store: Holding | undefined, action: () => Value): Value;
}

/** Deep enough for any real nesting, and below what a server takes. */
const MAX_DEPTH = 1000;

/**
 * One for all clients. Until version 24 Node keeps every storage that was used, and each promise and timer of the process
 * carries a property for each of them: a program that connects for each job would come to a standstill.
 */
let sharedStorage: AsyncStorage | undefined;

function storageIfAny(): AsyncStorage | undefined {
  const hooks = hooksIfAny();
  if (hooks !== undefined) sharedStorage ??= new hooks.AsyncLocalStorage();
  return sharedStorage;
}

function hooksIfAny(): AsyncHooks | undefined {
  return nodeModule('node:async_hooks');
}

function keptContext(): InContext {
  return hooksIfAny()?.AsyncLocalStorage.snapshot?.() ?? ((action) => action());
}

/** The context in which the SDK was loaded. That is no web request, and has none of its data. */
const inFirstContext = keptContext();

/** Knows, where the runtime can tell, which locks the asynchronous context holds through `withLock`. */
export class HoldingContext {
  readonly #storage: AsyncStorage | undefined;

  /** If `isEnabled` is false, nothing is tracked, and on Node 20 promises cost less. */
  constructor(isEnabled: boolean) {
    this.#storage = isEnabled ? storageIfAny() : undefined;
  }

  get isKnown(): boolean {
    return this.#storage !== undefined;
  }

  /**
   * Locks that the cluster is to be told of, innermost first. They may belong to any client; the caller picks its own.
   */
  locks(): readonly HeldLock[] {
    return this.#holdings().flatMap(({ lock, isDeclared }) => (isDeclared ? [lock] : []));
  }

  /** Like `locks`, but includes the locks that the cluster is not told of. */
  enclosing(): readonly HeldLock[] {
    return this.#holdings().map(({ lock }) => lock);
  }

  #holdings(): readonly Holding[] {
    const holdings: Holding[] = [];
    for (
      let holding = this.#storage?.getStore();
      holding !== undefined && holdings.length < MAX_DEPTH;
      holding = holding.outer
    ) {
      holdings.push(holding);
    }
    return holdings;
  }

  get isEmpty(): boolean {
    return this.#storage?.getStore() === undefined;
  }

  run<Value>(lock: HeldLock, action: () => Value, isDeclared = true): Value {
    const storage = this.#storage;
    if (storage === undefined) return action();
    // Keep only locks that are still held. If a task starts the next one from within its lock, the chain would
    // otherwise grow with each round.
    let outer: Holding | undefined;
    for (const enclosing of this.#holdings().toReversed()) if (enclosing.lock.held) outer = { ...enclosing, outer };
    return storage.run({ lock, isDeclared, outer }, action);
  }

  /** Keeps the present context, without the locks that are held there: what runs in it later is no part of their work. */
  readonly keepContext: KeepContext = () => {
    return this.#storage === undefined || this.isEmpty ? keptContext() : this.#storage.run(undefined, keptContext);
  };

  /**
   * Does the client's own work outside of its caller's context. Timers and sockets keep the context in which they were made, and would keep
   * the data of a web request for as long as they live.
   */
  outsideOf<Value>(action: () => Value): Value {
    return inFirstContext(() => (this.#storage === undefined ? action() : this.#storage.run(undefined, action)));
  }

  /**
   * Returns the clock for the client's own work. A timer runs in the context in which it was set. Without this, the
   * client's listeners would seem to hold the locks of the caller at that moment, and would be refused as deadlocked
   * with themselves.
   */
  outside(clock: Clock): Clock {
    const storage = this.#storage;
    return {
      now: () => clock.now(),
      after: (delayMs, callback, keepsAlive) => this.outsideOf(() => clock.after(delayMs, callback, keepsAlive)),
      afterStandstill: (callback) => this.outsideOf(() => clock.afterStandstill?.(callback)) ?? (() => {}),
      endOfTurn(callback) {
        if (storage?.getStore() === undefined) clock.endOfTurn(callback);
        else storage.run(undefined, () => clock.endOfTurn(callback));
      },
    };
  }
}
