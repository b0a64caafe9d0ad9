// The client's errors. Each has a stable code, and says whether the request may have taken effect.
//
// A FailureError comes only from a participant or from application code. The coordinator's
// rejections are `RefusedError`s, which never roll back a workflow or a message by themselves.
//
// Copies of the client recognize an error by its code and fields, never by its `name`. That is the
// name of its class, except where docs/reference/client.md promises another.

import { refusalOf, type StepRefusal } from '../transactions/step-refusal.ts';
import type { TransactionRecord } from '../transactions/transaction-record.ts';
import { isAggregateError, isError, isUint8Array } from './realms.ts';

/** `none`: nothing was done. `unknown`: it may have taken effect, so retry with the same gid. */
export type Outcome = 'none' | 'unknown';

/**
 * What a rollback leaves. `uncompensated`: only branches of a TCC or a dtm workflow that have no
 * compensation. They must have no effect, so the failure still refuses a call. But only the
 * application knows that, so the outcome is `unknown`.
 */
export type Remains = Outcome | 'uncompensated';

/** Global, because a program may have two copies of the client. */
const STILL_REFUSES = Symbol.for('assent.stillRefuses');

/** Reads the outcome that the cluster has stated. dtm states none. */
export function statedOutcome(value: unknown): Outcome | undefined {
  return value === 'none' || value === 'unknown' ? value : undefined;
}

/** Combines the outcomes of two attempts. `unknown` is sticky. */
export function combineOutcomes(earlier: Outcome, latest: Outcome): Outcome {
  return earlier === 'unknown' ? 'unknown' : latest;
}

export type DtmErrorCode =
  | 'FAILURE'
  | 'ONGOING'
  | 'REFUSED'
  | 'GID_TAKEN'
  | 'INVALID_REQUEST'
  | 'COORDINATOR'
  | 'UNAVAILABLE'
  | 'CANCELLED'
  | 'BRANCH'
  | 'DUPLICATE'
  | 'COMMIT_UNKNOWN'
  | 'XA_OUTCOME'
  | 'NONDETERMINISM'
  | 'LEASE_LOST'
  | 'SIGNATURE_REJECTED'
  | 'USAGE';

const FAILURE_SUFFIX = ' FAILURE';
const ONGOING_SUFFIX = ' ONGOING';

export abstract class DtmError extends Error {
  abstract readonly code: DtmErrorCode;
  readonly outcome: Outcome;

  constructor(message: string, outcome: Outcome, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.outcome = outcome;
  }
}

/**
 * Makes `instanceof` for this class, but not for its subclasses, also accept what `alsoMatches`
 * accepts.
 */
export function extendInstanceOf(type: object, alsoMatches: (value: unknown) => boolean): void {
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: object, value: unknown): boolean {
      const isOwn = Function.prototype[Symbol.hasInstance].call(this, value);
      return isOwn || (this === type && alsoMatches(value));
    },
  });
}

/**
 * For an error that is thrown after an earlier part of the same operation took effect. Changes its
 * outcome from `none` to `unknown`, even if the request that failed did nothing.
 */
export function markOutcomeUnknown<Thrown>(error: Thrown): Thrown {
  if (isError(error) && 'outcome' in error && error.outcome === 'none')
    Reflect.set(error, 'outcome', 'unknown');
  if (isRefusal(error)) Reflect.deleteProperty(error, STILL_REFUSES);
  return error;
}

/** A copy has no private fields, so the getters of a subclass must read the original. */
function gettersOf(error: Error): PropertyDescriptorMap {
  const getters: PropertyDescriptorMap = {};
  let type = Reflect.getPrototypeOf(error);
  for (; type instanceof DtmError; type = Reflect.getPrototypeOf(type)) {
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(type)))
      if ('get' in member) getters[name] = { get: (): unknown => Reflect.get(error, name) };
  }
  return getters;
}

/**
 * The application's error for a transaction that has rolled back. It may be a constant
 * that other requests throw too, so a copy of the same class gets the outcome `unknown`.
 */
export function withOutcome<Thrown>(error: Thrown, remains: Remains, depth = 0): Thrown {
  const isGroup = isAggregateError(error) && depth < NESTING_MAX;
  const saysNone = error instanceof DtmError && (error.outcome === 'none' || isRefusal(error));
  if (remains === 'none' || !(isGroup || saysNone)) return error;
  const copy = Object.defineProperties(new Error(error.message), {
    ...gettersOf(error),
    ...Object.getOwnPropertyDescriptors<object>(error),
    stack: { value: error.stack },
    outcome: { value: 'unknown', enumerable: true },
    [STILL_REFUSES]: { value: remains === 'uncompensated', configurable: true },
    ...(isGroup && {
      errors: { value: error.errors.map((one: unknown) => withOutcome(one, remains, depth + 1)) },
    }),
  });
  return Object.setPrototypeOf(copy, Reflect.getPrototypeOf(error)) as Thrown;
}

