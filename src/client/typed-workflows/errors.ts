// The errors of typed workflows.

import { jsonOf } from '../coordinator/http-response.ts';
import {
  extendInstanceOf,
  FailureError,
  InvalidRequestError,
  markOutcomeUnknown,
  type Outcome,
  RefusedError,
} from '../core/errors.ts';
import type { Effect } from '../transactions/transaction-record.ts';

/**
 * What is recorded when a step is refused: it failed for good, as with a 409, and is not retried.
 */
export interface Refusal {
  /** The HTTP status. Undefined if the step was code, which threw a FailureError. */
  readonly status?: number;
  /** The service's response, or the error's message. */
  readonly body: string;
}

/** The message in a dtm-style body (`dtm_result: FAILURE`), or else the whole body. */
function reasonIn(body: string): string {
  const { dtm_result: result, message } = jsonOf(body) ?? {};
  return result === 'FAILURE' && typeof message === 'string' ? message : body;
}

/** A step was refused. Unless the workflow function catches this, the workflow is rolled back. */
export class StepRefusedError extends FailureError {
  readonly step: string;
  readonly status: number | undefined;
  readonly body: string;

  constructor(step: string, { status, body }: Refusal) {
    const reason = reasonIn(body);
    super(`step ${step} was refused${reason === '' ? '' : `: ${reason}`}`);
    this.step = step;
    this.status = status;
    this.body = body;
  }
}

/** An optional step has used up its attempts. It may have taken effect, so its compensation is due. */
export class StepExhaustedError extends FailureError {
  readonly step: string;
  readonly attempts: number;

  constructor(step: string, { attempts, detail }: Exhaustion) {
    super(exhaustedText(step, { attempts, detail }));
    this.step = step;
    this.attempts = attempts;
  }
}

/** What is recorded of an optional step that was given up. */
export interface Exhaustion {
  readonly attempts: number;
  /** The error of the last attempt. */
  readonly detail?: string | undefined;
}

export function exhaustedText(step: string, { attempts, detail }: Exhaustion): string {
  return `step ${step} gave no result in ${attempts} attempts${detail === undefined ? '' : `: ${detail}`}`;
}

const NOT_FOUND = 'there is no workflow with the gid ';

/** The workflow was never started, or its retention is over. */
export class WorkflowNotFoundError extends InvalidRequestError {
  override readonly name = 'WorkflowNotFoundError';

  constructor(gid: string, cause: InvalidRequestError) {
    super(NOT_FOUND + gid, cause.outcome, cause);
  }
}

/** The workflow has succeeded, and its last progress is not the one that was waited for. */
export class ProgressNotReachedError extends RefusedError {
  override readonly name = 'ProgressNotReachedError';
  readonly isProgressNotReached = true;

  constructor(gid: string) {
    super(`workflow ${gid} has succeeded without the progress that was waited for`, 'unknown');
  }
}

export type WorkflowFailure =
  /** The function threw a FailureError. */
  | 'failed'
  /** A step was refused, and the function did not catch it. */
  | 'refused'
  /** A step used up its `maxAttempts`. */
  | 'exhausted'
  | 'cancelled'
  | 'timeout'
  /** An operator stopped it by force. Only then was it not rolled back. */
  | 'stopped';

/** Truncating here loses nothing, because the cluster stores less of a rollback reason. */
const REASON_CHARS_MAX = 8_192;
const SHORT_REASON_CHARS_MAX = 200;
const KIND_PREFIX = /^(failed|refused|exhausted|cancelled)(?:: |$)/;
const STEP = /^step ([\w.:-]+) /;

/**
 * The workflow has ended as `failed`. The error's `outcome` is `unknown` if some steps were not
 * compensated, which `effects` lists.
 */
export class WorkflowFailedError extends FailureError {
  readonly gid: string;
  readonly kind: WorkflowFailure;
  /** The step that was refused, or that used up its attempts. */
  readonly step: string | undefined;
  readonly reason: string;
  /** The steps before its last commit point. They were not compensated. */
  readonly committed: readonly string[];
  /** The steps that are done or in doubt, and were not undone, with those of its children. */
  readonly effects: readonly Effect[] = [];

