/** What `peers: 'kubernetes:SELECTOR'` does in the application's thread, before an instance may start. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { formatHostPort } from '../../../config/addresses.ts';
import { ConfigurationError } from '../../../config/config.ts';
import { NodeStartError } from '../../../storage/node-error.ts';
import { type Clock, within } from '../../../support/clock.ts';
import { isLocal } from '../../discovery/locate.ts';
import { ApiClient } from '../../kubernetes/api-client.ts';
import { findOwnPod } from '../../kubernetes/own-pod.ts';
import { failureDomainOf } from '../../kubernetes/pod.ts';
import { readServiceAccount } from '../../kubernetes/service-account.ts';
import type { PodConfiguration } from '../../worker-thread/pod/pod-server.ts';
import { readRecord, recordOnce } from '../directory.ts';
import type { InstanceSettings } from '../options.ts';

const POD_FILE = 'pod.json';
/** Minimum time between two API requests while the API does not show this pod as started. */
const ASK_MS = 500;

/** Written to the data directory once the API has shown the pod as started. */
interface PodRecord {
  readonly name: string;
  readonly uid: string;
  readonly ip: string;
  readonly failureDomain?: string | undefined;
}

/** The pod of this process. */
export class InPod {
  readonly configuration: PodConfiguration;
  readonly #settings: Pick<InstanceSettings, 'dataDir' | 'host'>;
  readonly #api: ApiClient;
  readonly #clock: Clock;
  #asking: Promise<PodRecord> | undefined;
  #record: PodRecord | undefined;

  /** Throws a {@link ConfigurationError} outside a pod, or without a service account token. */
  constructor(settings: Pick<InstanceSettings, 'dataDir' | 'host' | 'advertise'>, selector: string, clock: Clock) {
    if (settings.advertise !== undefined)
      throw new ConfigurationError(
        "pods reach each other at their own addresses: omit `advertise` with 'kubernetes:…'",
      );
    this.configuration = { account: readServiceAccount(), selector };
    this.#settings = settings;
    this.#clock = clock;
    this.#api = new ApiClient(this.configuration.account, clock);
  }

  /** The pod's Kubernetes node, as `zone/node` or `node`. Known once `locate` has resolved. */
  get failureDomain(): string | undefined {
    return this.#record?.failureDomain;
  }

  /**
   * Resolves to the pod's IP address, once an instance may run in the pod. A restarted container reads the address from
   * disk instead of the API. Rejects with a {@link ConfigurationError} or a {@link NodeStartError} if a retry will not
   * help.
   */
  async locate(timeoutMs: number): Promise<string> {
    const { dataDir, host } = this.#settings;
    const recorded = this.#own(() => readRecord(dataDir, POD_FILE));
    // Ask the API again if the stored address is no longer local: a pod's address changes when its machine restarts.
    const record =
      recorded !== undefined && isLocal(recorded.ip)
        ? recorded
        : await within(this.#clock, timeoutMs, this.#askOnce(recorded === undefined));
    if (record === undefined) {
      const server = formatHostPort(this.configuration.account.server);
      throw new Error(`the Kubernetes API server at ${server} does not respond. Check that no NetworkPolicy blocks it`);
    }
    if (host !== undefined && host !== record.ip)
      throw new ConfigurationError(
        `other pods connect to ${record.ip}, not ${host}: omit \`host\` with 'kubernetes:…'`,
      );
    this.#record = record;
    return record.ip;
  }

  /** Reads this pod from the API. Callers poll, so the result, even a failure, is cached briefly. */
  #askOnce(isFirst: boolean): Promise<PodRecord> {
    this.#asking ??= this.#ask(isFirst).finally(() => {
      this.#clock.after(ASK_MS, () => {
        this.#asking = undefined;
      });
    });
    return this.#asking;
  }

  async #ask(isFirst: boolean): Promise<PodRecord> {
    const { dataDir } = this.#settings;
    const { account, selector } = this.configuration;
    const pod = await findOwnPod(this.#api, { ...account.pod, selector });
    const { name, uid, ip } = pod;
    if (!isLocal(ip)) throw new Error(`the Kubernetes API shows the address ${ip}, which this pod does not have`);
    // Detect a persistent volume that an earlier pod has used. pod.json cannot show that if the earlier pod used
    // another `peers` mode, so also check whether the member data is older than this pod.
    const member = statSync(join(dataDir, 'member', 'member.json'), { throwIfNoEntry: false });
    if (isFirst && member !== undefined && member.mtimeMs < pod.createdMs) throw this.#foreign('an earlier pod');
    const record = { name, uid, ip, failureDomain: failureDomainOf(pod) };
    this.#own(() => recordOnce(dataDir, POD_FILE, JSON.stringify(record)));
    return record;
  }

  /** Parses the content of pod.json that `read` returns. Throws if the file was written by another pod. */
  #own(read: () => string | undefined): PodRecord | undefined {
    let record: PodRecord | undefined;
    try {
      const text = read();
      record = text === undefined ? undefined : (JSON.parse(text) as PodRecord);
    } catch (error) {
      const path = join(this.#settings.dataDir, POD_FILE);
      throw new NodeStartError(
        'data-directory',
        `cannot use ${path} (${(error as Error).message}): while the cluster has a leader, delete the pod. Otherwise repair or remove only that file, because this pod may have the newest log`,
        error,
      );
    }
    if (record === undefined || record.uid === this.configuration.account.pod.uid) return record;
    throw this.#foreign(`another pod, ${record.name} with UID ${record.uid}`);
  }

  #foreign(writer: string): NodeStartError {
    const message = `${this.#settings.dataDir} was written by ${writer}, and could restart a voter that the other pods assume has stopped. With 'kubernetes:…', put \`dataDir\` on an emptyDir volume. With persistent volumes, use 'dns:NAME'`;
    return new NodeStartError('data-directory', message, undefined);
  }
}
