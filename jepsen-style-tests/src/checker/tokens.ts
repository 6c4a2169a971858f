import { groupBy } from '../group-by.ts';
import { type HistoryLine, modeOf } from '../history/history-line.ts';
import { type Endings, endingsOf, mayEndNs, pendingNotifications } from './endings.ts';
import { Findings } from './findings.ts';
import type { Verdict } from './verdict.ts';

type Grant = HistoryLine & { readonly owner: string; readonly token: number; readonly return: number };

/** Answered grants. An upgrade counts as a grant: it has the same owner, is exclusive and has its own token. */
export function grantsOf(lines: readonly HistoryLine[]): Grant[] {
  return lines.filter(
    (line): line is Grant =>
      (line.op === 'acquire' || line.op === 'upgrade') &&
      line.result === 'ok' &&
      line.token !== null &&
      line.owner !== null,
  );
}

/**
 * Whether the grant with the larger token came first. Call times do not always show that, because a waiter calls long
 * before its grant. In that case, the larger one came first if it was answered before the smaller one can have ended,
 * and may have ended before the smaller one was answered.
 */
export function wentBack(smaller: Grant, larger: Grant, endings: Endings): boolean {
  if (smaller.op !== 'acquire' || larger.op !== 'acquire' || smaller.owner === larger.owner) return false;
  if (modeOf(smaller) !== 'exclusive' || modeOf(larger) !== 'exclusive' || smaller.token >= larger.token) return false;
  if (larger.return < smaller.call) return true;
  return larger.return < mayEndNs(smaller.owner, endings) && mayEndNs(larger.owner, endings) <= smaller.return;
}

/**
 * Checks the tokens of each name:
 * - A later grant has a larger token.
 * - Shared grants that overlap are one phase and have the same token. After the phase is over, its token never comes
 *   back.
 * - An upgrade ends its owner's part in the phase and has its own token.
 * - A downgrade opens a phase with the token that the grant has.
 * - A read shows a token that the holder was given.
 */
