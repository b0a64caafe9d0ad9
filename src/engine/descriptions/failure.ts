// Why a transaction is rolling back or has failed, derived from its stored rollback reason. Pure.

import { isRollback, stepOptionsOf, type Transaction } from '../transaction/index.ts';
import { parseRollbackReason } from './typed-workflows/failure.ts';

/** The same kinds as in the failure that an SDK gets for a typed workflow. */
export type FailureKind = 'failed' | 'refused' | 'exhausted' | 'cancelled' | 'timeout' | 'stopped';

export interface Failure {
  readonly kind: FailureKind;
  /** The step that was refused, or has used up its attempts. */
  readonly step: string | undefined;
  /** It can quote a service's response. */
  readonly reason: string;
}

/** These patterns match the reasons that transaction/texts.ts and the repairs make. */
const KINDS: readonly (readonly [RegExp, FailureKind])[] = [
  [/^url:|^fail message lost$/, 'refused'],
  [/^Timeout after \d+ seconds$|^Not submitted within/, 'timeout'],
  [/^RetryCount is greater/, 'exhausted'],
  [/^aborted by |^cancelled/, 'cancelled'],
];
const REFUSAL = /^url:\S* return failed: (.+) FAILURE$/s;
const WORKFLOW_STEP = /^step ([\w.:-]+) /;

/** Undefined unless the status is `aborting` or `failed`. */
export function failureOf(transaction: Transaction): Failure | undefined {
  const { definition, state } = transaction;
  if (!isRollback(state.status)) return undefined;
  const failure =
    definition.kind === 'typedWorkflow' ? workflowFailure(transaction) : plainFailure(transaction);
  return state.forced === undefined ? failure : { ...failure, kind: 'stopped' };
}

function workflowFailure({ state }: Transaction): Failure {
  const { kind, reason } = parseRollbackReason(state.rollbackReason);
  const namesStep = kind === 'refused' || kind === 'exhausted';
  return { kind, step: namesStep ? WORKFLOW_STEP.exec(reason)?.[1] : undefined, reason };
}

function plainFailure({ definition, state }: Transaction): Failure {
  const reason = state.rollbackReason;
  // A reason that `KINDS` does not match comes from a client. The cluster runs a saga's steps, so the
  // client has cancelled it. In the other patterns the client runs the steps, so one of them has failed.
  const byClient = state.type === 'saga' ? 'cancelled' : 'failed';
  const kind = KINDS.find(([pattern]) => pattern.test(reason))?.[1] ?? byClient;
  const isSagaStep = kind === 'refused' && state.type === 'saga';
  const row = isSagaStep ? state.branches.findIndex(({ status }) => status === 'failed') : -1;
  const branch = definition.branches[row];
  const step = branch && (stepOptionsOf(definition, row)?.name ?? branch.branchId);
  // The step says more than its URL.
  const response = step === undefined ? undefined : REFUSAL.exec(reason)?.[1];
  return { kind, step, reason: response ?? reason };
}
