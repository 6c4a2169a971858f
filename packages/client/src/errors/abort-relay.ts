/** A listener for a signal's abort. */
export interface AbortTarget {
  onAbort(): void;
}

/**
 * The single `abort` listener of a signal, shared by all requests that use the signal. Node warns of a leak above ten
 * listeners, and an application's shutdown signal may be passed to many more requests.
 */
class AbortRelay {
  readonly targets = new Set<AbortTarget>();

  handleEvent(): void {
    for (const target of this.targets) target.onAbort();
  }
}

const relays = new WeakMap<AbortSignal, AbortRelay>();

export function onAbort(signal: AbortSignal, target: AbortTarget): void {
  let relay = relays.get(signal);
  if (relay === undefined) {
    relay = new AbortRelay();
    relays.set(signal, relay);
  }
  if (relay.targets.size === 0) signal.addEventListener('abort', relay);
  relay.targets.add(target);
}

/** Removes `target` from the signal, if it was added. */
export function offAbort(signal: AbortSignal | undefined, target: AbortTarget): void {
  if (signal === undefined) return;
  const relay = relays.get(signal);
  if (relay?.targets.delete(target) === true && relay.targets.size === 0) signal.removeEventListener('abort', relay);
}