export function checkTokens(lines: readonly HistoryLine[]): Verdict {
  const findings = new Findings(lines);
  for (const [key, ofKey] of groupBy(lines, (line) => line.key)) {
    const grants = grantsOf(ofKey);
    const endings = endingsOf(ofKey);
    findings.judged += grants.length;
    const unanswered = ofKey.filter(
      (line) => line.op === 'acquire' && line.result === 'unknown' && modeOf(line) === 'shared',
    );

    // Goes through the grants in the order of their calls. `largest` has the largest token of those answered before the
    // call.
    const byReturn = [...grants].sort((a, b) => a.return - b.return);
    let answered = 0;
    let largest: Grant | undefined;
    for (const grant of [...grants].sort((a, b) => a.call - b.call)) {
      for (; answered < byReturn.length && (byReturn[answered] as Grant).return < grant.call; answered++) {
        const earlier = byReturn[answered] as Grant;
        if (largest === undefined || earlier.token > largest.token) largest = earlier;
      }
      if (largest !== undefined && grant.token < largest.token) {
        findings.add(
          key,
          `the token of ${key} went back from ${largest.token} (${largest.owner}) to ${grant.token} (${grant.owner})`,
          [largest, grant, ...pendingNotifications([largest.owner, grant.owner], endings)],
        );
      }
    }
    const byTokenOrder = [...grants].sort((a, b) => a.token - b.token);
    for (const [at, grant] of byTokenOrder.entries()) {
      const next = byTokenOrder[at + 1];
      // The loop above has reported grants that were requested after the other's answer.
      if (next === undefined || next.return < grant.call || !wentBack(grant, next, endings)) continue;
      findings.add(
        key,
        `the token of ${key} went back from ${next.token} (${next.owner}) to ${grant.token} (${grant.owner})`,
        [next, grant, ...pendingNotifications([next.owner, grant.owner], endings)],
      );
    }

    for (const [token, same] of groupBy(grants, (grant) => grant.token)) {
      const inOrder = [...same].sort((a, b) => a.call - b.call);
      const [first] = inOrder as [Grant];
      // A grant may share its token from its downgrade on.
      const alone = inOrder.find((grant) =>
        inOrder.some((other) => other !== grant && !sharesBy(grant, other.return, ofKey)),
      );
      if (alone !== undefined) {
        const other = inOrder.find((grant) => grant !== alone && !sharesBy(alone, grant.return, ofKey)) as Grant;
        findings.add(key, `token ${token} of ${key} was given to ${alone.owner} and to ${other.owner}`, [
          alone,
          other,
          ...conversionsOf(alone, ofKey),
          ...pendingNotifications([alone.owner, other.owner], endings),
        ]);
        continue;
      }
      let phaseEndsNs = endNs(first, ofKey);
      for (const grant of inOrder.slice(1)) {
        // An owner whose answer was lost may have kept the phase open.
        const mayBeOpen = unanswered.some((line) => line.call < grant.call && line.call > first.call - LONGEST_WAIT_NS);
        if (grant.call > phaseEndsNs && !mayBeOpen) {
          findings.add(
            key,
            `the shared phase with token ${token} of ${key} was over before ${grant.owner} asked, yet it got the same token`,
            [first, grant, ...pendingNotifications([first.owner, grant.owner], endings)],
          );
          break;
        }
        phaseEndsNs = Math.max(phaseEndsNs, endNs(grant, ofKey));
      }
    }

    const ofOwner = groupBy(byTokenOrder, ({ owner }) => owner);
    const unsure = new Set(
      ofKey.flatMap((line) => (line.op === 'upgrade' && line.result === 'unknown' ? [line.owner] : [])),
    );
    for (const read of ofKey) {
      if (read.op !== 'read' || read.result !== 'ok' || read.token === null || read.holder === null) continue;
      const given = ofOwner.get(read.holder);
      findings.judged++;
      if (given === undefined || unsure.has(read.holder)) continue;
      // A token cannot show before its grant was requested, nor after the next grant was answered.
      const possible = given.filter(
        (grant, at) => grant.call <= (read.return ?? Infinity) && (given[at + 1]?.return ?? Infinity) >= read.call,
      );
      if (possible.some(({ token }) => token === read.token)) continue;
      findings.add(
        key,
        `a read of ${key} shows ${read.holder} with token ${read.token}, but it was given ${given.map(({ token }) => token).join(', then ')}`,
        [...given, read],
      );
    }
  }
  return findings.verdict('token monotonicity', 'grants and reads');
}

function conversionsOf(grant: Grant, ofKey: readonly HistoryLine[]): readonly HistoryLine[] {
  return ofKey.filter((line) => (line.op === 'upgrade' || line.op === 'downgrade') && line.owner === grant.owner);
}

/** Whether this grant may share its token with a grant that was answered at `instantNs`. */
function sharesBy(grant: Grant, instantNs: number, ofKey: readonly HistoryLine[]): boolean {
  if (grant.op === 'acquire' && modeOf(grant) === 'shared') return true;
  return conversionsOf(grant, ofKey).some(
    (line) => line.op === 'downgrade' && line.result !== 'fail' && line.call >= grant.call && line.call <= instantNs,
  );
}

/**
 * An older request counts as over. The time is long because sessions do not expire while there is no leader, which may
 * be a minute or two.
 */
const LONGEST_WAIT_NS = 300e9;

const endCache = new WeakMap<readonly HistoryLine[], Map<string, number>>();

/** The instant at which the grant was certainly over. */
function endNs(grant: Grant, ofKey: readonly HistoryLine[]): number {
  let ends = endCache.get(ofKey);
  if (ends === undefined) {
    ends = new Map();
    for (const line of ofKey) {
      const isEnd = line.op === 'release' || line.op === 'upgrade';
      if (!isEnd || line.result !== 'ok' || line.owner === null || line.return === null) continue;
      ends.set(line.op === 'release' ? line.owner : `${line.owner} shared`, line.return);
    }
    endCache.set(ofKey, ends);
  }
  const ownEndNs = ends.get(grant.owner) ?? Infinity;
  // An upgrade ends the owner's shared grant.
  return grant.op === 'upgrade' ? ownEndNs : Math.min(ownEndNs, ends.get(`${grant.owner} shared`) ?? Infinity);
}