/** With the outcome `none`, the refusal of a cancellation would say that nothing was paid. */
export function rethrowCancelError(error: unknown): never {
  throw error instanceof RefusedError ? markOutcomeUnknown(error) : error;
}

const NESTING_MAX = 32;

/**
 * Returns `error` if it is a FailureError. For the AggregateError of a `Promise.any` in which all
 * errors are FailureErrors, returns the first.
 */
export function failureIn(error: unknown, depth = 0): FailureError | undefined {
  if (error instanceof FailureError) return error;
  if (!isAggregateError(error) || depth === NESTING_MAX) return undefined;
  const failures = (error.errors as readonly unknown[]).map((one) => failureIn(one, depth + 1));
  return failures.includes(undefined) ? undefined : failures[0];
}

/** The FailureError that the application has wrapped as a `cause`. Our own errors mean what they say. */
export function wrappedFailureIn(error: unknown, depth = 0): FailureError | undefined {
  if (!isError(error) || error instanceof DtmError || depth === NESTING_MAX) return undefined;
  return failureIn(error.cause) ?? wrappedFailureIn(error.cause, depth + 1);
}

/**
 * A failure that has left effects, such as that of a partly committed workflow, is no refusal: the
 * caller's fallback would repeat them.
 */
export function isRefusal(error: unknown): error is FailureError {
  if (!(error instanceof FailureError)) return false;
  return error.outcome === 'none' || Reflect.get(error, STILL_REFUSES) === true;
}

/** As `failureIn`, for the error of a handler or a step. */
export function refusalIn(error: unknown): FailureError | undefined {
  const failure = failureIn(error);
  if (failure === undefined || !isAggregateError(error))
    return isRefusal(failure) ? failure : undefined;
  return (error.errors as readonly unknown[]).every(refusalIn) ? failure : undefined;
}

/**
 * A refusal: a definite no, such as "sold out". Throw it in a handler, a step or a workflow's
 * function to roll the transaction back, and only if nothing was done. It is sent as HTTP 409, or
 * as ABORTED over gRPC.
 */
export class FailureError extends DtmError {
  override readonly name = 'FailureError';
  readonly code = 'FAILURE';

  constructor(reason = '', cause?: unknown) {
    super(withoutSuffix(reason, FAILURE_SUFFIX), 'none', cause);
  }
}

/**
 * A service's business failure, with the bytes that a workflow records as the step's result. dtm's
 * other clients record the same bytes.
 */
export class ServiceFailure extends FailureError {
  readonly recorded: Uint8Array;

  constructor(reason: string, recorded: Uint8Array) {
    super(reason);
    this.recorded = recorded;
  }
}

/**
 * Still in progress: poll again later. Sent as 425 or FAILED_PRECONDITION. A submit with `waitResult`
 * throws it for a transaction that goes on.
 */
export class OngoingError extends DtmError {
  override readonly name = 'OngoingError';
  readonly code = 'ONGOING';

  constructor(message = '', cause?: unknown) {
    super(withoutSuffix(message, ONGOING_SUFFIX), 'unknown', cause);
  }
}

/**
 * The transaction's state forbids the request, or a submit with `waitResult` has ended in a
 * rollback. With the outcome `unknown`, the transaction may still succeed, or may leave effects.
 */
export class RefusedError extends DtmError {
  override readonly name: string = 'RefusedError';
  readonly code = 'REFUSED';
  /** The coordinator's record afterwards. Undefined if it could not be queried, as over gRPC. */
  readonly transaction: TransactionRecord | undefined;
  /** The saga step that its service rejected with a business failure. Undefined if none did. */
  readonly refusal: StepRefusal | undefined;

