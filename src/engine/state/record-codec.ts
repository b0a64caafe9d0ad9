// Encodes a transaction's two records: the definition with the payloads, which rarely changes, and
// the state, which every step rewrites. Times are relative to creation, and an untouched branch row
// (docs/reference/glossary.md) is one number, so a new two-step saga's state takes about 60 bytes.

import { isCallbackRow } from '../patterns/index.ts';
import {
  type Attempt,
  BRANCH_OPS,
  BRANCH_STATUSES,
  type BranchDefinition,
  type BranchProgress,
  type IdempotencyKey,
  kindOf,
  NEVER_MS,
  OUTCOMES,
  PROTOCOLS,
  parseShared,
  REPAIR_ACTIONS,
  type Repair,
  type RowDetails,
  type StateDetails,
  sharedText,
  TRANSACTION_STATUSES,
  TRANSACTION_TYPES,
  type Transaction,
  type TransactionDefinition,
  type TransactionState,
  WAIT_REASONS,
  type WorkflowLease,
} from '../transaction/index.ts';
import { codeOf, enumValueOf, nilToUndefined, packVersioned, unpackVersioned } from './format.ts';
import { packOptions, packSteps, unpackOptions, unpackSteps } from './input-codec.ts';
import {
  hasResponseFields,
  packEvidence,
  packResponse,
  withPackedEvidence,
  withResponse,
} from './response-codec.ts';
import { packTrace, withTrace } from './trace-codec.ts';
import {
  decodedDueMs,
  indexedDueMs,
  inferredWaitReason,
  isInferredNeverDue,
  packParked,
  unpackParked,
} from './wait-codec.ts';

/** For transactions stored in two records. For large ones, see parts-codec.ts. */
const DEFINITION_VERSION = 1;
const STATE_VERSION = 1;
/** The number of fields before those of the trace context. */
export const DEFINITION_FIELDS = 16;
/** Fields of one row in the flat list of rows. */
const ROW_FIELDS = 4;
/** Fields of the progress of a row that was registered, and to which nothing else has happened. */
const REGISTERED_ROW_FIELDS = 2;
/**
 * Written in place of absent details if a later field follows, because a node of 1.0.0-rc.6
 * cannot read nil there. The space distinguishes it from details that are present but empty.
 */
const NO_DETAILS = '{ }';
/** Marks a row that is never due. */
const NEVER_DUE = 0;

export function encodeDefinition(definition: TransactionDefinition): Uint8Array {
  const steps = packSteps(definition.steps);
  const urls = [...steps, definition.queryPrepared];
  const rows = packRows(definition, urls, 0, definition.branches.length);
  return packVersioned(DEFINITION_VERSION, definitionFields(definition, steps, rows));
}

export function definitionFields(
  definition: Omit<TransactionDefinition, 'branches'>,
  steps: readonly string[],
  rows: readonly unknown[],
): readonly unknown[] {
  const orders: unknown[] = [];
  for (const [step, before] of definition.orders) orders.push(step, before);
  const fields = [
    definition.gid,
    codeOf(TRANSACTION_TYPES, definition.type),
    codeOf(PROTOCOLS, definition.protocol),
    steps,
    definition.payloads,
    definition.queryPrepared,
    definition.customData,
    packOptions(definition.options),
    rows,
    definition.concurrent,
    orders,
    definition.timeoutMs,
    definition.requestTimeoutMs,
    definition.baseIntervalMs,
    definition.retentionMs,
    definition.preparedExpiryMs,
  ];
  return definition.trace === undefined ? fields : [...fields, ...packTrace(definition.trace)];
}

/** Rows `from` to `to`. A URL that is contained in `urls` is written as its position there. */
export function packRows(
  definition: TransactionDefinition,
  urls: readonly string[],
  from: number,
  to: number,
): readonly unknown[] {
  const rows: unknown[] = [];
  for (let position = from; position < to; position += 1) {
    const branch = definition.branches[position];
    if (branch === undefined) break;
    const { branchId, op, url, payload } = branch;
    const known = knownUrlAt(definition, position);
    rows.push(branchId, codeOf(BRANCH_OPS, op), urls[known] === url ? known : url, payload);
  }
  return rows;
}

