// Converts a record of dtm's store into a transaction, in any status (docs/migrating.md).
//
// Invariants
//   IM1. Every branch id, op and payload stays as it is, so the barriers of the services recognize
//        what dtm has called.
//   IM2. A saga compensates every action that dtm may have called. dtm does not record a call
//        before it ends, and may record its result late.
//   IM3. A message is not delivered before dtm would have delivered it.

import {
  type BranchDefinition,
  type BranchOp,
  type BranchProgress,
  type BranchStatus,
  isFinal,
  type Protocol,
  type StepInput,
  type Transaction,
  type TransactionDefaults,
  type TransactionInput,
  type TransactionOptions,
  type TransactionStatus,
  type TransactionType,
  withRows,
} from '../transaction/index.ts';
import { isCallbackRow } from './attempts.ts';
import { parseDelivery, TOPIC_SCHEME } from './msg-input.ts';
import { freshProgress } from './new-transaction.ts';
import { compensationsOfAnyLeader } from './saga-compensation.ts';
import { twoPhaseOf } from './two-phase-rows.ts';
import type { Pattern } from './types.ts';
import { bytesOfBase64 } from './workflow-input.ts';

/** A row of dtm's branch table: one op of one branch. */
export interface ImportedRow {
  readonly branchId: string;
  readonly op: string;
  readonly url: string;
  /** The position of the row's payload in `payloads`. */
  readonly payload: number | null;
  readonly status: BranchStatus;
  readonly createMs: number;
  readonly finishMs: number | null;
}

/** A transaction of dtm's store, as JSON. Its times are wall-clock times. */
export interface ImportedRecord {
  readonly gid: string;
  readonly type: TransactionType;
  readonly status: TransactionStatus;
  readonly protocol: Protocol;
  readonly queryPrepared: string;
  readonly customData: string;
  readonly options: Partial<TransactionOptions>;
  readonly rollbackReason: string;
  readonly result: string;
  readonly createMs: number;
  readonly updateMs: number;
  /** The time of dtm's next attempt, and its retry interval. */
  readonly nextMs: number | null;
  readonly intervalMs: number;
  /** Base64. */
  readonly payloads: readonly string[];
  readonly rows: readonly ImportedRow[];
}

export interface ImportContext {
  readonly defaults: TransactionDefaults;
  /** Cluster time (the timestamps in the log), and how far it is ahead of the wall clock. */
  readonly nowMs: number;
  readonly aheadOfWallMs: number;
  /** dtm stored the results of saga steps up to 200 ms late (SQL with `UpdateBranchSync: 0`). */
  readonly hasLateResults: boolean;
}

const OPS: Readonly<Record<TransactionType, readonly BranchOp[]>> = {
  saga: ['compensate', 'action'],
  tcc: ['cancel', 'confirm'],
  xa: ['rollback', 'commit'],
  msg: ['action'],
  workflow: ['action', 'commit', 'rollback', 'business'],
};
const NO_BYTES = new Uint8Array();
/** The tolerance for comparing times, which dtm's SQL stores keep in whole seconds. */
const ROUNDING_MS = 2_000;

interface ImportedContent {
  readonly steps: readonly StepInput[];
  readonly payloads: readonly Uint8Array[];
  readonly branches: readonly BranchDefinition[];
}

/** The transaction, or the reason why it cannot be imported. */
export function importedTransaction(
  record: ImportedRecord,
  pattern: Pattern,
  context: ImportContext,
): Transaction | string {
  const made = transactionOf(record, pattern, context);
  if (typeof made !== 'string' || !isFinal(record.status)) return made;
  // A finished transaction with invalid content is imported without it, because a client may still
  // query its outcome.
  return transactionOf({ ...record, customData: '', payloads: [], rows: [] }, pattern, context);
}