  constructor(
    message: string,
    outcome: Outcome,
    more: { readonly transaction?: TransactionRecord; readonly cause?: unknown } = {},
  ) {
    // Strips dtm's keyword FAILURE, which details in parentheses may follow, and the colon that
    // this leaves dangling.
    super(
      message.replace(/(^|:?\s+)FAILURE(?=$| \()/, '').replace(/:\s*$/, ''),
      outcome,
      more.cause,
    );
    this.transaction = more.transaction;
    this.refusal = refusalOf(more.transaction, this.message);
  }
}

/**
 * The gid belongs to another transaction, or to an earlier call whose content cannot be compared.
 * This call did nothing, and the gid's status says nothing about it. If this was the retry of a
 * payment, the recorded transaction may be that payment.
 */
export class GidTakenError extends DtmError {
  override readonly name = 'GidTakenError';
  readonly code = 'GID_TAKEN';
  /**
   * The transaction that has the gid, with its branches. Undefined over gRPC, and for a workflow.
   */
  readonly transaction: TransactionRecord | undefined;

  constructor(
    message: string,
    more: { readonly transaction?: TransactionRecord; readonly cause?: unknown } = {},
  ) {
    super(message, 'none', more.cause);
    this.transaction = more.transaction;
  }
}

/** The coordinator rejected the request as invalid. Not retryable. */
export class InvalidRequestError extends DtmError {
  override readonly name: string = 'InvalidRequestError';
  readonly code = 'INVALID_REQUEST';
}

/** Any other error response, or a malformed one. It is not retried at another node. */
export class CoordinatorError extends DtmError {
  override readonly name: string = 'CoordinatorError';
  readonly code = 'COORDINATOR';
  /** The HTTP status, or the gRPC code. */
  readonly status: number;

  constructor(message: string, status: number, outcome: Outcome) {
    super(message, outcome);
    this.status = status;
  }
}

/**
 * The transaction with this gid has ended, and was erased or has expired. This call ran nothing. The
 * input and the result are deleted, so it may or may not have been the same transaction.
 */
export class AlreadyEndedError extends CoordinatorError {
  /** After `failed`, some of the transaction's effects may remain. */
  readonly ending: 'succeeded' | 'rolled-back' | 'failed';

  constructor(message: string, status: number, ending: AlreadyEndedError['ending']) {
    super(message, status, ending === 'rolled-back' ? 'none' : 'unknown');
    this.ending = ending;
  }
}

/**
 * Another transaction holds the concurrency key. If the outcome is `unknown`, an earlier attempt of
 * this call may still be accepted, so repeat it with the same gid.
 */
export class KeyHeldError extends CoordinatorError {
  override readonly name = 'KeyHeldError';
  readonly isKeyHeld = true;
}

/** Within `totalTimeoutMs`, every attempt got no response or a retryable error, such as 503. */
export class UnavailableError extends DtmError {
  override readonly name = 'UnavailableError';
  readonly code = 'UNAVAILABLE';
}

/** The caller's AbortSignal fired; `cause` is its reason. */
export class CancelledError extends DtmError {
  override readonly name = 'AbortError';
  readonly code = 'CANCELLED';
}

/** A branch that this client called gave no result: it may or may not have run. */
export class BranchError extends DtmError {
  override readonly name = 'BranchError';
  readonly code = 'BRANCH';

  constructor(message: string, cause?: unknown) {
    super(message, 'unknown', cause);
  }
}

/** The message's barrier was already committed or rolled back. */
export class DuplicateError extends DtmError {
  override readonly name = 'DuplicateError';
  readonly code = 'DUPLICATE';

  constructor(message: string) {
    super(message, 'none');
  }
}

/**
 * A local transaction is not known to have committed: its commit failed or got no response, the
 * handler ended it early, or a check-back gave no result.
 */
export class CommitUnknownError extends DtmError {
  override readonly name = 'CommitUnknownError';
  readonly code = 'COMMIT_UNKNOWN';

  constructor(message: string, cause?: unknown) {
    super(message, 'unknown', cause);
  }
}

/** The database lost an XA branch, or finished it against the decision. It needs an operator. */
export class XaOutcomeError extends DtmError {
  override readonly name = 'XaOutcomeError';
  readonly code = 'XA_OUTCOME';

  constructor(message: string) {
    super(message, 'none');
  }
}

/**
 * A workflow's steps differ from its record. It is neither finished nor rolled back, and resumes
 * when matching code is deployed.
 */
export class NondeterminismError extends DtmError {
  override readonly name = 'NondeterminismError';
  readonly code = 'NONDETERMINISM';

  constructor(gid: string, difference: string) {
    super(`nondeterminism in workflow ${gid}: ${difference}`, 'unknown');
  }
}

/** Another execution took over the workflow, or it has finished. This one takes no further step. */
export class LeaseLostError extends DtmError {
  override readonly name = 'LeaseLostError';
  readonly code = 'LEASE_LOST';

