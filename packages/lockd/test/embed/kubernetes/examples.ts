import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterRecord, Report } from '../../../src/embed/discovery/protocol.ts';
import type { Pod, PodIdentity } from '../../../src/embed/kubernetes/pod.ts';
import { temporaryDirectory } from '../helpers.ts';

export const SELF: PodIdentity = { namespace: 'shop', name: 'a', uid: 'uid-a', selector: 'app=shop' };
export const OLD: ClusterRecord = { id: 'old', family: 'family', firstIndex: 100, replaces: null };

/** Returns a pod's client URL. In these tests, a pod's name is also its address. */
export const clientOf = (ip: string): string => `wss://${ip}:7101`;

export function pod(name: string, more: Partial<Pod> = {}): Pod {
  const state = { hasStarted: true, hasEnded: false, isTerminating: false, gracePeriodSeconds: 30 };
  return { name, uid: `uid-${name}`, ip: name, node: 'node', labels: { app: 'shop' }, createdMs: 0, ...state, ...more };
}

/** Returns the status report of an instance without data, in the pod with this name. */
export function report(name: string, more: Partial<Report> = {}, ofPod: Partial<Report['pod']> = {}): Report {
  const { namespace, selector } = SELF;
  return {
    id: `start-${name}`,
    client: clientOf(name),
    directory: '/data/member',
    level: 3,
    state: 'pending',
    reason: null,
    warnings: [],
    cluster: null,
    name: null,
    leader: null,
    term: 0,
    leaderlessMs: 0,
    members: [],
    index: 0,
    isLeaving: false,
    isDiskFull: false,
    log: null,
    pod: { namespace, selector, uid: `uid-${name}`, sessionTtlMs: 6000, isInitializing: false, ...ofPod },
    ...more,
  };
}

/** Returns the member name and client URL of the voter of cluster `OLD` that runs in the pod with this name. */
export const voterIn = (name: string): { name: string; client: string } => ({
  name: `${name}-0f`,
  client: clientOf(name),
});

/** Returns the status report of a member of cluster `OLD`, whose voters are in the pods a, b and c. */
export function voter(name: string, leaderlessMs: number, more: Partial<Report> = {}): Report {
  const members = ['a', 'b', 'c'].map((each) => ({ ...voterIn(each), role: 'voter' as const }));
  return report(name, { cluster: OLD, name: voterIn(name).name, members, index: 200, leaderlessMs, ...more });
}

export const CLAIMS = { namespace: 'shop', serviceaccount: { name: 'web' }, pod: { name: 'a', uid: 'uid-a' } };

/** Returns a directory with the files of a service account. */
export function mount(claims: object = CLAIMS): string {
  const directory = temporaryDirectory();
  const payload = Buffer.from(JSON.stringify({ 'kubernetes.io': claims })).toString('base64url');
  writeFileSync(join(directory, 'token'), `header.${payload}.signature`);
  writeFileSync(join(directory, 'ca.crt'), '');
  return directory;
}