function transactionOf(
  record: ImportedRecord,
  pattern: Pattern,
  context: ImportContext,
): Transaction | string {
  const { gid, type, protocol, queryPrepared, rollbackReason } = record;
  // dtm calls back an unfinished workflow in any status. Assent keeps it as `prepared`.
  const status = type === 'workflow' && !isFinal(record.status) ? 'prepared' : record.status;
  if (type === 'msg' && status === 'aborting') return 'a message cannot be aborting';
  const content = importedContentOf(record);
  if (typeof content === 'string') return content;
  const timeOf = (wallMs: number): number =>
    Math.min(context.nowMs, wallMs + context.aheadOfWallMs);
  const createMs = timeOf(record.createMs);
  const updateMs = Math.max(createMs, timeOf(record.updateMs));
  const input: TransactionInput = {
    gid,
    type,
    protocol,
    queryPrepared,
    rollbackReason,
    steps: content.steps,
    payloads: content.payloads,
    customData: customDataOf(record, context),
    options: { ...record.options, isImported: true },
  };
  const refusal = pattern.validate(input);
  if (refusal !== undefined && refusal.kind !== 'success') return refusal.message;
  const at = { timeMs: createMs, term: 0, submitted: status !== 'prepared' };
  const created = pattern.create(input, defaultsOf(record, context, createMs, updateMs), at);
  // dtm has no row for a message's check-back or a workflow's callback.
  const callbackRows = created.definition.branches.filter((row) => isCallbackRow(row));
  const { baseIntervalMs } = created.definition;
  const progress = record.rows.map((row) => progressOf(record, row, timeOf, baseIntervalMs));
  return withPendingCalls(record, context, {
    definition: withRows(
      created.definition,
      [...callbackRows, ...content.branches],
      content.payloads,
    ),
    state: {
      ...created.state,
      status,
      updateTimeMs: updateMs,
      finishTimeMs: status === 'succeed' ? updateMs : undefined,
      rollbackTimeMs: status === 'failed' ? updateMs : undefined,
      result: record.result,
      branches: [...created.state.branches.slice(0, callbackRows.length), ...progress],
    },
  });
}

/**
 * dtm has no retention period and no expiry for prepared transactions, so both start at the import.
 */
function defaultsOf(
  { status }: ImportedRecord,
  { defaults, nowMs }: ImportContext,
  createMs: number,
  updateMs: number,
): TransactionDefaults {
  return {
    ...defaults,
    retentionMs: defaults.retentionMs + (isFinal(status) ? nowMs - updateMs : 0),
    preparedExpiryMs: defaults.preparedExpiryMs + nowMs - createMs,
    // dtm also stores each result before the next step. A later rollback can then skip the steps
    // that cannot have started.
    commitEachResult: true,
  };
}

function importedContentOf({
  type,
  rows,
  payloads: encoded,
}: ImportedRecord): ImportedContent | string {
  const decoded = encoded.map(bytesOfBase64);
  const branches: BranchDefinition[] = [];
  for (const { branchId, op: opName, url, payload } of rows) {
    const op = OPS[type].find((one) => one === opName);
    if (op === undefined) return `branch ${branchId} has the op '${opName}', which no ${type} has`;
    branches.push({ branchId, op, url, payload: payload ?? undefined });
  }
  if (type !== 'saga' && type !== 'msg') return { steps: [], payloads: decoded, branches };
  // A saga step is a pair of rows. A message step has a row per topic subscriber: 01-01, 01-02.
  const groups = new Map<string, BranchDefinition[]>();
  const stepRows: BranchDefinition[] = [];
  const payloads: Uint8Array[] = [];
  for (const row of branches) {
    const [id = ''] = row.branchId.split('-');
    if (!groups.has(id)) payloads.push(decoded[row.payload ?? -1] ?? NO_BYTES);
    const group = groups.get(id) ?? [];
    groups.set(id, group);
    group.push(row);
    if (Number(id) !== groups.size) return `branch ${row.branchId} is out of order`;
    stepRows.push({ ...row, payload: groups.size - 1 });
  }
  const steps = stepsOf(type, groups);
  return typeof steps === 'string' ? steps : { steps, payloads, branches: stepRows };
}

function stepsOf(
  type: 'saga' | 'msg',
  groups: ReadonlyMap<string, readonly BranchDefinition[]>,
): readonly StepInput[] | string {
  const steps: StepInput[] = [];
  for (const [id, [first, second, third]] of groups) {
    if (type === 'msg') {
      // dtm does not keep the name of the topic.
      steps.push({ action: second ? TOPIC_SCHEME : (first?.url ?? ''), compensate: '' });
    } else if (first?.op === 'compensate' && second?.op === 'action' && third === undefined) {
      steps.push({ action: second.url, compensate: first.url });
    } else return `branch ${id} does not consist of a compensation and an action`;
  }
  return steps;
}

