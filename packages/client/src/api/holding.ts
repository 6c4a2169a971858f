import type { Clock } from '../time/clock.ts';
import type { InContext, KeepContext } from '../time/context.ts';
import { nodeModule } from '../time/node-module.ts';
import type { HeldLock } from './held-lock.ts';

/** The locks under which the current call runs, innermost first. */
interface Holding {
  readonly lock: HeldLock;
  /** Whether requests declare this lock to the server, which rejects those that would wait for their own caller. */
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

/** Deep enough for any real nesting, and below the server's limit. */
const MAX_DEPTH = 1000;

/**
 * Shared by all clients. Before version 24, Node keeps every storage that was ever used, and each promise and timer
 * carries a property for each. A program that connects once per job would keep slowing down.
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

/** The async context in which the SDK was loaded. It holds no data of any web request. */
const inFirstContext = keptContext();

/** Tracks which locks the current async context holds through `withLock`, if the runtime supports that. */
export class HoldingContext {
  readonly #storage: AsyncStorage | undefined;

  /** If `isEnabled` is false, nothing is tracked, and on Node 20 promises cost less. */
  constructor(isEnabled: boolean) {
    this.#storage = isEnabled ? storageIfAny() : undefined;
  }

  get isKnown(): boolean {
    return this.#storage !== undefined;
  }

  /** The locks to declare to the server, innermost first. They may belong to any client, so the caller filters them. */
  locks(): readonly HeldLock[] {
    return this.#holdings().flatMap(({ lock, isDeclared }) => (isDeclared ? [lock] : []));
  }

  /** Like `locks`, but includes undeclared locks. */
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

  /** `isRunning` tells whether the body under an enclosing lock still runs. */
  run<Value>(lock: HeldLock, action: () => Value, isDeclared = true, isRunning?: (lock: HeldLock) => boolean): Value {
    const storage = this.#storage;
    if (storage === undefined) return action();
    // Keep only locks that are held, or were lost under a running body. If a task starts the next one from within its
    // lock, the chain would otherwise grow with each round.
    let outer: Holding | undefined;
    if (!this.isEmpty)
      for (const each of this.#holdings().toReversed())
        if (each.lock.held || (each.lock.state === 'lost' && isRunning?.(each.lock) === true))
          outer = { ...each, outer };
    return storage.run({ lock, isDeclared, outer }, action);
  }

  /**
   * Captures the current context without its locks: code that runs in it later is not part of their critical sections.
   */
  readonly keepContext: KeepContext = () => {
    return this.#storage === undefined || this.isEmpty ? keptContext() : this.#storage.run(undefined, keptContext);
  };

  /**
   * Runs the client's own work outside of the caller's context. Timers and sockets retain the context in which they
   * were created, which would keep a web request's data alive.
   */
  outsideOf<Value>(action: () => Value): Value {
    return inFirstContext(() => (this.#storage === undefined ? action() : this.#storage.run(undefined, action)));
  }

  /**
   * Wraps the clock so that its callbacks run outside of the caller's context. Otherwise the client's listeners would
   * appear to hold the caller's locks, and their requests would be rejected as self-deadlocks.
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
