// A tombstone is what remains of a finished transaction after its retention: its gid, and how it
// ended. execution/gid-reuse.ts says which transactions leave one.
//
//   0x14 gid    type · ending · end time in seconds · retention in seconds, or 0 for the default
//               · optionally, the ending that it has after that retention
//               · optionally, whether it was erased · optionally, whether it was restarted
//
// They have no expiry index, which would double their size. A daily sweep finds the expired ones
// (replica/tombstone-task.ts).

import { TRANSACTION_TYPES, type TransactionType } from '../transaction/index.ts';
import { Catalog, type ReadableState } from './collections.ts';
import { codeOf, enumValueOf, packVersioned, unpackVersioned } from './format.ts';
import { catalogKey, gidBytes, type KeyRange } from './keyspace.ts';
import type { Key, StateReader } from './types.ts';

const VERSION = 1;
/** Stored by position. */
const ENDINGS = ['reusable', 'succeeded', 'rolled-back', 'failed'] as const;

export const TOMBSTONES: KeyRange = { gte: '\x14', lt: '\x15' };

interface Tombstone {
  readonly type: TransactionType;
  /**
   * After `failed`, effects may remain. `reusable` only records that barriers may know the gid:
   * clients do not see such a tombstone, and it stops nothing but steps with idempotency keys.
   */
  readonly ending: (typeof ENDINGS)[number];
  /** Rounded down to a second. */
  readonly endedMs: number;
  /** Undefined: the setting `retention.gidMs` applies, as it is at the time of the sweep. */
  readonly retentionMs: number | undefined;
  /** After `retentionMs`, it stays with this ending and the default retention. */
  readonly laterEnding?: Tombstone['ending'];
  /** It stays for at least `retention.gidMs`. */
  readonly isErased?: true;
  /** The workflow has a successor. */
  readonly isRestarted?: true;
}

/** A tombstone whose gid cannot be used again. */
export interface RememberedGid extends Tombstone {
  readonly ending: Exclude<Tombstone['ending'], 'reusable'>;
}

interface Sweep {
  /** When the last sweep ended, or the first tombstone was written. */
  readonly endedMs: number;
  /** The last key that the running sweep has recorded as examined. */
  readonly after?: Key | undefined;
  /** A transaction with idempotency keys has left a tombstone. */
  readonly hasSeenKeys: boolean;
}

/** Has the document `sweep`, unless the cluster never needed tombstones. */
export const TOMBSTONE_SWEEP = new Catalog<Sweep>('tombstones', 1);
export const SWEEP_KEY = catalogKey(TOMBSTONE_SWEEP.name, 'sweep');

export function tombstoneKey(gid: string): Key {
  return TOMBSTONES.gte + gidBytes(gid);
}

/** Spares a cluster without tombstones the lookup, and the store its filter. */
export function tombstoneIn(state: ReadableState, gid: string): Uint8Array | undefined {
  return state.get(SWEEP_KEY) && state.get(tombstoneKey(gid));
}

export function isTombstoneKey(key: Key): boolean {
  return key.charCodeAt(0) === 0x14;
}

export function encodeTombstone(tombstone: Tombstone): Uint8Array {
  const {
    type,
    ending,
    endedMs,
    retentionMs = 0,
    laterEnding,
    isErased = null,
    isRestarted,
  } = tombstone;
  const later = laterEnding === undefined || isErased ? null : codeOf(ENDINGS, laterEnding);
  const optional = [later, isErased, isRestarted ?? null];
  return packVersioned(VERSION, [
    codeOf(TRANSACTION_TYPES, type),
    codeOf(ENDINGS, ending),
    Math.floor(endedMs / 1_000),
    Math.ceil(retentionMs / 1_000),
    ...optional.slice(0, optional.findLastIndex((field) => field !== null) + 1),
  ]);
}

/** @throws {FormatError} */
export function decodeTombstone(bytes: Uint8Array): Tombstone {
  const fields = unpackVersioned('tombstone', VERSION, bytes);
  const [type, ending, endedS, retentionS, later = null, isErased, isRestarted] = fields;
  return {
    type: enumValueOf(TRANSACTION_TYPES, type),
    ending: enumValueOf(ENDINGS, ending),
    endedMs: Number(endedS) * 1_000,
    retentionMs: retentionS === 0 ? undefined : Number(retentionS) * 1_000,
    ...(later !== null && { laterEnding: enumValueOf(ENDINGS, later) }),
    ...(isErased === true && { isErased }),
    ...(isRestarted === true && { isRestarted }),
  };
}

/** What remains of an expired tombstone, if anything. */
export function afterExpiry(bytes: Uint8Array): Uint8Array | undefined {
  const { laterEnding: ending, ...rest } = decodeTombstone(bytes);
  return ending && encodeTombstone({ ...rest, ending, retentionMs: undefined });
}

export function rememberedIn(bytes: Uint8Array | undefined): RememberedGid | undefined {
  if (bytes === undefined) return undefined;
  const { ending, ...rest } = decodeTombstone(bytes);
  return ending === 'reusable' ? undefined : { ending, ...rest };
}

/** Call it only for a gid without a stored transaction, which would take precedence. */
export function readRemembered(
  reader: Pick<StateReader, 'get'>,
  gid: string,
): Promise<RememberedGid | undefined> {
  return reader
    .get(SWEEP_KEY)
    .then((sweep) => sweep && reader.get(tombstoneKey(gid)))
    .then(rememberedIn);
}
