// The transaction record that `query` returns. Pure.
//
// Source: docs/internals/protocol.md §1.5.

import { isJsonObject, type JsonObject } from '../core/realms.ts';

export type TransactionType = 'saga' | 'tcc' | 'msg' | 'xa' | 'workflow';

/** `succeed` and `failed` are final; `failed` means rolled back, or stopped by an operator. */
export type TransactionStatus = 'prepared' | 'submitted' | 'aborting' | 'succeed' | 'failed';

/** A step of a failed transaction that has taken effect, or may have, and was not undone. */
export interface Effect {
  /** The transaction's, or that of a child workflow. */
  readonly gid: string;
  /** Its name in a workflow, or else its branch id. `*` stands for all steps of that gid. */
  readonly step: string;
  readonly state: 'done' | 'in_doubt';
}

export interface TransactionRecord {
  readonly gid: string;
  readonly transactionType: TransactionType;
  readonly status: TransactionStatus;
  /** Empty if none was given, or if there was no rollback. */
  readonly rollbackReason: string;
  /** What must happen next. dtm returns neither this nor the optional fields below. */
  readonly waitingFor?: string;
  /** The error of the branch that blocks the transaction, or that caused its rollback. */
  readonly lastError?: string;
  readonly name?: string;
  readonly labels?: Readonly<Record<string, string>>;
  /**
   * The branches that may have taken effect and were not compensated: after an operator's forced
   * stop all of them, and after a rollback those with an idempotency key.
   */
  readonly notUndone: readonly string[];
  /** Once it rolls back: `none` if nothing of it remains, and else `unknown`, with `effects`. */
  readonly outcome?: 'none' | 'unknown';
  readonly effects?: readonly Effect[];
  /** In the order of their creation. */
  readonly branches: readonly BranchRecord[];
}

export interface BranchRecord {
  readonly branchId: string;
  readonly op: string;
  readonly url: string;
  /** Undefined if it is empty, or too large for the response. */
  readonly payload?: Uint8Array;
  readonly status: 'prepared' | 'succeed' | 'failed';
  /** `flow.commit()` has made this step of a typed workflow final, so it is never compensated. */
  readonly committed?: true;
  /** How often the branch was called. */
  readonly attemptCount?: number;
  /** Why the branch's last call did not succeed. */
  readonly lastError?: string;
  readonly nextAttemptTime?: Date;
  /** The name of its step. */
  readonly name?: string;
  /**
   * The HTTP status with which the branch failed. `responseBody` has the first KiB of that
   * response.
   */
  readonly responseStatus?: number;
  readonly responseBody?: string;
}

const TYPES: readonly TransactionType[] = ['saga', 'tcc', 'msg', 'xa', 'workflow'];
const STATUSES: readonly TransactionStatus[] = [
  'prepared',
  'submitted',
  'aborting',
  'succeed',
  'failed',
];
const BRANCH_STATUSES = ['prepared', 'succeed', 'failed'] as const;

function oneOf<Choice extends string>(
  choices: readonly Choice[],
  value: unknown,
): Choice | undefined {
  return choices.find((choice) => choice === value);
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : '';
}

function branchOf(json: unknown): BranchRecord[] {
  if (!isJsonObject(json)) return [];
  const status = oneOf(BRANCH_STATUSES, json['status']);
  if (status === undefined) return [];
  const { attempt_count: attemptCount, next_attempt_time: nextAttemptTime, bin_data: data } = json;
  const responseStatus = json['response_status'];
  return [
    {
      branchId: textOf(json['branch_id']),
      op: textOf(json['op']),
      url: textOf(json['url']),
      status,
      ...(json['committed'] === true ? { committed: true as const } : {}),
      ...(typeof data === 'string' ? { payload: Buffer.from(data, 'base64') } : {}),
      ...(typeof attemptCount === 'number' ? { attemptCount } : {}),
      ...textField('lastError', json['last_error']),
      ...textField('name', json['name']),
      ...(typeof responseStatus === 'number' ? { responseStatus } : {}),
      ...textField('responseBody', json['response_body']),
      ...(typeof nextAttemptTime === 'string'
        ? { nextAttemptTime: new Date(nextAttemptTime) }
        : {}),
    },
  ];
}

