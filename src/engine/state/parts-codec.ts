// A large transaction is stored in several records, so that a command rewrites only what it
// changes.
//
// The "parts" are one record per 64 branch rows (docs/reference/glossary.md), one for the progress of those
// rows, and one per large payload. The two "heads" are the transaction's definition and state
// without their rows, marked by their own format version. The counts of the parts are in the
// state's head, because every change rewrites that anyway.

import {
  type BranchDefinition,
  type BranchProgress,
  extensionsLength,
  type Payload,
  type PayloadStub,
  type TransactionDefinition,
  type TransactionState,
} from '../transaction/index.ts';
import { allocateBytes, FormatError, packVersioned, unpackVersioned } from './format.ts';
import { packSteps } from './input-codec.ts';
import {
  decodeDefinition,
  definitionFields,
  packProgress,
  packRows,
  type StateFields,
  stateFields,
  stateOf,
  unpackProgress,
  unpackRows,
} from './record-codec.ts';

/** The number of rows, and of payloads, in one record. */
export const PART_ROWS = 64;
/** A transaction with more rows, or bytes of payloads and texts, is stored in parts. */
const UNSPLIT_ROWS_MAX = PART_ROWS;
const UNSPLIT_BYTES_MAX = 16 * 1024;
/** Smaller payloads are stored with the rows, because a record of their own would cost more. */
export const INLINE_BYTES_MAX = 256;

const HEAD_VERSION = 2;
const PART_VERSION = 1;

export function isLarge(definition: TransactionDefinition): boolean {
  return (
    definition.branches.length > UNSPLIT_ROWS_MAX || variableBytesOf(definition) > UNSPLIT_BYTES_MAX
  );
}

/** The size of a definition's payloads and texts. */
export function variableBytesOf(definition: TransactionDefinition): number {
  const { branches, payloads, steps, customData } = definition;
  let bytes = customData.length + definition.queryPrepared.length;
  bytes += extensionsLength(definition.options);
  for (const { length } of payloads) bytes += length;
  for (const { action, compensate } of steps) bytes += action.length + compensate.length;
  for (const { branchId, url } of branches) bytes += branchId.length + url.length;
  return bytes;
}

/** The counts that determine which records a large transaction has. */
export interface Extent {
  readonly rows: number;
  readonly payloads: number;
  /** Payloads with a record of their own. */
  readonly payloadParts: number;
  /** Incremented on every change, so that a reader can check the parts for consistency. */
  readonly revision: number;
}

/** The number of row records. Payloads can outnumber rows after an operator's corrections. */
export function partCount({ rows, payloads }: Extent): number {
  return Math.ceil(Math.max(rows, payloads) / PART_ROWS);
}

/** `record`: the state or the definition of a transaction. */
export function isInParts(record: Uint8Array): boolean {
  return record[0] === HEAD_VERSION;
}

// --------------------------------------------------------------------------- the two heads

export function encodeDefinitionHead(definition: TransactionDefinition): Uint8Array {
  const bare = { ...definition, payloads: [] };
  return packVersioned(HEAD_VERSION, definitionFields(bare, packSteps(definition.steps), []));
}

/** The kind depends on the rows, so only `withRows` makes a definition of the head. */
export function decodeDefinitionHead(
  bytes: Uint8Array,
): Omit<TransactionDefinition, 'kind' | 'branches' | 'payloads'> {
  return decodeDefinition(bytes, HEAD_VERSION);
}

export function encodeStateHead(state: TransactionState, extent: Extent): Uint8Array {
  const { rows, payloads, payloadParts, revision } = extent;
  return packVersioned(HEAD_VERSION, stateFields(state, [rows, payloads, payloadParts, revision]));
}

export interface StateHead {
  readonly extent: Extent;
  readonly createTimeMs: number;
  readonly stateWith: (
    definition: Pick<TransactionDefinition, 'gid' | 'type'>,
    branches: readonly BranchProgress[],
  ) => TransactionState;
}

export function decodeStateHead(bytes: Uint8Array): StateHead {
  const fields = unpackVersioned('state', HEAD_VERSION, bytes) as StateFields;
  const [rows, payloads, payloadParts, revision] = fields[11] as unknown as readonly [
    number,
    number,
    number,
    number,
  ];
  return {
    extent: { rows, payloads, payloadParts, revision },
    createTimeMs: fields[1],
    stateWith: (definition, branches) => stateOf(definition, fields, branches),
  };
}

// ------------------------------------------------------------------------------- the parts

/** Encodes the 64 rows from index 64 × `part` on, and the payloads with the same indexes. */
export function encodeRowsPart(
  definition: TransactionDefinition,
  steps: readonly string[],
  part: number,
): Uint8Array {
  const from = part * PART_ROWS;
  const to = from + PART_ROWS;
  const payloads = definition.payloads.slice(from, to).map(packPayload);
  return packVersioned(PART_VERSION, [packRows(definition, steps, from, to), payloads]);
}

export interface RowsPart {
  readonly branches: readonly BranchDefinition[];
  readonly payloads: readonly Payload[];
}

/** `steps`: as `packSteps` gives them. */
export function decodeRowsPart(bytes: Uint8Array, steps: readonly string[]): RowsPart {
  const [rows, payloads] = unpackVersioned('rows', PART_VERSION, bytes) as readonly [
    readonly unknown[],
    readonly (Uint8Array | StubFields)[],
  ];
  return { branches: unpackRows(rows, steps), payloads: payloads.map(unpackPayload) };
}

/** A version byte, then the payload unchanged. */
export function encodePayloadPart(payload: Uint8Array): Uint8Array {
  const bytes = allocateBytes(payload.length + 1);
  bytes[0] = PART_VERSION;
  bytes.set(payload, 1);
  return bytes;
}

export function decodePayloadPart(bytes: Uint8Array): Uint8Array {
  if (bytes[0] === PART_VERSION) return bytes.subarray(1);
  throw new FormatError('UNKNOWN_FORMAT', `payload of unknown format version ${bytes[0]}`);
}

type StubFields = readonly [number, string, number];

function packPayload(payload: Payload): Uint8Array | StubFields {
  return payload instanceof Uint8Array ? payload : [payload.length, payload.hash, payload.part];
}

function unpackPayload(fields: Uint8Array | StubFields): Payload {
  if (fields instanceof Uint8Array) return fields;
  const [length, hash, part] = fields;
  return { length, hash, part } satisfies PayloadStub;
}

export function encodeProgressPart(
  { branches, createTimeMs }: TransactionState,
  part: number,
  revision: number,
): Uint8Array {
  const rows = branches.slice(part * PART_ROWS, (part + 1) * PART_ROWS);
  return packVersioned(PART_VERSION, [
    revision,
    rows.map((progress) => packProgress(progress, createTimeMs)),
  ]);
}

export interface ProgressPart {
  /** The revision of the change that wrote the part. */
  readonly revision: number;
  readonly branches: readonly BranchProgress[];
}

export function decodeProgressPart(bytes: Uint8Array, createTimeMs: number): ProgressPart {
  const [revision, rows] = unpackVersioned('progress', PART_VERSION, bytes) as readonly [
    number,
    readonly (number | readonly unknown[])[],
  ];
  return { revision, branches: rows.map((row) => unpackProgress(row, createTimeMs)) };
}

/** The total number of row, progress and payload records, given the encoded state. */
export function partCountOfState(bytes: Uint8Array): number {
  if (!isInParts(bytes)) return 0;
  const { extent } = decodeStateHead(bytes);
  return 2 * partCount(extent) + extent.payloadParts;
}
