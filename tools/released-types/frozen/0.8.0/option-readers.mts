// Code that reads lockd's options, as an application wrote it for 0.8.0. Never edit this file to make the check pass.
import type { AcquireLockOptions, ConnectOptions, Duration, EmbedOptions, LockClient } from 'lockd';
import type { SqlFenceOptions } from 'lockd/fencing';

export function readConnect(options: ConnectOptions): unknown {
  const endpoints: readonly string[] | undefined = options.endpoints;
  const texts: (string | undefined)[] = [options.prefix, options.clusterId, options.credentials];
  const pem: (string | Uint8Array | undefined)[] = [options.tls?.ca, options.tls?.cert, options.tls?.key];
  const secret: string | readonly string[] | undefined = options.secret;
  const durations: (number | string | undefined)[] = [options.sessionTtl, options.connectTimeout];
  return [endpoints, texts, pem, secret, durations];
}

export function readEmbed(options: EmbedOptions): ConnectOptions {
  const dataDir: string | undefined = options.dataDir;
  return { clientName: dataDir, sessionTtl: options.sessionTtl, releaseTimeout: options.releaseTimeout };
}

export function readAcquire(client: LockClient, options: AcquireLockOptions): unknown {
  const mode: 'exclusive' | 'shared' | undefined = options.mode;
  const signal: AbortSignal | undefined = options.signal;
  const lease: Duration | undefined = options.lease;
  return [mode, signal, lease, client.close({ drain: options.minHold })];
}

export function readFence({ table = 'fences', requireTransaction = false }: SqlFenceOptions): [string, boolean] {
  return [table, requireTransaction];
}