/**
 * Where the URL of a row is probably stored already, so that it is not written twice: a position in
 * the flat list of the URLs of all steps. The position after the list stands for `queryPrepared`.
 */
function knownUrlAt({ type, branches, steps }: TransactionDefinition, position: number): number {
  const branch = branches[position];
  if (isCallbackRow(branch)) return 2 * steps.length;
  // A saga has two rows per step, compensation first. A message has only actions.
  return type === 'msg' ? 2 * (branch?.payload ?? 0) : position ^ 1;
}

type DefinitionFields = readonly [
  string,
  number,
  number,
  readonly string[],
  readonly Uint8Array[],
  string,
  string,
  readonly unknown[],
  readonly unknown[],
  boolean,
  readonly unknown[],
  number | null,
  number,
  number,
  number,
  number,
];

export function decodeDefinition(
  bytes: Uint8Array,
  version = DEFINITION_VERSION,
): TransactionDefinition {
  const fields = unpackVersioned('definition', version, bytes) as DefinitionFields;
  const [gid, typeCode, protocol, urls, payloads, queryPrepared, customData, options] = fields;
  const [, , , , , , , , rows, concurrent, orders, timeoutMs, requestTimeoutMs] = fields;
  const [, , , , , , , , , , , , , baseIntervalMs, retentionMs, preparedExpiryMs] = fields;
  const type = enumValueOf(TRANSACTION_TYPES, typeCode);
  const branches = unpackRows(rows, [...urls, queryPrepared]);
  const definition: TransactionDefinition = {
    gid,
    type,
    kind: kindOf(type, branches),
    protocol: enumValueOf(PROTOCOLS, protocol),
    steps: unpackSteps(urls),
    payloads,
    queryPrepared,
    customData,
    options: unpackOptions(options),
    branches,
    concurrent,
    orders: unpackOrders(orders),
    timeoutMs: nilToUndefined(timeoutMs),
    requestTimeoutMs,
    baseIntervalMs,
    retentionMs,
    preparedExpiryMs,
  };
  return withTrace(definition, fields, DEFINITION_FIELDS);
}

export function unpackRows(flat: readonly unknown[], urls: readonly string[]): BranchDefinition[] {
  const rows: BranchDefinition[] = [];
  for (let at = 0; at + ROW_FIELDS <= flat.length; at += ROW_FIELDS) {
    const url = flat[at + 2] as string | number;
    rows.push({
      branchId: flat[at] as string,
      op: enumValueOf(BRANCH_OPS, flat[at + 1]),
      url: typeof url === 'number' ? (urls[url] ?? '') : url,
      payload: nilToUndefined(flat[at + 3] as number | null),
    });
  }
  return rows;
}

function unpackOrders(flat: readonly unknown[]): ReadonlyMap<number, readonly number[]> {
  const orders = new Map<number, readonly number[]>();
  for (let at = 0; at + 1 < flat.length; at += 2) {
    orders.set(flat[at] as number, flat[at + 1] as readonly number[]);
  }
  return orders;
}

export function encodeState(state: TransactionState): Uint8Array {
  const { branches, createTimeMs } = state;
  const rows = branches.map((progress) => packProgress(progress, createTimeMs));
  return packVersioned(STATE_VERSION, stateFields(state, rows));
}

