// Prepares a TCC, an XA transaction or a message that has a gid by position. A repeated call starts
// it anew after a rollback, unless a fallback may have paid in its place.
//
// Invariants
//   DI4. The application learns of a rollback only once the cluster has recorded that. A repeat
//        then starts the transaction anew only if that attempt has released it.
//   DI6. The prepare of a TCC or XA transaction has no content, so a repeat with another order can get
//        the rollback of another one. So either a repeat gets such a rollback, or another one of them
//        follows it, and never both.

import type { CallOptions, Coordinator } from '../coordinator/coordinator.ts';
import type { Attempt, RequestId } from '../core/attempt.ts';
import { isRolledBack } from '../core/doubt.ts';
import {
  AlreadyEndedError,
  GidTakenError,
  markOutcomeUnknown,
  messageOf,
  RefusedError,
  UnavailableError,
} from '../core/errors.ts';
import { gidFrom } from '../core/gid.ts';
import { type NewTransaction, remembered } from '../transactions/transaction.ts';
import { notSent } from './id-sequence.ts';
import { followsFrom } from './passed-on.ts';

const DERIVED_ATTEMPTS_MAX = 100;

const SEVERAL =
  'its call has several TCCs or XA transactions, and a repeat cannot tell which one has rolled back';

interface Deps {
  readonly coordinator: Coordinator;
  readonly onHiddenError: (error: unknown, operation: string) => void;
}

/** Whether an attempt has seen the rollback, whether it is final, and whether a TCC follows it. */
type Question = 'seen' | 'final' | 'followed';
type Decide = (question: Question, proposal: boolean) => Promise<boolean>;

/** The rollbacks of TCCs and XA transactions that no other one has followed yet. */
const unfollowed = new WeakMap<Attempt, Decide[]>();

const FAILED =
  /^current status '(failed|aborting)', cannot prepare(?!\. (force stopped by |effects remain))/;

/** dtm states no outcome, and has no query over gRPC. Ids by position go by its status there. */
function hasFailed(error: unknown): boolean {
  const hasNoRecord = error instanceof RefusedError && error.transaction === undefined;
  return isRolledBack(error) || (hasNoRecord && FAILED.test(error.message));
}

export interface Prepared {
  readonly gid: string;
  /** Call it when the transaction may roll back without the client's knowing. */
  noteRollback(isCertain?: boolean): void;
  /**
   * Returns what to throw for the error that tells the application of a rollback.
   * `ensureAborted` repeats an abort that has failed.
   */
  reportRollback(error: unknown, ensureAborted?: () => Promise<unknown>): Promise<unknown>;
}

/**
 * Decides a question about `gid` once, for all attempts of a call. The record is a TCC without
 * branches, which commits for yes: every coordinator and protocol can do that atomically.
 */
function deciderOf({ coordinator }: Deps, gid: string, isRemembered: boolean): Decide {
  const decide: Decide = async (question, proposal) => {
    const record = { gid: gidFrom([gid, question]), transactionType: 'tcc', options: {} } as const;
    try {
      await coordinator.prepare(remembered(record, isRemembered));
    } catch (error) {
      if (hasFailed(error)) return false;
      if (error instanceof GidTakenError || error instanceof AlreadyEndedError) return true;
      throw error;
    }
    const rollbackReason = `the rollback of ${gid} is not ${question}`;
    await (proposal
      ? coordinator.submit(record)
      : coordinator.abort({ ...record, rollbackReason }));
    return proposal;
  };
  return (question, proposal) =>
    decide(question, proposal).catch((error: unknown) => {
      if (!(error instanceof RefusedError)) throw error;
      // The record's refusal would pass for the rollback of the request that waits for it (DI1).
      const message = `whether the rollback of ${gid} is ${question} could not be recorded (${error.message})`;
      throw new UnavailableError(message, 'unknown', error);
    });
}