function progressOf(
  { type }: ImportedRecord,
  row: ImportedRow,
  timeOf: (wallMs: number) => number,
  intervalMs: number,
): BranchProgress {
  const fresh = freshProgress(timeOf(row.createMs), intervalMs);
  const canFail = type === 'workflow' || (type === 'saga' && row.op === 'action');
  if (row.status === 'prepared' || (row.status === 'failed' && !canFail)) return fresh;
  const finishTimeMs = timeOf(row.finishMs ?? row.createMs);
  return { ...fresh, status: row.status, updateTimeMs: finishTimeMs, finishTimeMs };
}

/** How long dtm would still wait. Its PostgreSQL store can shift both times by the time zone. */
function waitMsOf(
  { nextMs, updateMs }: ImportedRecord,
  { nowMs, aheadOfWallMs }: ImportContext,
): number {
  return nextMs === null ? 0 : nextMs - Math.max(updateMs, nowMs - aheadOfWallMs);
}

/**
 * Restores a message's delay from the time of its next attempt (IM3). dtm's SQL stores lose the
 * delay of a message that was prepared first.
 */
function customDataOf(record: ImportedRecord, context: ImportContext): string {
  const { type, status, customData, nextMs, updateMs, intervalMs } = record;
  const waitMs = waitMsOf(record, context);
  const isDelayed = nextMs !== null && nextMs - updateMs > intervalMs + ROUNDING_MS && waitMs > 0;
  if (type !== 'msg' || status !== 'submitted' || !isDelayed) return customData;
  const delivery = parseDelivery(customData);
  if (typeof delivery === 'string' || delivery.kind !== 'atOnce') return customData;
  return JSON.stringify({ deliver_at: Math.round(context.nowMs - context.aheadOfWallMs + waitMs) });
}

/** Marks the rows that are still to be called, and when. */
function withPendingCalls(
  record: ImportedRecord,
  context: ImportContext,
  transaction: Transaction,
): Transaction {
  const { definition, state } = transaction;
  const marked = (
    from: Transaction,
    change: (row: BranchDefinition, at: number) => Partial<BranchProgress> | false,
  ): Transaction => {
    const branches = from.state.branches.map((progress, at) => {
      const row = definition.branches[at];
      return { ...progress, ...(row && change(row, at)) };
    });
    return { definition, state: { ...from.state, branches } };
  };
  if (isFinal(state.status)) return transaction;
  if (definition.type === 'workflow') {
    // Delay the callback, because the client may be executing the workflow right now.
    const retryAtMs = context.nowMs + definition.baseIntervalMs;
    return marked(transaction, (row) => isCallbackRow(row) && { retryAtMs });
  }
  if (state.status === 'prepared') return transaction;
  const isOpen = (at: number): boolean => state.branches[at]?.status === 'prepared';
  switch (definition.type) {
    case 'msg': {
      // A lost delay that is shorter than the retry interval looks like a retry, so wait for dtm's
      // next attempt (IM3).
      const mayHaveLostDelay = record.queryPrepared !== '' && definition.customData === '';
      const waitMs = mayHaveLostDelay ? waitMsOf(record, context) : 0;
      const retryAtMs = context.nowMs + waitMs;
      return marked(
        transaction,
        (row, at) => waitMs > 0 && !isCallbackRow(row) && isOpen(at) && { retryAtMs },
      );
    }
    case 'tcc':
    case 'xa': {
      const backward = state.status === 'aborting' && twoPhaseOf(definition.type)?.backward;
      return marked(transaction, ({ op }) => op === backward && { isUndoRequired: true });
    }
    case 'saga': {
      // dtm may have called more actions than it recorded, so all open ones count as tried (IM2).
      const isLate =
        context.hasLateResults && !definition.concurrent && definition.timeoutMs === undefined;
      const started = marked(
        transaction,
        ({ op }, at) => isLate && op === 'action' && isOpen(at) && { attemptCount: 1 },
      );
      const undoRows = new Set(
        state.status === 'aborting' ? compensationsOfAnyLeader(started) : [],
      );
      return marked(started, (_row, at) => undoRows.has(at) && { isUndoRequired: true });
    }
  }
}