export function stateFields(state: TransactionState, rows: readonly unknown[]): readonly unknown[] {
  const { createTimeMs } = state;
  const since = (timeMs: number | undefined): number | undefined =>
    timeMs === undefined ? undefined : timeMs - createTimeMs;
  const fields: unknown[] = [
    codeOf(TRANSACTION_STATUSES, state.status),
    createTimeMs,
    since(state.updateTimeMs),
    since(state.finishTimeMs),
    since(state.rollbackTimeMs),
    state.rollbackReason,
    state.acceptedTerm,
    state.retryCount,
    since(indexedDueMs(state)),
    state.intervalMs,
    state.forced === undefined ? null : [state.forced.by, state.forced.reason],
    rows,
  ];
  // Few states have these, and the others leave them out.
  const { result, parked, repairs, lease, lineage, waitsFor } = state;
  const hasTail = (lease ?? lineage ?? waitsFor) !== undefined;
  const hasMore = parked !== undefined || repairs !== undefined || hasTail;
  if (result !== '' || hasMore) fields.push(result);
  if (hasMore) fields.push(parked && packParked(parked, createTimeMs));
  if (repairs !== undefined || hasTail) fields.push(repairs?.map(packRepair));
  if (hasTail) fields.push(lease && packLease(lease));
  if ((lineage ?? waitsFor) !== undefined) fields.push(lineage ? sortedJson(lineage) : NO_DETAILS);
  if (waitsFor !== undefined) fields.push(codeOf(WAIT_REASONS, waitsFor));
  return fields;
}

type LeaseFields = readonly [string, number, number, number?];

function packLease({ run, untilMs, term, seq }: WorkflowLease): LeaseFields {
  return seq === undefined ? [run, untilMs, term] : [run, untilMs, term, seq];
}

function unpackLease([run, untilMs, term, seq]: LeaseFields): WorkflowLease {
  return seq === undefined ? { run, untilMs, term } : { run, untilMs, term, seq };
}

function packRepair(repair: Repair): readonly unknown[] {
  const { seq, action, atMs, by, reason, jobId, row, payloadBefore, outcome } = repair;
  const fields = [seq, codeOf(REPAIR_ACTIONS, action), atMs, by, reason, jobId, row, payloadBefore];
  return outcome === undefined ? fields : [...fields, outcome];
}

function unpackRepair(fields: RepairFields): Repair {
  const [seq, action, atMs, by, reason, jobId, row, payload, outcome] = fields;
  return {
    seq,
    action: enumValueOf(REPAIR_ACTIONS, action),
    atMs,
    by,
    reason,
    jobId: nilToUndefined(jobId),
    row: nilToUndefined(row),
    payloadBefore: nilToUndefined(payload),
    ...(outcome && { outcome }),
  };
}

type RepairFields = readonly [
  number,
  number,
  number,
  string,
  string,
  string | null,
  number | null,
  number | null,
  Repair['outcome']?,
];

export type StateFields = readonly [
  number,
  number,
  number,
  number | null,
  number | null,
  string,
  number,
  number,
  number | null,
  number,
  readonly [string, string] | null,
  readonly (number | readonly unknown[])[],
  string?,
  (readonly unknown[] | null)?,
  (readonly RepairFields[] | null)?,
  (LeaseFields | null)?,
  string?,
  number?,
];

/** The state record stores neither the gid nor the type, so they come from the definition. */
export function decodeState(
  definition: Pick<TransactionDefinition, 'gid' | 'type'>,
  bytes: Uint8Array,
): TransactionState {
  const fields = unpackVersioned('state', STATE_VERSION, bytes) as StateFields;
  const branches = fields[11].map((row) => unpackProgress(row, fields[1]));
  return stateOf(definition, fields, branches);
}

export function stateOf(
  definition: Pick<TransactionDefinition, 'gid' | 'type'>,
  fields: StateFields,
  branches: readonly BranchProgress[],
): TransactionState {
  const [status, createTimeMs, update, finish, rollback, rollbackReason, acceptedTerm] = fields;
  const [, , , , , , , retryCount, due, intervalMs, forced, , result, parked = null, repairs] =
    fields;
  const lease = nilToUndefined(fields[15] ?? null);
  const [details = NO_DETAILS, waitsFor] = [fields[16], fields[17]];
  const at = (sinceMs: number | null): number | undefined =>
    sinceMs === null ? undefined : createTimeMs + sinceMs;
  const state = {
    gid: definition.gid,
    type: definition.type,
    status: enumValueOf(TRANSACTION_STATUSES, status),
    createTimeMs,
    updateTimeMs: createTimeMs + update,
    finishTimeMs: at(finish),
    rollbackTimeMs: at(rollback),
    rollbackReason,
    result: result ?? '',
    acceptedTerm,
    retryCount,
    dueMs: decodedDueMs(at(due)),
    waitsFor: waitsFor === undefined ? undefined : enumValueOf(WAIT_REASONS, waitsFor),
    intervalMs,
    forced: forced === null ? undefined : { by: forced[0], reason: forced[1] },
    parked: parked === null ? undefined : unpackParked(parked, createTimeMs),
    repairs: repairs?.map(unpackRepair),
    lease: lease && unpackLease(lease),
    lineage: details === NO_DETAILS ? undefined : (JSON.parse(details) as StateDetails),
    branches,
  };
  state.waitsFor ??= inferredWaitReason(at(due), state);
  return state;
}