function preparedOf(
  { onHiddenError }: Deps,
  attempt: Attempt,
  [firstGid, gid]: readonly [string, string],
  [decide, hasContent]: readonly [Decide, boolean],
): Prepared {
  const noteUnfollowed = (): void => {
    if (!hasContent) unfollowed.set(attempt, [...(unfollowed.get(attempt) ?? []), decide]);
  };
  const noteRollback = (isCertain = true): void => {
    noteUnfollowed();
    attempt.rollbacks.set(firstGid, { isCertain, makeFinal: () => decide('final', true) });
  };
  const release = async (): Promise<void> => {
    await decide('final', false).catch((error: unknown) => {
      onHiddenError(error, `release of ${gid}`);
    });
  };
  async function reportRollback(error: unknown, ensureAborted?: () => Promise<unknown>) {
    noteUnfollowed();
    const makeFinal = async (): Promise<boolean> => {
      await ensureAborted?.();
      return await decide('final', true);
    };
    if (attempt.canRelease !== true) {
      attempt.rollbacks.set(firstGid, { isCertain: true, makeFinal });
      return error;
    }
    let problem: string | undefined;
    try {
      await ensureAborted?.();
      if (!(await decide('seen', true))) problem = 'another attempt has retried it';
    } catch (recordError) {
      problem = `that could not be recorded (${messageOf(recordError)})`;
    }
    const message = `${gid} has failed, but a repeat of the call may commit it, because ${problem}`;
    const reported =
      problem === undefined ? error : new UnavailableError(message, 'unknown', error);
    const isPassedOnBy = followsFrom(reported);
    attempt.rollbacks.set(firstGid, { isCertain: true, makeFinal, isPassedOnBy, release });
    return reported;
  }
  return { gid, noteRollback, reportRollback };
}

/** Keeps DI6. */
async function followRollbacks(attempt: Attempt): Promise<void> {
  const deciders = unfollowed.get(attempt) ?? [];
  for (const decide of deciders) {
    const isFollowed = await decide('followed', true).catch((error: unknown) => {
      throw markOutcomeUnknown(error);
    });
    if (!isFollowed) throw notSent(SEVERAL);
  }
  unfollowed.set(attempt, (unfollowed.get(attempt) ?? []).slice(deciders.length));
}

/** With `mayRestart`, a repeated call passes over the derived gids whose rollback is not final. */
export async function prepareByPosition(
  context: Deps,
  [id, attempt]: readonly [RequestId, Attempt],
  request: NewTransaction,
  options: CallOptions,
  mayRestart: boolean,
): Promise<Prepared> {
  const hasContent = request.steps !== undefined;
  return await id.send(async (isRemembered, firstGid) => {
    if (!hasContent) await followRollbacks(attempt);
    for (let count = 0; ; count += 1) {
      const gid = count === 0 ? firstGid : gidFrom([firstGid, count]);
      const decide = deciderOf(context, gid, isRemembered);
      const prepared = preparedOf(context, attempt, [firstGid, gid], [decide, hasContent]);
      attempt.rollbacks.delete(firstGid);
      try {
        await context.coordinator.prepare(remembered({ ...request, gid }, isRemembered), options);
        attempt.firstGids.set(gid, firstGid);
        return prepared;
      } catch (error) {
        if (!hasFailed(error)) throw error;
        let [isFinal, isFollowed] = [true, false];
        try {
          const isLast = !mayRestart || count + 1 === DERIVED_ATTEMPTS_MAX;
          isFinal = isLast || (await decide('final', await decide('seen', false)));
          isFollowed = isFinal && !hasContent && (await decide('followed', false));
        } catch (recordError) {
          // It is still open whether a repeat commits it.
          throw markOutcomeUnknown(recordError);
        } finally {
          if (isFinal) prepared.noteRollback();
        }
        if (isFinal) throw isFollowed ? notSent(SEVERAL) : error;
      }
    }
  });
}
