/** A candidacy in an election, which must go on after a lost term, and with `onError` after an error. */
import { type HeldLock, LockdError } from '@lockd/client';
import { StaleToken } from '@lockd/client/fencing';
import { Violation } from '../../world/violation.ts';
import type { CANDIDATE, Drawn } from './options.ts';
import { type LockStep, underLock } from './requests.ts';
import { type Scope, THROWN } from './scope.ts';

type ElectStep = LockStep<Partial<Drawn<typeof CANDIDATE>>> & { readonly name: string };

export function elect(scope: Scope, step: ElectStep): Promise<void> {
  const { stage, actor } = scope;
  const outlivesErrors = step.options?.onError !== undefined;
  const wanted = { names: [step.name], style: 'body', isEndless: true, isTerm: true, outlivesErrors } as const;
  return underLock(scope, step, wanted, async (prepared) => {
    const { client, isClosing, name: who } = actor;
    const election = client.election(prepared.name);
    const terms: HeldLock[] = [];
    /** Whether the end of the latest term must not end the candidacy. */
    let isCandidate = false;
    let hasReturnedAsLeader = false;
    const checkFormerTerms = (): void => {
      if (terms.some(({ signal }) => !signal.aborted))
        stage.fail(new Violation('work stops with its lock', `a term of ${who} has ended without an abort`));
    };
    const lead = async (term: HeldLock): Promise<void> => {
      checkFormerTerms();
      if (term.held && !election.isLeader) stage.fail(new Violation('elections', `${who} leads without isLeader`));
      isCandidate = false;
      hasReturnedAsLeader = term.held;
      // Run the body only in the first term. Otherwise a body that always loses leadership would run again forever.
      if (terms.push(term) > 1) return;
      await prepared.body(term).catch((error: unknown) => {
        hasReturnedAsLeader = false;
        isCandidate = outlivesErrors || (term.state === 'lost' && error !== THROWN);
        throw error;
      });
      isCandidate = term.state === 'lost';
      hasReturnedAsLeader = term.held;
    };
    const onError = (error: unknown): void => {
      checkFormerTerms();
      if (!outlivesErrors) throw error;
    };
    try {
      await election.run({ ...prepared.options, onError }, lead);
    } catch (error) {
      // The SDK refuses such a return, unless the body has read its signal.
      if (hasReturnedAsLeader && error instanceof LockdError && error.code === 'LOCKD_INVALID') return;
      // The next request may be refused, as in a deadlock.
      if (error instanceof LockdError && !(error instanceof StaleToken)) isCandidate = false;
      throw error;
    } finally {
      checkFormerTerms();
      if (isCandidate && !actor.isClosing && prepared.options.signal?.aborted !== true)
        stage.fail(new Violation('a candidate stays one', `${who} has left the election after a loss or an error`));
    }
    if (isClosing) throw new Violation('elections', `a candidacy of ${who} that began after close() has resolved`);
  });
}
