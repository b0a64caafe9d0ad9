// What the cluster remembers of providers' payments beside their transactions, so that a webhook
// finds its step, even before the response and after the transaction's retention.
//
//   0x19 hash              the steps that have named a payment, and what webhooks have said of it
//   0x1a gid               the transaction's entries on the list of problems

import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import type { BranchOp, PaymentEvent } from '../transaction/index.ts';
import {
  Catalog,
  Journal,
  type ReadableState,
  readDocument,
  writeDocument,
} from './collections.ts';
import { gidBytes, gidOfBytes, type KeyRange } from './keyspace.ts';
import type { Key, MutableState } from './types.ts';

export interface PaymentStep {
  readonly gid: string;
  readonly parentGid?: string | undefined;
  readonly branchId: string;
  readonly op: BranchOp;
  /**
   * `abandoned`: its transaction has ended without the result. `undone`: this compensation has found
   * its action's payment refunded by somebody else.
   */
  readonly state: 'pending' | 'success' | 'failure' | 'abandoned' | 'undone';
}

export interface PaymentReport extends Omit<PaymentEvent, 'id'> {
  /** The report counts only for the gids that its sender may use. */
  readonly gidPrefix?: string | undefined;
}

export interface PaymentRecord {
  readonly steps: readonly PaymentStep[];
  readonly reports: readonly PaymentReport[];
}

export interface PaymentProblem extends Pick<PaymentStep, 'branchId' | 'op'> {
  /**
   * After the step's success, the provider has reported a failure (`failed_later`) or a dispute
   * (`reversed`). After its failure, the provider has reported a success (`succeeded_later`).
   */
  readonly kind: 'overdue' | 'rejected' | 'failed_later' | 'reversed' | 'succeeded_later';
  readonly id: string;
  /** The provider's name of the event. */
  readonly type?: string | undefined;
  readonly sinceMs: number;
}

/** A provider that has no lookup, or whose webhooks have been forwarded. */
interface WebhookUse {
  readonly provider: string;
  /** The steps that wait for a webhook, and the first of them. Absent once a webhook has come. */
  readonly awaited?:
    | { readonly gid: string; readonly sinceMs: number; readonly count: number }
    | undefined;
}

export const PAYMENT_RECORDS: KeyRange = { gte: '\x19', lt: '\x1a' };
export const PAYMENT_PROBLEMS: KeyRange = { gte: '\x1a', lt: '\x1b' };
export const WEBHOOK_USES = new Catalog<WebhookUse>('provider-webhooks', 64);

/** Records in the order of their expiry. Each new record removes up to two that have expired. */
interface ExpiryQueue {
  readonly journal: Journal<readonly [key: Key, sinceMs: number]>;
  readonly retentionMs: number;
}

const DAY_MS = 86_400_000;
/** Longer than most disputes take to begin. */
const NAMED: ExpiryQueue = {
  journal: new Journal('payments', 10_000_000),
  retentionMs: 180 * DAY_MS,
};
/**
 * Payments that no step has named: the step has no response yet, or the payment is not Assent's.
 */
const UNNAMED: ExpiryQueue = {
  journal: new Journal('unnamed-payments', 1_000_000),
  retentionMs: 14 * DAY_MS,
};
const EXPIRIES_PER_RECORD = 2;
const KEY_BYTES = 16;
export const PAYMENT_PROBLEMS_PER_GID_MAX = 1_000;
const NO_RECORD: PaymentRecord = { steps: [], reports: [] };

/**
 * Hashes the id, because it can identify a person, and the expiry queue keeps the key even after an
 * erasure.
 */
function recordKey(provider: string, id: string): Key {
  const hash = sha256(utf8ToBytes(`${provider}\x00${id}`));
  return PAYMENT_RECORDS.gte + bytesToHex(hash.subarray(0, KEY_BYTES));
}

function recordAt(state: ReadableState, key: Key): PaymentRecord {
  return (readDocument(state, key) as PaymentRecord | undefined) ?? NO_RECORD;
}

export function paymentRecordOf(state: ReadableState, provider: string, id: string): PaymentRecord {
  return recordAt(state, recordKey(provider, id));
}

export function writePaymentRecord(
  state: MutableState,
  {
    provider,
    id,
    timeMs,
  }: { readonly provider: string; readonly id: string; readonly timeMs: number },
  record: PaymentRecord,
): void {
  const key = recordKey(provider, id);
  const before = recordAt(state, key);
  writeDocument(state, key, record, before === NO_RECORD);
  const queue = queueOf(record);
  if (before !== NO_RECORD && queueOf(before) === queue) return;
  for (let count = 0; count < EXPIRIES_PER_RECORD; count += 1) expireOldest(state, queue, timeMs);
  queue.journal.append(state, () => [key, timeMs]);
}

export function deletePaymentRecord(state: MutableState, provider: string, id: string): void {
  state.delete(recordKey(provider, id));
}

function queueOf({ steps }: PaymentRecord): ExpiryQueue {
  return steps.length === 0 ? UNNAMED : NAMED;
}

function expireOldest(state: MutableState, queue: ExpiryQueue, timeMs: number): void {
  const { journal, retentionMs } = queue;
  const { first, last } = journal.bounds(state);
  const [key, sinceMs = timeMs] = journal.get(state, first) ?? [];
  const isFull = last - first + 1 >= journal.countMax - EXPIRIES_PER_RECORD;
  if (key === undefined || (timeMs < sinceMs + retentionMs && !isFull)) return;
  journal.shift(state);
  const record = recordAt(state, key);
  if (queueOf(record) !== queue) return;
  if (record.steps.some((step) => step.state === 'pending'))
    journal.append(state, () => [key, timeMs]);
  else state.delete(key);
}

const problemsKey = (gid: string): Key => PAYMENT_PROBLEMS.gte + gidBytes(gid);

export function paymentProblemsOf(state: ReadableState, gid: string): readonly PaymentProblem[] {
  return (readDocument(state, problemsKey(gid)) ?? []) as readonly PaymentProblem[];
}

export function writePaymentProblems(
  state: MutableState,
  gid: string,
  problems: readonly PaymentProblem[],
): void {
  if (problems.length === 0) state.delete(problemsKey(gid));
  else writeDocument(state, problemsKey(gid), problems.slice(0, PAYMENT_PROBLEMS_PER_GID_MAX));
}

/** Decodes an entry of `PAYMENT_PROBLEMS`. */
export function paymentProblemsIn([key, bytes]: readonly [
  Key,
  Uint8Array,
]): readonly (PaymentProblem & {
  readonly gid: string;
})[] {
  const gid = gidOfBytes(key.slice(PAYMENT_PROBLEMS.gte.length));
  return paymentProblemsOf({ get: () => bytes }, gid).map((problem) => ({ gid, ...problem }));
}
