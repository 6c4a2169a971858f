// Option readers and a test double as an application wrote them for 0.9.0. Never edit this file to make the check pass.
import type { EmbeddedCluster, EmbedOptions, InitOptions } from 'lockd';

declare const real: EmbeddedCluster;

export function readEmbed({ autoInit = false, onCrash = 'keep' }: EmbedOptions): [boolean, 'keep' | 'release'] {
  return [autoInit, onCrash];
}

export function readInit({ from, replaces }: InitOptions): (string | undefined)[] {
  return [from, replaces];
}

export const cluster: Pick<EmbeddedCluster, 'init'> = {
  init: (options) => real.init({ ...options, from: options?.from?.trim() }),
};
