// Reads large transactions from their parts, and writes back only the parts that changed.
//
// A part is a record with a chunk of branch rows (docs/reference/glossary.md), their progress, or one large
// payload. The two heads are the definition and the state without their rows
// (state/parts-codec.ts).
//
// Invariants
//   TP1. A command writes the two heads, and those parts whose rows or payloads it has changed. So
//        its cost does not grow with what earlier commands added.
//   TP2. A row counts as changed when it is another object than before. So code that makes a new
//        version of a transaction must reuse the objects of all rows that it does not change.
//   TP3. Decoded parts are cached. One is used only while the state still returns the byte array
//        (the same object) that it was decoded from. So the cache saves time and never changes a
//        result, and all nodes compute the same state.

import {
  type Decoded,
  type DecodedParts,
  decodeDefinitionHead,
  decodePayloadPart,
  decodeProgressPart,
  decodeRowsPart,
  decodeStateHead,
  definitionKey,
  type Extent,
  encodeDefinitionHead,
  encodePayloadPart,
  encodeProgressPart,
  encodeRowsPart,
  encodeStateHead,
  INLINE_BYTES_MAX,
  IncompleteTransactionError,
  type Key,
  type MutableState,
  PART_ROWS,
  type ProgressPart,
  packSteps,
  partCount,
  payloadKey,
  progressKey,
  type RowsPart,
  rowsKey,
  stateKey,
} from '../state/index.ts';
import {
  hashPayload,
  isFinal,
  type Payload,
  type Transaction,
  type TransactionDefinition,
  withRows,
} from '../transaction/index.ts';
import type { CommandBudget } from './command-budget.ts';

/** The encoded size of all transactions in the cache of decoded parts. */
const CACHE_BYTES_MAX = 8 * 1024 * 1024;

/**
 * The base revision of a finished transaction that is written back from the history to the live
 * state, because it has changed. It is high, so that a reader that still has the heads from before
 * the transaction ended rejects the new parts as too new.
 */
const COPY_REVISION = 2 ** 30;

export type IsLarge = (definition: TransactionDefinition) => boolean;

interface CacheEntry extends DecodedParts {
  readonly bytes: number;
}

/** Decoded parts of the transactions used last (TP3). */
export class PartsCache {
  readonly #byGid = new Map<string, CacheEntry>();
  #bytes = 0;

  get(gid: string): CacheEntry | undefined {
    return this.#byGid.get(gid);
  }

  set(gid: string, cached: CacheEntry): void {
    this.delete(gid);
    this.#byGid.set(gid, cached);
    this.#bytes += cached.bytes;
    for (const oldest of this.#byGid.keys()) {
      if (this.#bytes <= CACHE_BYTES_MAX) break;
      this.delete(oldest);
    }
  }

  delete(gid: string): void {
    this.#bytes -= this.#byGid.get(gid)?.bytes ?? 0;
    this.#byGid.delete(gid);
  }
}

/** Loads and saves large transactions, which are stored in chunks (parts). */
export class TransactionParts {
  readonly #state: MutableState;
  readonly #partsCache: PartsCache;
  readonly #budget: CommandBudget;
  /** The part counts and revisions of the transactions loaded or saved by this log entry. */
  readonly #extents = new Map<string, Extent>();

  constructor(state: MutableState, cached: PartsCache, budget: CommandBudget) {
    this.#budget = budget;
    this.#state = state;
    this.#partsCache = cached;
  }

  /** True if a transaction that was loaded is stored in parts. */
  has(gid: string): boolean {
    return this.#extents.size > 0 && this.#extents.has(gid);
  }

