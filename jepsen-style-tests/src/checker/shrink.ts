import type { HistoryLine } from '../history/history-line.ts';

/**
 * Shrinks a failing history to a small part that still fails. The search is greedy: it first finds the shortest period
 * before the failure, then removes every owner that the failure does not need. All lines that name an owner are removed
 * together, so the remaining lines keep their meaning.
 */
export function shrinkWindow(
  lines: readonly HistoryLine[],
  atNs: number,
  fails: (part: readonly HistoryLine[]) => boolean,
): readonly HistoryLine[] {
  const originals = new Map<HistoryLine, HistoryLine>();
  const until = knownBy(atNs, lines, originals);
  // Refusals that do not name the lock's holder are rarely needed to show a violation. So first try the history without
  // any of them, and then with only the one that was answered at the time of the violation.
  const part = [
    until.filter((line) => !isAboutSomebody(line)),
    until.filter((line) => !isAboutSomebody(line) || line.return === atNs),
  ].find(fails);
  return shrink(part ?? until, fails).map((line) => originals.get(line) ?? line);
}

/**
 * Returns the history as it was known at `atNs`. An operation that changes a lock and had no response by then gets the
 * result `unknown`, because its real result may depend on omitted later lines. `originals` is filled with a mapping
 * from each rewritten line to its original.
 */
export function knownBy(
  atNs: number,
  lines: readonly HistoryLine[],
  originals: Map<HistoryLine, HistoryLine> = new Map(),
): readonly HistoryLine[] {
  return lines.flatMap((line): HistoryLine[] => {
    if (line.call > atNs) return [];
    if (line.return === null || line.return <= atNs) return [line];
    if (!isChange(line)) return [];
    const pending: HistoryLine = { ...line, return: null, result: 'unknown' };
    originals.set(pending, line);
    return [pending];
  });
}

function shrink(
  until: readonly HistoryLine[],
  fails: (part: readonly HistoryLine[]) => boolean,
): readonly HistoryLine[] {
  const groups = new Map<string, number>();
  for (const line of until) {
    for (const owner of ownersOf(line)) groups.set(owner, Math.max(groups.get(owner) ?? 0, line.return ?? line.call));
  }
  const meant = somebodyIn(until);
  const latestFirst = [...groups.keys()].sort((a, b) => (groups.get(b) ?? 0) - (groups.get(a) ?? 0));
  const only = (owners: readonly string[], extra: readonly HistoryLine[]): HistoryLine[] => {
    const kept = new Set(owners);
    const keptExtra = new Set(extra);
    return until.filter((line) => {
      // Keep a refused request only together with all owners that may have caused the refusal. Otherwise a correct
      // refusal could look wrong.
      if (meant.get(line)?.some((owner) => !kept.has(owner)) === true) return false;
      const named = ownersOf(line);
      return named.length === 0 ? keptExtra.has(line) : named.every((owner) => kept.has(owner));
    });
  };
  const nameless = until.filter((line) => ownersOf(line).length === 0);

  let owners = latestFirst;
  for (let size = 2; size < latestFirst.length; size *= 2) {
    const part = latestFirst.slice(0, size);
    if (fails(only(part, nameless))) {
      owners = part;
      break;
    }
  }
  if (!fails(only(owners, nameless))) return until;
  let extra: readonly HistoryLine[] = fails(only(owners, [])) ? [] : nameless.slice(-64);
  if (!fails(only(owners, extra))) extra = nameless;

  // Remove whole chunks of owners first, then single owners. So finding two owners among thousands takes a few dozen
  // tries.
  for (let chunk = Math.max(1, owners.length >> 1); ; chunk = Math.max(1, chunk >> 1)) {
    for (let at = 0; at < owners.length;) {
      const fewer = [...owners.slice(0, at), ...owners.slice(at + chunk)];
      if (fails(only(fewer, extra))) owners = fewer;
      else at += chunk;
    }
    if (chunk === 1) break;
  }
  for (let at = extra.length - 1; at >= 0 && extra.length <= 200; at--) {
    const fewer = extra.filter((_, index) => index !== at);
    if (fails(only(owners, fewer))) extra = fewer;
  }
  // Finally, remove each read and each refused request that the failure does not need.
  let window = only(owners, extra);
  for (const line of [...window]) {
    if (isChange(line)) continue;
    const fewer = window.filter((other) => other !== line);
    if (fails(fewer)) window = fewer;
  }
  return window;
}

/** Whether the operation may have changed the state of the lock. Reads and refused requests do not. */
function isChange(line: HistoryLine): boolean {
  return line.op !== 'read' && line.result !== 'fail';
}

/** Whether this history line is a refused acquire or upgrade that does not name the holder that blocked it. */
function isAboutSomebody({ op, result, holder, because }: HistoryLine): boolean {
  return result === 'fail' && (op === 'upgrade' || (op === 'acquire' && holder === null && because === undefined));
}

/** For each refusal that names no holder: all owners that may have held the lock at that time. */
function somebodyIn(lines: readonly HistoryLine[]): ReadonlyMap<HistoryLine, readonly string[]> {
  const refusals = lines.filter(isAboutSomebody);
  if (refusals.length === 0) return new Map();
  const endNs = new Map<string | null, number>();
  for (const { op, result, owner, return: returned } of lines)
    if (op === 'release' && result === 'ok' && returned !== null) endNs.set(owner, returned);
  const requests = lines.filter((line) => line.op === 'acquire' && line.result !== 'fail');
  return new Map(
    refusals.map((refusal) => [
      refusal,
      requests
        .filter(
          ({ call, owner }) => call <= (refusal.return ?? Infinity) && (endNs.get(owner) ?? Infinity) >= refusal.call,
        )
        .map(({ owner }) => owner as string),
    ]),
  );
}

function ownersOf(line: HistoryLine): readonly string[] {
  if (line.op === 'read') return line.holders ?? (line.holder === null ? [] : [line.holder]);
  if (line.op === 'acquire' && line.result === 'fail') return line.holder === null ? [] : [line.holder];
  return line.owner === null ? [] : [line.owner];
}
