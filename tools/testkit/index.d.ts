import type * as Client from '@lockd/client';

/** Claims `count` different free loopback ports for three minutes. */
export function freePorts(count: number): Promise<number[]>;

/** Claims `count` consecutive free loopback ports for three minutes, and returns the first. */
export function neighbouringPorts(count: number): Promise<number>;

/** Claims `count` consecutive free loopback ports until this process exits, and returns the first. */
export function reservePorts(count: number): Promise<number>;

/** Claims all of these ports, or none if one is claimed or in use. By default, until this process exits. */
export function claimPorts(ports: readonly number[], durationMs?: number): Promise<boolean>;

/** Polls until the value is neither undefined nor false. Rejects after `timeoutMs` with an error that includes `what`. */
export function until<Value>(
  what: string,
  look: () => Value | undefined | false | Promise<Value | undefined | false>,
  timeoutMs?: number,
  intervalMs?: number,
): Promise<Value>;

/** A released version, unpacked into a temporary folder. `scripts/keep-release.mjs` makes the archives. */
export class Release {
  constructor(commit: string);
  /** The path of this release's `lockd` executable. */
  get bin(): string;
  /** Imports this release's SDK. */
  client(): Promise<typeof Client>;
  /** Returns the URL of a module of this release, given its path below `node_modules`. */
  urlOf(path: string): string;
  load(path: string): Promise<unknown>;
  remove(): void;
}