  load(gid: string, definitionBytes: Uint8Array, stateBytes: Uint8Array): Transaction {
    const known = this.#partsCache.get(gid);
    const head = decodeStateHead(stateBytes);
    const old = known?.definition.bytes === definitionBytes ? known.definition.value : undefined;
    const definitionHead = old ?? decodeDefinitionHead(definitionBytes);
    const steps = packSteps(definitionHead.steps);
    const rows: Decoded<RowsPart>[] = [];
    const progress: Decoded<ProgressPart>[] = [];
    let size = definitionBytes.length;
    let isSame = old !== undefined && partCount(head.extent) === known?.rows.length;
    for (let part = 0; part < partCount(head.extent); part += 1) {
      const knownRows = old === undefined ? undefined : known?.rows[part];
      const readRows = this.#read(gid, rowsKey(gid, part), knownRows, (bytes) =>
        decodeRowsPart(bytes, steps),
      );
      const readProgress = this.#read(gid, progressKey(gid, part), known?.progress[part], (bytes) =>
        decodeProgressPart(bytes, head.createTimeMs),
      );
      isSame &&= readRows === knownRows;
      size += readRows.bytes.length + readProgress.bytes.length;
      rows.push(readRows);
      progress.push(readProgress);
    }
    // Return the same object if unchanged, because patterns cache what they derive from it.
    const definition =
      (isSame ? old : undefined) ??
      withRows(
        definitionHead,
        joined(rows, ({ branches }) => branches),
        joined(rows, ({ payloads }) => payloads),
      );
    const branches = joined(progress, (part) => part.branches);
    const read = { bytes: definitionBytes, value: definition };
    this.#partsCache.set(gid, { definition: read, rows, progress, bytes: size });
    this.#extents.set(gid, head.extent);
    return { definition, state: head.stateWith(definition, branches) };
  }

  /**
   * Reads a transaction without its rows, which is enough to delete it. No pattern may get the
   * result: without its rows, a typed workflow has the kind of a dtm workflow.
   */
  loadHeads(gid: string, definitionBytes: Uint8Array, stateBytes: Uint8Array): Transaction {
    const head = decodeStateHead(stateBytes);
    const definition = withRows(decodeDefinitionHead(definitionBytes), [], []);
    this.#extents.set(gid, head.extent);
    return { definition, state: head.stateWith(definition, []) };
  }

  /** Loads the payloads that are stored out of line. Returns undefined if one is missing. */
  withPayloads(definition: TransactionDefinition): TransactionDefinition | undefined {
    const payloads: Uint8Array[] = [];
    for (const payload of definition.payloads) {
      if (payload instanceof Uint8Array) {
        payloads.push(payload);
        continue;
      }
      const bytes = this.#state.get(payloadKey(definition.gid, payload.part));
      if (bytes === undefined) return undefined;
      this.#budget.spend(1, bytes.length);
      payloads.push(decodePayloadPart(bytes));
    }
    return { ...definition, payloads };
  }

  /** Writes the difference, and returns the transaction as `load` would. */
  save(before: Transaction | undefined, after: Transaction): Transaction {
    const { gid } = after.definition;
    const known = this.#extents.get(gid);
    // A transaction that was not stored in parts has none yet.
    const old = known === undefined ? undefined : before;
    const { definition, payloadParts } = this.#storeLargePayloads(after.definition, known);
    const { branches } = after.state;
    const extent: Extent = {
      rows: branches.length,
      payloads: definition.payloads.length,
      payloadParts,
      revision: (known?.revision ?? (isFinal(after.state.status) ? COPY_REVISION : 0)) + 1,
    };
    if (old === undefined || !isSameHead(old.definition, definition)) {
      this.#state.put(definitionKey(gid), encodeDefinitionHead(definition), before === undefined);
    }
    const steps = packSteps(definition.steps);
    for (let part = 0; part < partCount(extent); part += 1) {
      const isNew = part >= (known === undefined ? 0 : partCount(known));
      const rowsStay =
        isSamePart(old?.definition.branches, definition.branches, part) &&
        isSamePart(old?.definition.payloads, definition.payloads, part);
      if (!rowsStay) {
        this.#state.put(rowsKey(gid, part), encodeRowsPart(definition, steps, part), isNew);
      }
      if (isNew || !isSamePart(old?.state.branches, branches, part)) {
        const bytes = encodeProgressPart(after.state, part, extent.revision);
        this.#state.put(progressKey(gid, part), bytes, isNew);
      }
    }
    this.#state.put(stateKey(gid), encodeStateHead(after.state, extent), before === undefined);
    this.#extents.set(gid, extent);
    return { definition, state: after.state };
  }

  /** Deletes the parts of a transaction whose heads are deleted. Returns their number. */
  remove(gid: string): number {
    const extent = this.#extents.get(gid);
    if (extent === undefined) return 0;
    for (let part = 0; part < partCount(extent); part += 1) {
      this.#state.delete(rowsKey(gid, part));
      this.#state.delete(progressKey(gid, part));
    }
    for (let part = 0; part < extent.payloadParts; part += 1) {
      this.#state.delete(payloadKey(gid, part));
    }
    this.#extents.delete(gid);
    this.#partsCache.delete(gid);
    return 2 * partCount(extent) + extent.payloadParts;
  }

  #read<T>(
    gid: string,
    key: Key,
    known: Decoded<T> | undefined,
    decode: (bytes: Uint8Array) => T,
  ): Decoded<T> {
    const bytes = this.#state.get(key);
    if (bytes === undefined) throw new IncompleteTransactionError(gid, 'one of its parts');
    this.#budget.spend(1, bytes.length);
    return known?.bytes === bytes ? known : { bytes, value: decode(bytes) };
  }

  /** Stores each new payload above `INLINE_BYTES_MAX` out of line, in a record of its own. */
  #storeLargePayloads(
    definition: TransactionDefinition,
    known: Extent | undefined,
  ): { readonly definition: TransactionDefinition; readonly payloadParts: number } {
    let payloadParts = known?.payloadParts ?? 0;
    const isOutOfLine = (payload: Payload): payload is Uint8Array =>
      payload instanceof Uint8Array && payload.length > INLINE_BYTES_MAX;
    if (!definition.payloads.some(isOutOfLine)) return { definition, payloadParts };
    const payloads = definition.payloads.map((payload): Payload => {
      if (!isOutOfLine(payload)) return payload;
      const part = payloadParts;
      payloadParts += 1;
      this.#state.put(payloadKey(definition.gid, part), encodePayloadPart(payload), true);
      return { length: payload.length, hash: hashPayload(payload), part };
    });
    return { definition: { ...definition, payloads }, payloadParts };
  }
}

function joined<P, T>(
  parts: readonly Decoded<P>[],
  itemsOf: (part: P) => readonly T[],
): readonly T[] {
  const all: T[] = [];
  for (const { value } of parts) all.push(...itemsOf(value));
  return all;
}

function isSamePart<T>(
  before: readonly T[] | undefined,
  after: readonly T[],
  part: number,
): boolean {
  if (before === undefined) return false;
  if (before === after) return true;
  const to = Math.min((part + 1) * PART_ROWS, Math.max(before.length, after.length));
  for (let at = part * PART_ROWS; at < to; at += 1) if (before[at] !== after[at]) return false;
  return true;
}

function isSameHead(before: TransactionDefinition, after: TransactionDefinition): boolean {
  for (const name of Object.keys(after) as (keyof TransactionDefinition)[]) {
    if (name !== 'branches' && name !== 'payloads' && before[name] !== after[name]) return false;
  }
  return true;
}