/** Decodes a transaction from its two records. @throws {FormatError} */
export function decodeTransaction(
  definitionBytes: Uint8Array,
  stateBytes: Uint8Array,
): Transaction {
  const definition = decodeDefinition(definitionBytes);
  return { definition, state: decodeState(definition, stateBytes) };
}

/**
 * Packs an untouched row as just its retry interval, plus its registration time if that came after
 * the transaction's creation.
 */
export function packProgress(progress: BranchProgress, baseMs: number): unknown {
  if (isUntouched(progress)) {
    const { createTimeMs, intervalMs } = progress;
    return createTimeMs === baseMs ? intervalMs : [intervalMs, createTimeMs - baseMs];
  }
  const { finishTimeMs, key } = progress;
  const isNeverDue = progress.retryAtMs === NEVER_MS;
  // The mark counts only beside a retry time, whose value is then ignored.
  const retryAtMs = isNeverDue ? baseMs : progress.retryAtMs;
  const fields = [
    codeOf(BRANCH_STATUSES, progress.status),
    progress.createTimeMs - baseMs,
    progress.updateTimeMs - baseMs,
    finishTimeMs === undefined ? null : finishTimeMs - baseMs,
    progress.isUndoRequired,
    retryAtMs === undefined ? null : retryAtMs - baseMs,
    progress.intervalMs,
    progress.attemptCount,
    progress.ongoingCount,
    progress.unknownCount,
    progress.firstAttempts.map((attempt) => packAttempt(attempt, baseMs)),
    progress.lastAttempts.map((attempt) => packAttempt(attempt, baseMs)),
  ];
  const keyText = key === undefined ? null : packKey(key);
  const { isCommitted = null, details } = progress;
  const mark = isNeverDue ? NEVER_DUE : null;
  if (details !== undefined) return [...fields, mark, keyText, isCommitted, sortedJson(details)];
  if (isCommitted === true) return [...fields, mark, keyText, true];
  return keyText === null && mark === null ? fields : [...fields, mark, keyText];
}

function isUntouched(progress: BranchProgress): boolean {
  return (
    progress.status === 'prepared' &&
    progress.key === undefined &&
    progress.details === undefined &&
    !progress.isUndoRequired &&
    progress.attemptCount === 0 &&
    progress.retryAtMs === undefined &&
    progress.finishTimeMs === undefined &&
    progress.updateTimeMs === progress.createTimeMs &&
    progress.ongoingCount + progress.unknownCount === 0 &&
    progress.firstAttempts.length + progress.lastAttempts.length === 0
  );
}

type ProgressFields = readonly [
  number,
  number,
  number,
  number | null,
  boolean,
  number | null,
  number,
  number,
  number,
  number,
  readonly (readonly unknown[])[],
  readonly (readonly unknown[])[],
  // Up to cluster version 2, `true` meant that an alert was delivered.
  (typeof NEVER_DUE | true | null)?,
  (PackedKey | null)?,
  (true | null)?,
  string?,
];

/**
 * From cluster version 20, a key whose call has `follow` stores that call as a separate text,
 * because many keys have the same call (transaction/shared-json.ts).
 */
type PackedKey = string | readonly [call: string, rest: string];

function packKey(key: IdempotencyKey): PackedKey {
  if (key.call.follow === undefined) return sortedJson(key);
  const { call, ...rest } = key;
  return [sharedText(call), sortedJson(rest)];
}

