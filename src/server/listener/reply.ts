// The protocol-neutral reply. `failure` and `ongoing` come only from a transaction's replicated
// state. A problem of the cluster is an error with a code, and never contains the words FAILURE or
// ONGOING, which dtm's clients read as the transaction's result (docs/internals/protocol.md §1.2).

import { RUN_NOT_STARTED } from '../../engine/execution/index.ts';
import type {
  OperationOutcome,
  ReadOutcome,
  RejectionCode,
} from '../../engine/operations/index.ts';
import {
  ACCEPTED_BEFORE,
  FROZEN,
  KEY_HELD,
  type OperationResult,
  POSITIONAL_GID_EXISTS,
  type TransactionStatus,
} from '../../engine/transaction/index.ts';
import type { ErrorCode } from './errors.ts';

export type Reply<T = undefined> = SuccessReply<T> | FailureReply | OngoingReply | ErrorReply;

/** What a reply says of the transaction that the request names (docs/reference/errors.md). */
export interface TransactionFacts {
  readonly status?: TransactionStatus;
  /** `none`: it will never succeed, and its rollback leaves nothing. */
  readonly outcome?: 'none' | 'unknown';
  /** The only reason why the outcome is unknown. For gRPC, whose clients cannot query the record. */
  readonly remains?: 'uncompensated';
}

/** The HTTP header of a success, and the gRPC trailer. */
export const OUTCOME_HEADER = 'assent-outcome';

export interface SuccessReply<T> extends TransactionFacts {
  readonly kind: 'success';
  readonly value: T;
}
/** A response about the transaction; the message ends in the word FAILURE. */
export interface FailureReply extends ReplyDetail {
  readonly kind: 'failure';
  readonly message: string;
}
export interface OngoingReply extends ReplyDetail {
  readonly kind: 'ongoing';
  readonly message: 'ONGOING';
}
/** Adds an explanation beside `message`, which stays dtm's text because clients match on it. */
interface ReplyDetail extends TransactionFacts {
  /** What blocks the awaited transaction, or that the gid belongs to another one. */
  readonly detail?: string;
}
export interface ErrorReply extends ReplyDetail {
  readonly kind: 'error';
  /**
   * A code from `ERROR_CODES`, which also says whether to retry and whether the request may have
   * taken effect. Undefined: dtm's plain error, and the transaction goes on, as when an awaited
   * branch gave no result.
   */
  readonly code: ErrorCode | undefined;
  readonly message: string;
  readonly gid: string | undefined;
  readonly retryAfterMs: number | undefined;
}

/** For a node that is overloaded, starting or stopping. */
export const RETRY_LATER = { retryAfterMs: 1_000 };

export const SUCCESS: SuccessReply<undefined> = { kind: 'success', value: undefined };
export const ONGOING: OngoingReply = { kind: 'ongoing', message: 'ONGOING' };

export function successReply<T>(value: T): SuccessReply<T> {
  return { kind: 'success', value };
}

/** The text ends with the word FAILURE exactly once (docs/internals/protocol.md §5.12, §11.6). */
export function failureReply(text: string): FailureReply {
  return { kind: 'failure', message: text.endsWith(' FAILURE') ? text : `${text} FAILURE` };
}

export function errorReply(
  code: ErrorCode | undefined,
  message: string,
  more: { readonly gid?: string; readonly retryAfterMs?: number } = {},
): ErrorReply {
  return { kind: 'error', code, message, gid: more.gid, retryAfterMs: more.retryAfterMs };
}

/** dtm's plain error: the request cannot be carried out. */
export function invalidReply(message: string): ErrorReply {
  return errorReply('INVALID_REQUEST', message);
}

interface Rejection {
  readonly code: RejectionCode;
  readonly message: string;
  readonly retryAfterMs: number;
}

export function rejectedReply({ code, message, retryAfterMs }: Rejection): ErrorReply {
  return errorReply(code, message, { retryAfterMs });
}

export function unknownReply(gid: string, message: string): ErrorReply {
  const query = gid === '' ? '' : `, query gid ${gid}`;
  const text = `outcome unknown${query}: ${message}`;
  return errorReply('OUTCOME_UNKNOWN', text, gid === '' ? {} : { gid });
}

/** The prefix of `detail` when a request is rejected because another transaction has its gid. */
export const GID_TAKEN = FROZEN.gidTaken;

/**
 * The `detail` for a gid that belongs to another transaction. Without it, a client that queries the
 * gid would mistake that transaction for its own.
 */
function gidTaken(differsIn: string): string {
  return `${GID_TAKEN}: ${FROZEN.gidTakenDifference(differsIn)}`;
}

function resultReply(result: OperationResult): Reply {
  switch (result.kind) {
    case 'success':
      return SUCCESS;
    case 'failure': {
      const reply = failureReply(result.message);
      const { differsIn } = result;
      return differsIn === undefined ? reply : { ...reply, detail: gidTaken(differsIn) };
    }
    case 'error':
      // A repeated request was rejected, but its transaction exists. The reply has no code, because
      // the codes for invalid requests all tell clients that nothing was recorded.
      if (result.code === ACCEPTED_BEFORE) return errorReply(undefined, result.message);
      // The result has the code OVERLOADED only because nodes of every release respond to that with
      // 503. Load is not the cause, so report STARTING, which every released SDK retries too.
      if (result.message === RUN_NOT_STARTED)
        return errorReply('STARTING', result.message, RETRY_LATER);
      if (
        result.code === 'QUARANTINED' ||
        result.code === 'NOT_FINALIZED' ||
        result.code === 'OVERLOADED'
      )
        return errorReply(result.code, result.message, RETRY_LATER);
      return result.code === 'FORBIDDEN' ||
        result.code === 'UNAUTHENTICATED' ||
        result.code === POSITIONAL_GID_EXISTS ||
        result.code === KEY_HELD
        ? errorReply(result.code, result.message)
        : invalidReply(result.message);
  }
}

export function operationReply(outcome: OperationOutcome, gid: string): Reply {
  switch (outcome.kind) {
    case 'applied':
      return resultReply(outcome.result);
    case 'rejected':
      return rejectedReply(outcome);
    case 'unknown':
      return unknownReply(gid, outcome.message);
  }
}

export function readReply<T>(outcome: ReadOutcome<T>): SuccessReply<T> | ErrorReply {
  switch (outcome.kind) {
    case 'value':
      return successReply(outcome.value);
    case 'rejected':
      return rejectedReply(outcome);
    case 'badPosition':
      return invalidReply('position must be the next_position of an earlier response');
  }
}

/** dtm's message for a wait that ends without a success, and without a rollback reason. */
export const NOT_FINISHED = 'wait result not return success: FAILURE';
