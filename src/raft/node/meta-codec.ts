// The binary form of Raft configurations (Ongaro's thesis §4) and snapshot metadata. A member's
// birth id is the random id that its data directory got when it was formatted.
//
// Invariants: version byte first; a reader refuses what it does not know, it never guesses. The
// version of a configuration is its cluster version (docs/reference/glossary.md), so a program that is too
// old for a cluster can read neither its log nor its snapshots.

import { Buffer } from 'node:buffer';
import {
  CLUSTER_VERSION_MAX,
  type Configuration,
  clusterVersionOf,
  type Member,
  type NodeId,
  type SnapshotMeta,
} from '../core/index.ts';
import { ByteReader, ByteWriter, CodecError } from './bytes.ts';

const ADDRESSES_VERSION = 2;
const SNAPSHOT_META_VERSION = 1;
const UINT_BYTES = 8;
const TEXT_BYTES_MAX = 0xffff;

function idsSize(ids: readonly NodeId[]): number {
  return 4 + ids.length * UINT_BYTES;
}

function writeIds(writer: ByteWriter, ids: readonly NodeId[]): void {
  writer.u32(ids.length);
  for (const id of ids) writer.uint(id);
}

function readIds(reader: ByteReader): NodeId[] {
  const count = reader.count(UINT_BYTES);
  const ids: NodeId[] = [];
  for (let i = 0; i < count; i++) ids.push(reader.uint());
  return ids;
}

function textsOf({ birthId, address = '' }: Member, version: number): readonly Buffer[] {
  return (version < ADDRESSES_VERSION ? [birthId] : [birthId, address]).map((text) => {
    const bytes = Buffer.from(text, 'utf8');
    if (bytes.length <= TEXT_BYTES_MAX) return bytes;
    throw new CodecError('malformed', 'a birth id or an address is too long');
  });
}

function readText(reader: ByteReader): string {
  return Buffer.from(reader.raw(reader.u16())).toString('utf8');
}

export function encodeConfiguration(configuration: Configuration): Uint8Array {
  const version = clusterVersionOf(configuration);
  const { voters, outgoing, learners, learnersNext, members } = configuration;
  let size = 1 + 4 + members.length * UINT_BYTES;
  for (const ids of [voters, outgoing, learners, learnersNext]) size += idsSize(ids);
  for (const text of members.flatMap((member) => textsOf(member, version))) size += 2 + text.length;
  const writer = new ByteWriter(size);
  writer.u8(version);
  for (const ids of [voters, outgoing, learners, learnersNext]) writeIds(writer, ids);
  writer.u32(members.length);
  for (const member of members) {
    writer.uint(member.nodeId);
    for (const text of textsOf(member, version)) {
      writer.u16(text.length);
      writer.raw(text);
    }
  }
  return writer.finish();
}

/** @throws {CodecError} */
export function decodeConfiguration(bytes: Uint8Array): Configuration {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version < 1 || version > CLUSTER_VERSION_MAX) {
    throw new CodecError(
      'unknownVersion',
      `the cluster has version ${version}, and this program knows versions up to ${CLUSTER_VERSION_MAX}`,
    );
  }
  const voters = readIds(reader);
  const outgoing = readIds(reader);
  const learners = readIds(reader);
  const learnersNext = readIds(reader);
  const count = reader.count(UINT_BYTES + 2);
  const members: Member[] = [];
  for (let i = 0; i < count; i++) {
    const nodeId = reader.uint();
    const birthId = readText(reader);
    const address = version < ADDRESSES_VERSION ? '' : readText(reader);
    members.push(address === '' ? { nodeId, birthId } : { nodeId, birthId, address });
  }
  reader.end();
  return { voters, outgoing, learners, learnersNext, members, ...(version > 1 ? { version } : {}) };
}

export function encodeSnapshotMeta(meta: SnapshotMeta): Uint8Array {
  const configuration = encodeConfiguration(meta.configuration);
  const writer = new ByteWriter(1 + 3 * UINT_BYTES + 4 + configuration.length);
  writer.u8(SNAPSHOT_META_VERSION);
  writer.uint(meta.index);
  writer.uint(meta.term);
  writer.uint(meta.timeMs);
  writer.lengthPrefixed(configuration);
  return writer.finish();
}

/** @throws {CodecError} */
export function decodeSnapshotMeta(bytes: Uint8Array): SnapshotMeta {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== SNAPSHOT_META_VERSION) {
    throw new CodecError('unknownVersion', `snapshot metadata of version ${version}`);
  }
  const index = reader.uint();
  const term = reader.uint();
  const timeMs = reader.uint();
  const configuration = decodeConfiguration(reader.lengthPrefixed());
  reader.end();
  return { index, term, timeMs, configuration };
}
