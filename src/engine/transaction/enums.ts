// Enumerations. The log and the state store their positions, so new values may only be appended.
// Below them are the basic helpers for reading and updating a transaction's state.

import { kindOf } from './kind.ts';
import type {
  Attempt,
  BranchOp,
  BranchProgress,
  BranchStatus,
  Protocol,
  Repair,
  TransactionDefinition,
  TransactionState,
  TransactionStatus,
  TransactionType,
} from './types.ts';

export const TRANSACTION_TYPES = [
  'saga',
  'tcc',
  'xa',
  'msg',
  'workflow',
] as const satisfies readonly TransactionType[];

export const TRANSACTION_STATUSES = [
  'prepared',
  'submitted',
  'aborting',
  'succeed',
  'failed',
] as const satisfies readonly TransactionStatus[];

export const BRANCH_STATUSES = [
  'prepared',
  'succeed',
  'failed',
] as const satisfies readonly BranchStatus[];

export const PROTOCOLS = ['http', 'grpc', 'json-rpc'] as const satisfies readonly Protocol[];

export const BRANCH_OPS = [
  'action',
  'compensate',
  'confirm',
  'cancel',
  'commit',
  'rollback',
  'msg',
  'business',
  'callback',
  'resume',
  'sleep',
  'wait',
  'signal',
  'result',
  'child',
  'join',
] as const satisfies readonly BranchOp[];

export const OUTCOMES = [
  'success',
  'failure',
  'ongoing',
  'unknown',
] as const satisfies readonly Attempt['outcome'][];

export const REPAIR_ACTIONS = [
  'retry',
  'abort',
  'force-stop',
  'edit-branch',
  'resolve-branch',
  'add-branch',
  'reverse',
  'release',
  'edit-headers',
  'restart',
] as const satisfies readonly Repair['action'][];

export function isFinal(status: TransactionStatus): boolean {
  return status === 'succeed' || status === 'failed';
}

/** A branch row (docs/reference/glossary.md) stores only its first few attempts and its last few. */
export function lastAttempt(progress: BranchProgress): Attempt | undefined {
  return progress.lastAttempts.at(-1) ?? progress.firstAttempts.at(-1);
}

/** A mutable copy of a transaction's state, to build the next one. Do not change it once shared. */
export type StateDraft = { -readonly [Field in keyof TransactionState]: TransactionState[Field] };

/** Names every field, because spread copies get new hidden classes, which slows V8 down. */
export function draftOf(state: TransactionState): StateDraft {
  return {
    gid: state.gid,
    type: state.type,
    status: state.status,
    createTimeMs: state.createTimeMs,
    updateTimeMs: state.updateTimeMs,
    finishTimeMs: state.finishTimeMs,
    rollbackTimeMs: state.rollbackTimeMs,
    rollbackReason: state.rollbackReason,
    result: state.result,
    acceptedTerm: state.acceptedTerm,
    retryCount: state.retryCount,
    dueMs: state.dueMs,
    waitsFor: state.waitsFor,
    intervalMs: state.intervalMs,
    forced: state.forced,
    parked: state.parked,
    repairs: state.repairs,
    lease: state.lease,
    lineage: state.lineage,
    branches: state.branches,
  };
}

/** Copies the definition with other branch rows and payloads. Names every field, like `draftOf`. */
export function withRows(
  definition: Omit<TransactionDefinition, 'kind' | 'branches' | 'payloads'>,
  branches: TransactionDefinition['branches'],
  payloads: TransactionDefinition['payloads'],
): TransactionDefinition {
  const copy = {
    gid: definition.gid,
    type: definition.type,
    kind: kindOf(definition.type, branches),
    protocol: definition.protocol,
    steps: definition.steps,
    payloads,
    queryPrepared: definition.queryPrepared,
    customData: definition.customData,
    options: definition.options,
    branches,
    concurrent: definition.concurrent,
    orders: definition.orders,
    timeoutMs: definition.timeoutMs,
    requestTimeoutMs: definition.requestTimeoutMs,
    baseIntervalMs: definition.baseIntervalMs,
    retentionMs: definition.retentionMs,
    preparedExpiryMs: definition.preparedExpiryMs,
  };
  const { trace } = definition;
  return trace === undefined ? copy : { trace, ...copy };
}

/** Whether the transaction is rolling back or has failed, so that it has an outcome. */
export function isRollback(status: TransactionStatus): boolean {
  return status === 'aborting' || status === 'failed';
}
