// dtm's workflow pattern. The client runs the workflow. Assent records the finished steps, and
// calls the client back if it falls silent (docs/internals/protocol.md §5.10). typed-workflows/pattern.ts has
// the typed workflow.
//
// Invariants
//   WF1. A workflow ends only when its client reports the end, or by a forced stop. No response to
//        a callback and no timeout ends it. The exception is one without a callback URL: nobody can
//        resume it, so it is stopped when its client has been silent for `preparedExpiryMs`.
//   WF2. A callback comes one interval after the last sign of life: the creation, the start of a
//        run (one execution by the client), or a recorded step. So a run that makes progress is
//        left alone, whereas dtm calls while it runs (docs/internals/protocol.md §12.8). Nor does a callback
//        come while a run holds the workflow's lease (workflow-lease.ts).
//   WF3. If no progress follows a callback, the backoff doubles, up to a cap and with jitter.
//        (After an "ongoing" response it stays the same.) Progress sets it back to the base
//        interval.

import {
  type Decision,
  error,
  FROZEN,
  queueAddressOf,
  type Transaction,
  type TransactionDefaults,
  type TransactionInput,
} from '../transaction/index.ts';
import { CALLBACK_ROW, recordedResults, uncommittedResultsOf } from './attempts.ts';
import { postponeCallback, registerStep } from './dtm-workflow-requests.ts';
import type { CreationContext } from './new-transaction.ts';
import { newWorkflow } from './new-workflow.ts';
import type { NextActions, Pattern, UncommittedProgress } from './types.ts';
import { callbackOf, validateWorkflow } from './workflow-input.ts';
import { leasedUntilMs } from './workflow-lease.ts';

export function createDtmWorkflowPattern(): Pattern {
  return {
    validate: (input) =>
      queueAddressOf(input.queryPrepared) === undefined
        ? validateWorkflow(input)
        : error('query_prepared names a queue, which only a typed workflow can have'),
    create: createWorkflow,
    next: nextWorkflow,
    // Its only call is the callback, which no response ends (WF1).
    failureEndsRow: () => false,
    checkDecision: (transaction, decision, timeMs) =>
      decision.to === 'failed' && hasExpired(transaction, timeMs) ? decision : undefined,
    compensationOf: () => undefined,
    dueMs,
    callOf: ({ definition }) => callbackOf(definition),
    register: registerStep,
  };
}

function createWorkflow(
  input: TransactionInput,
  defaults: TransactionDefaults,
  at: CreationContext,
): Transaction {
  return postponeCallback(newWorkflow('callback', input, defaults, at), at.timeMs, 'progress');
}

function nextWorkflow(
  transaction: Transaction,
  nowMs: number,
  pending: UncommittedProgress,
): NextActions {
  // Callback results that the leader has in memory and the log lacks.
  const uncommittedResults = uncommittedResultsOf(transaction, pending);
  const results = recordedResults(uncommittedResults);
  const record =
    uncommittedResults.length === 0 ? undefined : { results, decision: undefined, retries: 0 };
  const { definition, state } = transaction;
  if (state.status !== 'prepared') {
    return actions({ record, waitingFor: () => 'nothing: it is finished' });
  }
  // Recorded at once, whatever the response was, so that a new leader knows when to call back next.
  if (record !== undefined) return actions({ record, waitingFor: () => 'the commit of results' });
  if (definition.queryPrepared === '') return nextWithoutCallback(transaction, nowMs);
  if (pending.inflight.has(CALLBACK_ROW)) {
    return actions({ waitingFor: () => 'the response of its callback' });
  }
  const atMs = callbackAtMs(transaction);
  return nowMs < atMs
    ? actions({ waitUntilMs: atMs, waitingFor: () => 'progress of its client' })
    : actions({ call: [CALLBACK_ROW], waitingFor: () => 'the response of its callback' });
}

function nextWithoutCallback(transaction: Transaction, nowMs: number): NextActions {
  if (!hasExpired(transaction, nowMs)) {
    const waitingFor = () => 'its client: it has no URL to call back';
    return actions({ waitUntilMs: expiresAtMs(transaction), waitingFor });
  }
  const seconds = Math.round(transaction.definition.preparedExpiryMs / 1000);
  const decision: Decision = {
    to: 'failed',
    reason: `${FROZEN.expiredWithoutCallback}, and no sign of its client for ${seconds} seconds. Its steps were not rolled back`,
  };
  const record = { results: [], decision, retries: 0 };
  return actions({ record, waitingFor: () => 'the commit of its expiry' });
}

function expiresAtMs(transaction: Transaction): number {
  const { definition, state } = transaction;
  return Math.max(state.updateTimeMs, leasedUntilMs(transaction)) + definition.preparedExpiryMs;
}

function hasExpired(transaction: Transaction, nowMs: number): boolean {
  const { definition, state } = transaction;
  if (state.status !== 'prepared' || definition.queryPrepared !== '') return false;
  return nowMs >= expiresAtMs(transaction);
}

function callbackAtMs(transaction: Transaction): number {
  const { definition, state } = transaction;
  const plannedMs =
    state.branches[CALLBACK_ROW]?.retryAtMs ?? state.createTimeMs + definition.baseIntervalMs;
  return Math.max(plannedMs, leasedUntilMs(transaction));
}

function dueMs(transaction: Transaction): number | undefined {
  const { definition, state } = transaction;
  if (state.status === 'succeed' || state.status === 'failed') return undefined;
  return definition.queryPrepared === '' ? expiresAtMs(transaction) : callbackAtMs(transaction);
}

function actions(fields: Partial<NextActions> & Pick<NextActions, 'waitingFor'>): NextActions {
  return { call: [], record: undefined, waitUntilMs: undefined, ...fields };
}
