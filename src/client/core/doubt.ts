// What the error of a request proves in a handler or a step, where another attempt may send it too.

import {
  AlreadyEndedError,
  CancelledError,
  CoordinatorError,
  GidTakenError,
  KeyHeldError,
  markOutcomeUnknown,
  RefusedError,
  UnavailableError,
} from './errors.ts';

const SIGNAL_CONFLICT = /^the signal \S+ was sent before with /;
const NOT_ROLLED_BACK = /^current status '(prepared|succeed|submitted)', cannot /;

export function isRolledBack(error: unknown): boolean {
  const isRefused = error instanceof RefusedError || error instanceof AlreadyEndedError;
  return isRefused && error.outcome === 'none' && !NOT_ROLLED_BACK.test(error.message);
}

/** Without its record, the transaction that has this gid may be this request's, and may have paid. */
function isUncompared(error: unknown): boolean {
  if (!(error instanceof RefusedError)) return false;
  return error.transaction === undefined && NOT_ROLLED_BACK.test(error.message);
}

function isTaken(error: unknown): boolean {
  return (
    error instanceof GidTakenError ||
    (error instanceof RefusedError && SIGNAL_CONFLICT.test(error.message))
  );
}

/** Another attempt may have made this very payment, or may yet. */
export function withDoubt(error: unknown): unknown {
  return isTaken(error) || isUncompared(error) || isUnanswered(error)
    ? markOutcomeUnknown(error)
    : error;
}

/** Whether the request has failed before the cluster could look at its id. */
function isUnanswered(error: unknown): boolean {
  if (error instanceof CoordinatorError)
    return !(error instanceof KeyHeldError || error instanceof AlreadyEndedError);
  return error instanceof UnavailableError || error instanceof CancelledError;
}
