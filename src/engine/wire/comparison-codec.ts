// The wire format of a state comparison, which detects diverged replicas: the leader's request for
// a checksum of a key range, and a node's response.
//
// Versions 0.3 and 0.4 exit on unknown data. So both messages are encoded like the state digest of
// those versions, in a form that they ignore, with the new data after the fields that they read.

import type { Comparison, ComparisonResponse } from '../commands/index.ts';
import { packVersioned, unpackVersioned } from '../state/index.ts';

/**
 * Versions 0.3 and 0.4 read these as an index and two halves of a digest. They compare nothing at
 * index 0.
 */
const NO_DIGEST = [0, 0, 0] as const;

/**
 * Versions 0.3 and 0.4 read a response as a command of this version and kind, and drop it if it
 * comes as a notification.
 */
const RESPONSE_VERSION = 1;
const RESPONSE_KIND = 4;

type ComparisonFields = readonly [
  string,
  string,
  number,
  number,
  (readonly [number, number, number])?,
];

export function packComparison({ range, rebuild }: Comparison): readonly unknown[] {
  const fields = [...NO_DIGEST, range.gte, range.lt, range.limit, range.bytesMax];
  return rebuild === undefined
    ? fields
    : [...fields, [rebuild.nodeId, rebuild.bootId, rebuild.index]];
}

/**
 * False for the plain digest that a leader of version 0.3 or 0.4 sends. It is not used, because a
 * mismatch alone does not show which node is wrong.
 */
export function isComparison(fields: readonly unknown[] | undefined): fields is readonly unknown[] {
  return fields !== undefined && fields.length > NO_DIGEST.length;
}

export function unpackComparison(fields: readonly unknown[]): Comparison {
  const [gte, lt, limit, bytesMax, order] = fields.slice(
    NO_DIGEST.length,
  ) as unknown as ComparisonFields;
  return {
    range: { gte, lt, limit, bytesMax },
    rebuild: order && { nodeId: order[0], bootId: order[1], index: order[2] },
  };
}

export function encodeComparisonResponse({
  index,
  checksum,
  bootId,
}: ComparisonResponse): Uint8Array {
  // Written as two halves, because msgpack libraries for JavaScript differ in how they read
  // integers of 64 bits.
  const high = Number(BigInt.asUintN(32, checksum >> 32n));
  const low = Number(BigInt.asUintN(32, checksum));
  return packVersioned(RESPONSE_VERSION, [RESPONSE_KIND, index, high, low, bootId]);
}

/** Undefined: the notification is of another kind. @throws {FormatError} */
export function decodeComparisonResponse(bytes: Uint8Array): ComparisonResponse | undefined {
  const fields = unpackVersioned('notification', RESPONSE_VERSION, bytes);
  const [kind, index, high, low, bootId] = fields as readonly [
    number,
    number,
    number,
    number,
    number,
  ];
  if (kind !== RESPONSE_KIND) return undefined;
  return { index, bootId, checksum: (BigInt(high) << 32n) | BigInt(low) };
}
