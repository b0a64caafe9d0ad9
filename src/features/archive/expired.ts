// Reads the transactions whose retention is over, for the archive.
//
// Small ones are fetched many at a time, because each read takes an event loop iteration. Large
// ones are fetched one by one, and so are their payloads.

import {
  decodeHistoryRecord,
  decodePayloadPart,
  decodeTransaction,
  definitionKey,
  expiryRange,
  gidOfExpiryKey,
  historyExpiryRange,
  isInParts,
  payloadKey,
  type StateReader,
  stateKey,
  timeOfExpiryKey,
} from '../../engine/state/index.ts';
import { readTransaction, StoreError } from '../../engine/store/index.ts';
import { hashPayload, type Transaction } from '../../engine/transaction/index.ts';

const PAGE_LENGTH = 256;
const PAGE_BYTES_MAX = 1024 * 1024;

export interface ExpiredTransaction {
  readonly transaction: Transaction;
  /**
   * The hash of the transaction's state record, which is read before its other records. If the hash
   * is the same later, nothing has changed since.
   */
  readonly stateHash: string;
  /** Reads a payload that is stored out of line. */
  readonly payload: (part: number) => Promise<Uint8Array>;
}

/** Returns the earliest expiry time, or null if no transaction has expired. */
export async function firstExpiryMs(reader: StateReader, nowMs: number): Promise<number | null> {
  const [first] = await reader.range({ ...expiryRange(nowMs), limit: 1 });
  return first === undefined ? null : timeOfExpiryKey(first[0]);
}

/**
 * Yields transactions in order of expiry. One that lacks records, as after a restore of damaged
 * data, goes to `onDamaged`.
 */
export async function* readExpired(
  reader: StateReader,
  nowMs: number,
  onDamaged: (gid: string) => void,
): AsyncGenerator<ExpiredTransaction> {
  let range = expiryRange(nowMs);
  for (;;) {
    const pairs = await reader.range({ ...range, limit: PAGE_LENGTH });
    const page = await Promise.all(pairs.map(([key]) => recordsOf(reader, gidOfExpiryKey(key))));
    for (const { gid, state, definition } of page) {
      const transaction = state && (await loadTransaction(reader, gid, state, definition));
      if (state === undefined || transaction === undefined) {
        onDamaged(gid);
        continue;
      }
      const payload = (part: number) => payloadOf(reader, gid, part);
      yield { transaction, stateHash: hashPayload(state), payload };
    }
    const last = pairs.at(-1);
    if (last === undefined) return;
    range = { gte: `${last[0]}\x00`, lt: range.lt };
  }
}

/**
 * Yields the transactions in the history (docs/reference/glossary.md) that expire by `untilMs`, in order of
 * expiry. Their payloads are inline.
 */
export async function* readExpiredHistory(
  reader: StateReader,
  untilMs: number,
): AsyncGenerator<Omit<ExpiredTransaction, 'stateHash'> & { readonly expiresMs: number }> {
  for (let range = historyExpiryRange(untilMs); ; ) {
    const pairs = await reader.range({ ...range, limit: PAGE_LENGTH, bytesMax: PAGE_BYTES_MAX });
    for (const [, bytes] of pairs) {
      const { definition, state, expiresMs } = decodeHistoryRecord(bytes);
      const transaction = decodeTransaction(definition, state);
      const payload = (part: number) => payloadOf(reader, transaction.state.gid, part);
      yield { transaction, payload, expiresMs };
    }
    const last = pairs.at(-1);
    if (last === undefined) return;
    range = { gte: `${last[0]}\x00`, lt: range.lt };
  }
}

async function recordsOf(reader: StateReader, gid: string) {
  const state = await reader.get(stateKey(gid));
  const isSmall = state !== undefined && !isInParts(state);
  return { gid, state, definition: isSmall ? await reader.get(definitionKey(gid)) : undefined };
}

async function loadTransaction(
  reader: StateReader,
  gid: string,
  state: Uint8Array,
  definition: Uint8Array | undefined,
): Promise<Transaction | undefined> {
  try {
    if (definition !== undefined) return decodeTransaction(definition, state);
    const transaction = await readTransaction(reader, gid, 'withoutPayloads');
    // Check first that every payload is readable: the archive streams each transaction as one line,
    // and cannot undo a partly written one.
    for (const stored of transaction?.definition.payloads ?? []) {
      if (!(stored instanceof Uint8Array)) await payloadOf(reader, gid, stored.part);
    }
    return transaction;
  } catch (error) {
    if (error instanceof StoreError) throw error;
    return undefined;
  }
}

async function payloadOf(reader: StateReader, gid: string, part: number): Promise<Uint8Array> {
  const bytes = await reader.get(payloadKey(gid, part));
  if (bytes === undefined) throw new Error(`transaction ${gid} lacks one of its payloads`);
  return decodePayloadPart(bytes);
}