function textField<Key extends string>(key: Key, value: unknown): { readonly [K in Key]?: string } {
  return typeof value === 'string' ? ({ [key]: value } as { readonly [K in Key]: string }) : {};
}

/** Returns a placeholder if a truncated response omitted the list, so that it is not empty. */
function notUndoneOf({ not_undone: branchIds, omitted }: JsonObject): readonly string[] {
  if (Array.isArray(branchIds)) return branchIds.map(textOf);
  const isOmitted = Array.isArray(omitted) && omitted.includes('not_undone');
  return isOmitted ? ['more branches than the response has room for'] : [];
}

/** Undefined if the value is not a transaction. */
export function parseTransactionRecord(
  gid: string,
  transaction: JsonObject,
  branches: unknown,
): TransactionRecord | undefined {
  const transactionType = oneOf(TYPES, transaction['trans_type']);
  const status = oneOf(STATUSES, transaction['status']);
  if (transactionType === undefined || status === undefined) return undefined;
  const { labels, effects } = transaction;
  const outcome = oneOf(['none', 'unknown'], transaction['outcome']);
  return {
    gid,
    transactionType,
    status,
    rollbackReason: textOf(transaction['rollback_reason']),
    ...textField('waitingFor', transaction['waiting_for']),
    ...textField('lastError', transaction['last_error']),
    ...textField('name', transaction['name']),
    ...(isJsonObject(labels) ? { labels: labels as Readonly<Record<string, string>> } : {}),
    notUndone: notUndoneOf(transaction),
    ...(outcome && { outcome }),
    ...(Array.isArray(effects) && { effects: effects as readonly Effect[] }),
    branches: Array.isArray(branches) ? branches.flatMap(branchOf) : [],
  };
}

/** dtm states no outcome, so there it follows from the branches. */
export function outcomeOfRollback(record: TransactionRecord): 'none' | 'unknown' {
  return record.outcome ?? (leavesEffects(record) ? 'unknown' : 'none');
}

export function leavesEffects(record: TransactionRecord): boolean {
  const { transactionType, status, branches, notUndone } = record;
  if (notUndone.length > 0) return true;
  if (transactionType === 'workflow') return hasStepWithoutRollback(branches);
  // dtm's forced stop ends a transaction without its compensations.
  const isMissed = (undo: BranchRecord | undefined): boolean =>
    undo === undefined || undo.url === '' || (status === 'failed' && undo.status !== 'succeed');
  if (transactionType === 'tcc' || transactionType === 'xa')
    return branches.some((one) => (one.op === 'cancel' || one.op === 'rollback') && isMissed(one));
  const compensations = new Map(
    branches.filter(({ op }) => op === 'compensate').map((one) => [one.branchId, one]),
  );
  const actions = branches.filter(({ op, url }) => op === 'action' && url !== '');
  return actions.some((action) => {
    const undo = compensations.get(action.branchId);
    if (action.status !== 'prepared') return action.status === 'succeed' && isMissed(undo);
    // A finished rollback has skipped the compensations of the steps that never began.
    return undo?.url === '' && (status !== 'failed' || undo.status === 'succeed');
  });
}

/** For the rows of a dtm workflow, where `business` records that a step has begun. */
export function hasStepWithoutRollback(
  rows: readonly { readonly branchId: string; readonly op: string; readonly status: string }[],
): boolean {
  const settled = rows.filter(({ op, status }) => op === 'rollback' || status === 'failed');
  const ids = new Set(settled.map(({ branchId }) => branchId));
  return rows.some(
    ({ branchId, op }) =>
      (op === 'action' || op === 'business') && !ids.has(branchId.replace(/-doubted$/, '')),
  );
}

const STATUS_TEXTS: ReadonlyMap<string, string> = new Map([
  ['prepared', 'is prepared'],
  ['submitted', 'is running'],
  ['aborting', 'is being rolled back'],
  ['succeed', 'has succeeded'],
  ['failed', 'was rolled back'],
] satisfies [TransactionStatus, string][]);

/** Describes a transaction in errors, such as "a saga that has succeeded". */
export function describeTransaction(record: {
  readonly transactionType: string;
  readonly status: string;
}): string {
  const { transactionType, status } = record;
  const article = transactionType === 'xa' ? 'an' : 'a';
  return `${article} ${transactionType} that ${STATUS_TEXTS.get(status) ?? status}`;
}
