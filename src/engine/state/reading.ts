// Assembles a transaction for readers from its two records, the definition and the state. For a
// large transaction these are only headers ("heads"), and its branch rows (docs/reference/glossary.md), their
// progress and its payloads are in separate chunks ("parts", parts-codec.ts). Finished transactions
// are in the history: immutable files with one record for each (history.ts).

import {
  hashPayload,
  type Payload,
  samePayload,
  type Transaction,
  type TransactionDefinition,
  type TransactionStatus,
  withRows,
} from '../transaction/index.ts';
import { IncompleteTransactionError } from './format.ts';
import { decodeHistoryRecord, getUnexpired, historyKey } from './history.ts';
import { packSteps } from './input-codec.ts';
import { definitionKey, payloadKey, progressKey, rowsKey, stateKey } from './keyspace.ts';
import {
  decodeDefinitionHead,
  decodePayloadPart,
  decodeProgressPart,
  decodeRowsPart,
  decodeStateHead,
  INLINE_BYTES_MAX,
  isInParts,
  isLarge,
  type ProgressPart,
  partCount,
  type RowsPart,
} from './parts-codec.ts';
import { decodeState, decodeTransaction } from './record-codec.ts';
import type { Key, MutableState } from './types.ts';

export type WithPayloads = 'withPayloads' | 'withoutPayloads';

export interface Decoded<T> {
  readonly bytes: Uint8Array;
  readonly value: T;
}

/** The parts of a large transaction as they were decoded earlier. Each may be outdated. */
export interface DecodedParts {
  readonly definition: Decoded<TransactionDefinition>;
  readonly rows: readonly Decoded<RowsPart>[];
  readonly progress: readonly Decoded<ProgressPart>[];
}

/** A generator that yields keys, gets their values, and returns the transaction in the end. */
type ReadGenerator<T> = Generator<readonly Key[], T, readonly (Uint8Array | undefined)[]>;

/**
 * Returns undefined if there is no such transaction. `withoutPayloads` omits the payloads that are
 * stored out of line, because lists do not show them. The store performs the reads
 * (state-reader.ts). A part is taken from `known` only if the store returns the byte array (the
 * same object) that it was decoded from, so `known` never changes the result.
 */
export function* readingOf(
  gid: string,
  payloads: WithPayloads,
  known?: DecodedParts,
): ReadGenerator<Transaction | undefined> {
  let revisionBefore: number | undefined;
  let partialReadCount = 0;
  let mismatchBefore: string | undefined;
  for (;;) {
    const [definition, state] = yield [definitionKey(gid), stateKey(gid)];
    // Read the history last: a transaction moves only into it, so this order cannot miss one.
    if (definition === undefined && state === undefined)
      return yield* readingOfHistory(gid, payloads);
    if (definition === undefined || state === undefined) {
      // The transaction may have been created or deleted between the two reads.
      partialReadCount += 1;
      if (partialReadCount === 3)
        throw new IncompleteTransactionError(gid, 'one of its two records');
      continue;
    }
    const hasParts = isInParts(state);
    const small =
      hasParts || isInParts(definition) ? undefined : decodeTransaction(definition, state);
    const recordsMatch = hasParts
      ? isInParts(definition)
      : small !== undefined && belongTogether(small);
    if (!recordsMatch) {
      // A log entry applied between the two reads has added a row, or split the transaction into
      // parts.
      const pair = hashPayload(definition) + hashPayload(state);
      if (pair === mismatchBefore)
        throw new IncompleteTransactionError(gid, 'a record that fits the other');
      mismatchBefore = pair;
      continue;
    }
    if (small !== undefined) return small;
    const joined = yield* joinParts(gid, definition, state, known);
    const isEnough = joined === undefined || payloads === 'withoutPayloads';
    const read = isEnough ? joined : yield* joinPayloads(joined);
    if (yield* hasNewHead(gid, definition, state, joined)) {
      revisionBefore = undefined;
      continue;
    }
    if (read !== undefined && belongTogether(read)) return read;
    // If an entry was applied between the reads, we read again. Otherwise a part is missing.
    const { revision } = decodeStateHead(state).extent;
    if (revision === revisionBefore) throw new IncompleteTransactionError(gid, 'one of its parts');
    revisionBefore = revision;
  }
}

function belongTogether({ definition, state }: Transaction): boolean {
  return (
    definition.branches.length === state.branches.length &&
    definition.options.extensions?.continuation?.generation === state.lineage?.generation
  );
}

/**
 * Whether continue-as-new has replaced the parts since the definition's head was read, or new progress
 * has come with a later state, such as the final one.
 */
function* hasNewHead(
  gid: string,
  definition: Uint8Array,
  state: Uint8Array,
  joined: Transaction | undefined,
): ReadGenerator<boolean> {
  // Both happen only to workflows. If the parts are missing, a lease shows that it is one.
  if (joined?.definition.type !== 'workflow' && decodeStateOnly(state).lease === undefined)
    return false;
  const [now] = yield [definitionKey(gid)];
  return now !== undefined && !samePayload(now, definition);
}