function unpackKey(packed: PackedKey): IdempotencyKey {
  if (typeof packed === 'string') return JSON.parse(packed) as IdempotencyKey;
  return {
    call: parseShared(packed[0]),
    ...(JSON.parse(packed[1]) as Omit<IdempotencyKey, 'call'>),
  };
}

export function unpackProgress(row: number | readonly unknown[], baseMs: number): BranchProgress {
  const fields = progressFields(row);
  const [status, create, update, finish, isUndoRequired, retryAt, intervalMs] = fields;
  const [, , , , , , , attemptCount, ongoingCount, unknownCount, first, last] = fields;
  const firstAttempts = first.map((attempt) => unpackAttempt(attempt, baseMs));
  const lastAttempts = last.map((attempt) => unpackAttempt(attempt, baseMs));
  const retryAtMs = retryAt === null ? undefined : baseMs + retryAt;
  const isNeverDue =
    retryAtMs !== undefined &&
    (fields[12] === NEVER_DUE ||
      isInferredNeverDue(retryAtMs, lastAttempts.at(-1) ?? firstAttempts.at(-1)));
  const progress: BranchProgress = {
    status: enumValueOf(BRANCH_STATUSES, status),
    createTimeMs: baseMs + create,
    updateTimeMs: baseMs + update,
    finishTimeMs: finish === null ? undefined : baseMs + finish,
    isUndoRequired,
    retryAtMs: isNeverDue ? NEVER_MS : retryAtMs,
    intervalMs,
    attemptCount,
    ongoingCount,
    unknownCount,
    firstAttempts,
    lastAttempts,
  };
  const key = fields[13] ?? null;
  const withKey = key === null ? progress : { ...progress, key: unpackKey(key) };
  const committed: BranchProgress =
    fields[14] === true ? { ...withKey, isCommitted: true } : withKey;
  const details = fields[15];
  return details === undefined
    ? committed
    : { ...committed, details: JSON.parse(details) as RowDetails };
}

function progressFields(row: number | readonly unknown[]): ProgressFields {
  if (typeof row !== 'number' && row.length > REGISTERED_ROW_FIELDS) return row as ProgressFields;
  const [intervalMs, create] = typeof row === 'number' ? [row, 0] : (row as [number, number]);
  return [0, create, create, null, false, null, intervalMs, 0, 0, 0, [], []];
}

function packAttempt(attempt: Attempt, baseMs: number): readonly unknown[] {
  const { retryAtMs } = attempt;
  const fields = [
    attempt.attempt,
    attempt.term,
    attempt.atMs - baseMs,
    attempt.durationMs,
    codeOf(OUTCOMES, attempt.outcome),
    attempt.detail,
    retryAtMs === undefined ? null : retryAtMs - baseMs,
  ];
  const evidence = packEvidence(attempt);
  if (evidence !== undefined) return [...fields, ...packResponse(attempt), evidence];
  return hasResponseFields(attempt) ? [...fields, ...packResponse(attempt)] : fields;
}

/** The number of fields before those of the response. */
const ATTEMPT_FIELDS = 7;
const EVIDENCE_FIELD = 9;

type AttemptFields = readonly [number, number, number, number, number, string, number | null];

function unpackAttempt(fields: readonly unknown[], baseMs: number): Attempt {
  const [attempt, term, at, durationMs, outcome, detail, retryAt] = fields as AttemptFields;
  const bare = {
    attempt,
    term,
    atMs: baseMs + at,
    durationMs,
    outcome: enumValueOf(OUTCOMES, outcome),
    detail,
    retryAtMs: retryAt === null ? undefined : baseMs + retryAt,
  };
  return withPackedEvidence(withResponse(bare, fields, ATTEMPT_FIELDS), fields[EVIDENCE_FIELD]);
}

/**
 * Sorts the keys, so that a cached object and a decoded one give the same bytes. Their key order
 * can differ: only the cached one keeps the position of a field that is undefined. Replicas agree
 * in any case, because they store the leader's bytes.
 */
function sortedJson(value: object): string {
  if (Object.keys(value).length < 2) return JSON.stringify(value);
  const fields = Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify(Object.fromEntries(fields));
}
