import type { Settings } from '../common/settings.ts';

type Command<Arguments extends readonly unknown[]> = (...args: Arguments) => Promise<number>;

/**
 * The commands. Each is loaded when it is called: `lockd --version` needs none of them. Only commands that open or
 * claim a data directory need Raft and LevelDB, which take longer to load than most commands take to run.
 */
export const start: Command<[Settings]> = async (...args) => (await import('./start.ts')).start(...args);
export const cluster: Command<[Settings]> = async (...args) => (await import('./cluster.ts')).cluster(...args);
export const verify: Command<[Settings]> = async (...args) => (await import('./verify.ts')).verify(...args);
export const run: Command<[string, readonly string[], Settings]> = async (...args) =>
  (await import('../run/run.ts')).run(...args);
export const inspect: Command<[string, Settings]> = async (...args) => (await import('./inspect.ts')).inspect(...args);
export const list: Command<[string | undefined, Settings]> = async (...args) =>
  (await import('./inspect.ts')).list(...args);
export const why: Command<[string, Settings]> = async (...args) => (await import('./why.ts')).why(...args);
export const release: Command<[string, Settings]> = async (...args) => (await import('./release.ts')).release(...args);
export const listMembers: Command<[Settings]> = async (...args) => (await import('./member.ts')).listMembers(...args);
export const addMember: Command<[string, Settings]> = async (...args) =>
  (await import('./member.ts')).addMember(...args);
export const promoteMember: Command<[string, Settings]> = async (...args) =>
  (await import('./member.ts')).promoteMember(...args);
export const removeMember: Command<[string, Settings]> = async (...args) =>
  (await import('./member.ts')).removeMember(...args);
export const replaceMember: Command<[string, Settings]> = async (...args) =>
  (await import('./member.ts')).replaceMember(...args);
export const transferLeader: Command<[string | undefined, Settings]> = async (...args) =>
  (await import('./member.ts')).transferLeader(...args);
export const finishUpgrade: Command<[Settings]> = async (...args) =>
  (await import('./finish-upgrade.ts')).finishUpgrade(...args);
export const backup: Command<[string | undefined, Settings]> = async (...args) =>
  (await import('./backup.ts')).backup(...args);
export const recover: Command<[string, Settings]> = async (...args) => (await import('./recover.ts')).recover(...args);
