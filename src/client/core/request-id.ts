// The gid of a transaction, or the id of a signal or a trigger, on its way to the cluster. Code that
// can be retried must choose that id. Elsewhere it is random by default.

import { type Attempt, currentAttempt, outsideAttempt } from './attempt.ts';
import { withDoubt } from './doubt.ts';
import { markOutcomeUnknown, UsageError } from './errors.ts';
import { newGid } from './gid.ts';

const MISSING =
  'a transaction, a signal or a trigger without an id was not sent, because it is in a handler, a step or other code that can be retried. If an earlier version of your program ran this code without an id, first let its open calls and workflows finish on that version, because under a new id their retries would pay again. Then give it an id from your own data that differs for each payment and is the same in every retry, such as branch.deriveGid(item.id). Do not use a random id, or an index in a list';

export interface RequestId {
  readonly value: string;
  /**
   * Wraps the request that first stores the id in the cluster. `request` gets the current attempt,
   * if a retry of that attempt may send the id again.
   */
  send<T>(request: (attempt: Attempt | undefined) => Promise<T>): Promise<T>;
}

export function requestId(given: string | undefined, random: () => string = newGid): RequestId {
  const value = given ?? random();
  const attempt = currentAttempt();
  if (attempt === undefined) return { value, send: (request) => request(undefined) };
  // Another attempt may send it, so the caller must not pay in another way.
  if (typeof given !== 'string' && needsIds(attempt))
    return { value, send: () => Promise.reject(markOutcomeUnknown(new UsageError(MISSING))) };
  const send: RequestId['send'] = async (request) => {
    try {
      // What the request starts in this process, such as a workflow, is not part of the call.
      return await outsideAttempt(() => request(attempt.isOver ? undefined : attempt));
    } catch (error) {
      throw attempt.isOver ? error : withDoubt(error);
    }
  };
  return { value, send };
}

/**
 * Whether code in this attempt must choose its own ids. An attempt that has ended does not count,
 * because a job queue can pass its async context on to the jobs of other requests.
 */
function needsIds(attempt: Attempt): boolean {
  return attempt.kind === 'workflow' ? !attempt.isOver : !attempt.hasEnded;
}
