// Builds a new transaction as Assent 0.2 did, with the same branch rows (docs/reference/glossary.md),
// timeouts and retention. Used only to migrate old data directories.

import {
  type BranchDefinition,
  type BranchProgress,
  dtmKindOf,
  REASON_BYTES_MAX,
  type Transaction,
  type TransactionDefaults,
  type TransactionDefinition,
  type TransactionInput,
  type TransactionOptions,
  truncateText,
} from '../transaction/index.ts';
import type { Tables } from './tables.ts';
import { urlsOf } from './topics.ts';
import { sagaOrderOf } from './validation.ts';

const DAY_MS = 86_400_000;
const LIMIT_MS_MAX = 36_500 * DAY_MS;

/** `input` must be valid. */
export function newTransaction(
  tables: Tables,
  input: TransactionInput,
  defaults: TransactionDefaults,
  { timeMs, isSubmitted }: { readonly timeMs: number; readonly isSubmitted: boolean },
): Transaction {
  const { gid, type, queryPrepared = '', customData = '' } = input;
  const options = optionsOf(input.options);
  const steps = type === 'saga' || type === 'msg' ? (input.steps ?? []) : [];
  const order = type === 'saga' ? sagaOrderOf(customData) : undefined;
  const definition: TransactionDefinition = {
    gid,
    type,
    kind: dtmKindOf(type),
    protocol: input.protocol ?? 'http',
    steps,
    payloads: (input.payloads ?? []).slice(0, steps.length),
    queryPrepared,
    customData,
    options,
    branches: rowsOf(tables, input),
    concurrent: order?.concurrent ?? (options.concurrent && type !== 'tcc' && type !== 'xa'),
    orders: order?.orders ?? new Map(),
    ...limitsOf(type, options, defaults),
  };
  const intervalMs = definition.baseIntervalMs;
  const state = {
    gid,
    type,
    status: isSubmitted ? 'submitted' : 'prepared',
    createTimeMs: timeMs,
    updateTimeMs: timeMs,
    finishTimeMs: undefined,
    rollbackTimeMs: undefined,
    rollbackReason: boundedReason(input.rollbackReason ?? ''),
    result: '',
    acceptedTerm: isSubmitted ? tables.term : 0,
    retryCount: Math.max(0, options.retryCount),
    dueMs: undefined,
    intervalMs,
    forced: undefined,
    parked: undefined,
    branches: definition.branches.map(() => freshProgress(timeMs, intervalMs)),
  } as const;
  return { definition, state };
}

export function boundedReason(reason: string): string {
  return truncateText(reason, REASON_BYTES_MAX);
}

export function freshProgress(timeMs: number, intervalMs: number): BranchProgress {
  return {
    status: 'prepared',
    createTimeMs: timeMs,
    updateTimeMs: timeMs,
    finishTimeMs: undefined,
    isUndoRequired: false,
    retryAtMs: undefined,
    intervalMs,
    attemptCount: 0,
    ongoingCount: 0,
    unknownCount: 0,
    firstAttempts: [],
    lastAttempts: [],
  };
}

function rowsOf(tables: Tables, input: TransactionInput): readonly BranchDefinition[] {
  const { steps = [], queryPrepared = '' } = input;
  const callbackRow = { branchId: '00', url: queryPrepared, payload: undefined };
  switch (input.type) {
    case 'tcc':
    case 'xa':
      return [];
    case 'workflow':
      return [{ ...callbackRow, op: 'callback' }];
    case 'saga':
      return steps.flatMap(({ action, compensate }, payload): BranchDefinition[] => [
        { branchId: idOf(payload), op: 'compensate', url: compensate, payload },
        { branchId: idOf(payload), op: 'action', url: action, payload },
      ]);
    case 'msg': {
      const actions = steps.flatMap((step, payload) =>
        urlsOf(tables, step).map((url, at, urls): BranchDefinition => {
          const branchId = urls.length === 1 ? idOf(payload) : `${idOf(payload)}-${idOf(at)}`;
          return { branchId, op: 'action', url, payload };
        }),
      );
      return [{ ...callbackRow, op: 'msg' }, ...actions];
    }
  }
}

function idOf(position: number): string {
  return String(position + 1).padStart(2, '0');
}

function optionsOf(overrides: Partial<TransactionOptions>): TransactionOptions {
  return {
    waitResult: false,
    timeoutToFailS: 0,
    requestTimeoutS: 0,
    retryIntervalS: 0,
    retryLimit: 0,
    retryCount: 0,
    branchHeaders: {},
    concurrent: false,
    ...overrides,
  };
}

function limitsOf(
  type: TransactionInput['type'],
  options: TransactionOptions,
  defaults: TransactionDefaults,
) {
  const timeoutMs = secondsToMs(options.timeoutToFailS);
  const hasDefaultTimeout = type !== 'saga' && type !== 'workflow';
  const intervalMs = Math.min(clampMs(defaults.retryIntervalMs), timeoutMs ?? LIMIT_MS_MAX);
  return {
    timeoutMs: timeoutMs ?? (hasDefaultTimeout ? clampMs(defaults.timeoutToFailMs) : undefined),
    requestTimeoutMs: secondsToMs(options.requestTimeoutS) ?? clampMs(defaults.requestTimeoutMs),
    baseIntervalMs: secondsToMs(options.retryIntervalS) ?? intervalMs,
    retentionMs: Math.max(DAY_MS, clampMs(defaults.retentionMs)),
    preparedExpiryMs: clampMs(defaults.preparedExpiryMs),
  };
}

function secondsToMs(seconds: number): number | undefined {
  return seconds > 0 ? clampMs(seconds * 1000) : undefined;
}

function clampMs(ms: number): number {
  return Math.min(Math.max(1, Math.round(ms)), LIMIT_MS_MAX);
}
