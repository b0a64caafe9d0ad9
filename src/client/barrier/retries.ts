// Stops a handler that retries a barrier call, as after a deadlock. The retry would get the next
// barrier id. A repeated request would then do the work again under the first, and the compensation
// would find nothing to undo. Nor can it get the same id: it may be the next item of a loop. So the
// request fails, and its caller repeats it as a whole.

import type { Branch } from '../branch.ts';
import { FailureError, messageOf, UsageError } from '../errors.ts';
import { isPromise } from '../realms.ts';

/** For each branch, the errors of its calls that were no refusal, by their work. */
const failures = new WeakMap<Branch, Map<string, unknown>>();

/** `work`: the handler's function, or a text that stands for it. Equal sources count as the same work. */
export function withoutRetry<T>(branch: Branch, work: unknown, transact: () => T): T {
  const failed = failures.get(branch);
  if (failed?.has(String(work)) === true) {
    const cause = failed.get(String(work));
    const error = new UsageError(
      `a barrier call must not be retried within one request. Let the error through, and the request is repeated: ${messageOf(cause)}`,
      cause,
    );
    branch.calls.failAtEnd(error);
    throw error;
  }
  const note = (error: unknown): void => {
    if (error instanceof FailureError) return;
    failures.set(branch, new Map(failures.get(branch)).set(String(work), error));
  };
  try {
    const result = transact();
    if (isPromise(result)) result.catch(note);
    return result;
  } catch (error) {
    note(error);
    throw error;
  }
}