  constructor(gid: string, cause?: unknown) {
    super(`workflow ${gid} was taken over by another run, or has ended`, 'unknown', cause);
  }
}

/** The client was used incorrectly. Not retryable. */
export class UsageError extends DtmError {
  override readonly name = 'UsageError';
  readonly code = 'USAGE';

  constructor(message: string, cause?: unknown) {
    super(message, 'none', cause);
  }
}

/** Strips dtm's trailing FAILURE or ONGOING (docs/internals/protocol.md §5.12) for an error message. */
function withoutSuffix(text: string, suffix: string): string {
  const bare = suffix.trim();
  if (text === bare) return '';
  return text.endsWith(suffix) ? text.slice(0, -suffix.length) : text;
}

/** The reason as dtm's clients write it, ending in FAILURE. */
export function failureText(error: FailureError): string {
  return error.message + FAILURE_SUFFIX;
}

export function messageOf(error: unknown): string {
  try {
    return String(isError(error) ? (error.message as unknown) : error);
  } catch {
    // Such as an object without a prototype.
    return 'a value that has no text';
  }
}

/**
 * An incoming call is not signed as required. It is not a business failure, so the caller retries.
 */
export class SignatureError extends DtmError {
  override readonly name = 'SignatureError';
  readonly code = 'SIGNATURE_REJECTED';

  constructor(message: string) {
    super(message, 'none');
  }
}

const CLASSES: Readonly<Record<DtmErrorCode, object>> = {
  FAILURE: FailureError,
  ONGOING: OngoingError,
  REFUSED: RefusedError,
  GID_TAKEN: GidTakenError,
  INVALID_REQUEST: InvalidRequestError,
  COORDINATOR: CoordinatorError,
  UNAVAILABLE: UnavailableError,
  CANCELLED: CancelledError,
  BRANCH: BranchError,
  DUPLICATE: DuplicateError,
  COMMIT_UNKNOWN: CommitUnknownError,
  XA_OUTCOME: XaOutcomeError,
  NONDETERMINISM: NondeterminismError,
  LEASE_LOST: LeaseLostError,
  SIGNATURE_REJECTED: SignatureError,
  USAGE: UsageError,
};

/**
 * Returns the code of a DtmError from any copy of this package: a process may load several copies
 * and versions, each with its own classes. The prototype chain is checked as well as the fields,
 * because a library's error may have the same fields, or copy them from a response. If it passed
 * for a business failure, a workflow might pay a second time in another way.
 */
function codeOfAnyCopy(value: unknown): string | undefined {
  if (!isError(value)) return undefined;
  const { code, outcome } = value as Partial<DtmError>;
  const isKnown = typeof code === 'string' && Object.hasOwn(CLASSES, code);
  const hasFields = isKnown && (outcome === 'none' || outcome === 'unknown');
  return hasFields && isDtmErrorClass(Reflect.getPrototypeOf(value)?.constructor)
    ? code
    : undefined;
}

/**
 * Detects the class by the `Symbol.hasInstance` that `extendInstanceOf` defines, which survives a
 * minifier.
 */
function isDtmErrorClass(type: unknown): boolean {
  // Function.prototype, of any realm, has a Symbol.hasInstance too, but no `prototype`.
  if (typeof type !== 'function' || !Object.hasOwn(type, 'prototype')) return false;
  if (Object.hasOwn(type, Symbol.hasInstance)) return true;
  return isDtmErrorClass(Object.getPrototypeOf(type));
}

extendInstanceOf(DtmError, (value) => codeOfAnyCopy(value) !== undefined);
for (const [code, type] of Object.entries(CLASSES))
  extendInstanceOf(type, (value) => codeOfAnyCopy(value) === code);
extendInstanceOf(
  AlreadyEndedError,
  (value) => value instanceof CoordinatorError && 'ending' in value,
);
extendInstanceOf(
  KeyHeldError,
  (value) => value instanceof CoordinatorError && 'isKeyHeld' in value,
);
extendInstanceOf(
  ServiceFailure,
  (value) => value instanceof FailureError && isUint8Array(Reflect.get(value, 'recorded')),
);

/** Reports an error that cannot be thrown to any caller, as a process warning. */
export function warn(error: unknown, operation: string): void {
  process.emitWarning(`${operation}: ${String(error)}`, 'DtmHiddenError');
}

/** Returns a function that emits each warning once. */
export function onceWarner(): (warning: string) => void {
  const emitted = new Set<string>();
  return (warning) => {
    if (!emitted.has(warning)) process.emitWarning(warning, 'DtmWarning');
    emitted.add(warning);
  };
}