function* readingOfHistory(
  gid: string,
  payloads: WithPayloads,
): ReadGenerator<Transaction | undefined> {
  const [bytes] = yield [historyKey(gid)];
  if (bytes === undefined) return undefined;
  const record = decodeHistoryRecord(bytes);
  const whole = decodeTransaction(record.definition, record.state);
  if (payloads === 'withPayloads' || !isLarge(whole.definition)) return whole;
  const { definition, state } = whole;
  return { definition: { ...definition, payloads: definition.payloads.map(detached) }, state };
}

/**
 * Returns the payload as a read from parts would: a reference if it is large, otherwise a copy. A
 * view would keep the whole history record in memory.
 */
function detached(payload: Payload, part: number): Payload {
  if (!(payload instanceof Uint8Array)) return payload;
  const { length } = payload;
  return length > INLINE_BYTES_MAX
    ? { length, hash: hashPayload(payload), part }
    : new Uint8Array(payload);
}

/** Synchronous, so no entry is applied meanwhile. @throws {IncompleteTransactionError} */
export function readTransactionSync(
  state: Pick<MutableState, 'get'>,
  gid: string,
  payloads: WithPayloads,
): Transaction | undefined {
  const reading = readingOf(gid, payloads);
  let step = reading.next();
  while (step.done !== true) step = reading.next(step.value.map((key) => getUnexpired(state, key)));
  return step.value;
}

/** Returns undefined if the parts were written at different times and do not belong together. */
function* joinParts(
  gid: string,
  definitionBytes: Uint8Array,
  stateBytes: Uint8Array,
  known: DecodedParts | undefined,
): ReadGenerator<Transaction | undefined> {
  const head = decodeStateHead(stateBytes);
  const definitionHead = decodeDefinitionHead(definitionBytes);
  const steps = packSteps(definitionHead.steps);
  const parts = yield partKeys(gid, stateBytes);
  // Rows refer to the steps in the definition's head.
  const knownRows = known?.definition.bytes === definitionBytes ? known.rows : [];
  const rows = [];
  const progress = [];
  for (let at = 0; at + 1 < parts.length; at += 2) {
    const [rowsBytes, progressBytes] = [parts[at], parts[at + 1]];
    if (rowsBytes === undefined || progressBytes === undefined) return undefined;
    rows.push(decodedFrom(knownRows[at / 2], rowsBytes) ?? decodeRowsPart(rowsBytes, steps));
    const read =
      decodedFrom(known?.progress[at / 2], progressBytes) ??
      decodeProgressPart(progressBytes, head.createTimeMs);
    if (read.revision > head.extent.revision) return undefined;
    progress.push(...read.branches);
  }
  // Drop the rows added since the heads were read. Only continue-as-new ever removes rows.
  const branches = rows.flatMap((part) => part.branches).slice(0, head.extent.rows);
  const payloads = rows.flatMap((part) => part.payloads).slice(0, head.extent.payloads);
  const definition = withRows(definitionHead, branches, payloads);
  return { definition, state: head.stateWith(definition, progress) };
}

function decodedFrom<T>(known: Decoded<T> | undefined, bytes: Uint8Array): T | undefined {
  return known?.bytes === bytes ? known.value : undefined;
}

/** Undefined: the transaction was deleted meanwhile. */
function* joinPayloads({ definition, state }: Transaction): ReadGenerator<Transaction | undefined> {
  const { gid } = definition;
  const keys = definition.payloads.flatMap((payload) =>
    payload instanceof Uint8Array ? [] : [payloadKey(gid, payload.part)],
  );
  const read = (yield keys).values();
  const payloads: Uint8Array[] = [];
  for (const payload of definition.payloads) {
    const bytes = payload instanceof Uint8Array ? payload : read.next().value;
    if (bytes === undefined) return undefined;
    payloads.push(payload instanceof Uint8Array ? payload : decodePayloadPart(bytes));
  }
  return { definition: { ...definition, payloads }, state };
}

export function statusOfState(bytes: Uint8Array): TransactionStatus {
  return decodeStateOnly(bytes).status;
}

export function endedMsOfState(bytes: Uint8Array): number {
  return endedMs(decodeStateOnly(bytes));
}

/**
 * Decodes a state without its definition. The gid and the type are not in it, and do not matter
 * here.
 */
function decodeStateOnly(bytes: Uint8Array): Transaction['state'] {
  const placeholder = { gid: '', type: 'saga' } as const;
  return isInParts(bytes)
    ? decodeStateHead(bytes).stateWith(placeholder, [])
    : decodeState(placeholder, bytes);
}

/** When a finished transaction has ended. */
export function endedMs(state: Transaction['state']): number {
  return state.finishTimeMs ?? state.rollbackTimeMs ?? state.updateTimeMs;
}

/**
 * The keys of the parts with branch rows and their progress. A command reads them with the heads.
 */
export function partKeys(gid: string, state: Uint8Array): readonly Key[] {
  const keys: Key[] = [];
  const count = partCount(decodeStateHead(state).extent);
  for (let part = 0; part < count; part += 1) keys.push(rowsKey(gid, part), progressKey(gid, part));
  return keys;
}