  constructor(
    gid: string,
    stored: string,
    isForced: boolean,
    committed: readonly string[] = [],
    generation = 1,
  ) {
    const [prefix = '', prefixKind] = KIND_PREFIX.exec(stored) ?? [];
    const reason = stored.slice(prefix.length);
    const last = committed.at(-1);
    const start = generation === 1 ? '' : ` to the start of its run ${generation}`;
    const extent = last === undefined ? start : ` to its commit point after step ${last}`;
    const end = isForced ? 'stopped by force' : `rolled back${extent}`;
    super(`workflow ${gid} was ${end}: ${reason || stored}`);
    this.committed = committed;
    this.gid = gid;
    this.reason = reason;
    const defaultKind = stored.startsWith('Timeout after') ? 'timeout' : 'cancelled';
    this.kind = isForced ? 'stopped' : ((prefixKind as WorkflowFailure | undefined) ?? defaultKind);
    this.step =
      prefixKind === 'refused' || prefixKind === 'exhausted' ? STEP.exec(reason)?.[1] : undefined;
    if (isForced || extent !== '') markOutcomeUnknown(this);
  }
}

extendInstanceOf(
  WorkflowNotFoundError,
  (value) =>
    value instanceof InvalidRequestError &&
    value.cause instanceof InvalidRequestError &&
    value.message.startsWith(NOT_FOUND),
);
extendInstanceOf(
  ProgressNotReachedError,
  (value) => value instanceof RefusedError && 'isProgressNotReached' in value,
);
extendInstanceOf(
  StepRefusedError,
  (value) => value instanceof FailureError && 'step' in value && 'body' in value,
);
extendInstanceOf(
  StepExhaustedError,
  (value) => value instanceof FailureError && 'step' in value && 'attempts' in value,
);
extendInstanceOf(
  WorkflowFailedError,
  (value) => value instanceof FailureError && 'gid' in value && 'kind' in value,
);

/** The fields that describe a failure, in a response or in the result of a child workflow. */
export interface FailedView {
  readonly reason?: string;
  readonly forced?: true;
  /** The number of the run, after a continue-as-new. Absent in the first run. */
  readonly generation?: number;
  /** The steps that a commit point made final. Workers get them only with the status `failed`. */
  readonly committed?: readonly string[];
  /** The structured failure. */
  readonly failure?: Pick<WorkflowFailedError, 'kind' | 'reason'> & {
    readonly step?: string;
    readonly outcome: Outcome;
    readonly effects?: readonly Effect[];
  };
}

/** The node's structured `failure` overrides what the error parses from the reason. */
export function workflowFailure(gid: string, view: FailedView): WorkflowFailedError {
  const { reason: stored = '', forced, committed, generation, failure } = view;
  const error = new WorkflowFailedError(gid, stored, forced === true, committed, generation);
  if (failure === undefined) return error;
  const { kind, step, reason, outcome, effects = [] } = failure;
  const [first] = effects;
  // Otherwise the message says already that the rollback was partial.
  if (first !== undefined && error.outcome === 'none')
    error.message += ` (not undone: step ${first.step}${effects.length > 1 ? ` and ${effects.length - 1} more` : ''})`;
  return Object.assign(error, { kind, step, reason, outcome, effects });
}

/** A short form of the error for `workflowFailure`, of which a workflow can store thousands. */
export function failedViewOf(error: WorkflowFailedError): FailedView {
  const { kind, step, outcome, effects } = error;
  const reason = error.reason.slice(0, SHORT_REASON_CHARS_MAX);
  return {
    reason: reason || kind,
    ...(kind === 'stopped' && { forced: true }),
    failure: {
      kind,
      reason,
      outcome,
      ...(step && { step }),
      ...(effects.length > 0 && { effects }),
    },
  };
}

/** Encodes the error as a rollback reason, `kind: message`, which WorkflowFailedError parses. */
export function reasonOf(error: FailureError): string {
  const otherKind = error instanceof StepExhaustedError ? 'exhausted' : 'failed';
  return `${error instanceof StepRefusedError ? 'refused' : otherKind}: ${error.message.slice(0, REASON_CHARS_MAX)}`;
}
