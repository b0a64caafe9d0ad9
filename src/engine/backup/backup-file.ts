// The format of a backup. It does not depend on that of snapshots, because backups are kept for
// years.
//
//   file  = "ASSENTBK" · format u16 · a frame with the header · frames with pairs · an empty frame
//   frame = length u32 · content · SHA-256 of the hash before it, the length and the content
//   pair  = length of the key u16 · length of the value u32 · key · value
//
// The header is JSON. The first ten bytes of the file stand in for the hash before the first frame.
// The whole file may be compressed and encrypted (packing.ts), which its first bytes show.
//
// Invariant: nothing is returned before its frame is checked. A frame that is missing, repeated or
// from another backup breaks the chain, and a file that is cut off lacks the empty frame.

import { Buffer } from 'node:buffer';
import { createHash } from 'node:crypto';
import { CLUSTER_VERSION_MAX, clusterVersionOf } from '../../raft/index.ts';
import { isPieceKey, pieceKeyAt } from '../history/index.ts';
import type { Files } from '../log/index.ts';
import { RECORD_BYTES_MAX, type StatePair } from '../store/index.ts';
import { type BackupKey, layerOf } from './packing.ts';
import { expiryOfPart } from './part-names.ts';
import { BackupError, type ReadableFile, type Source } from './types.ts';
import { UnpackedFile } from './unpacked-file.ts';

const MAGIC = 'ASSENTBK';
const BACKUP_FORMAT = 1;
const PREAMBLE = Buffer.concat([Buffer.from(MAGIC), Buffer.of(0, BACKUP_FORMAT)]);
const LENGTH_BYTES = 4;
const HASH_BYTES = 32;
const PAIR_HEAD_BYTES = 6;
/** A frame ends with the pair that reaches this size. */
const FRAME_BYTES = 128 * 1024;
/** Exceeds the largest record of a state. Nothing is allocated for a longer frame. */
const FRAME_BYTES_MAX = RECORD_BYTES_MAX + FRAME_BYTES;
/**
 * The limit of ids, indexes and times in a header. It leaves a restored cluster room to increment
 * them.
 */
const HEADER_NUMBER_MAX = 2 ** 47;

export interface Header extends Pick<Source, 'clusterId' | 'nodeId' | 'meta'> {
  /**
   * Present in an incremental backup (incremental.ts). Its `parts` are separate files, each with
   * one history file (docs/reference/glossary.md). The history has expired up to `watermarkMs`.
   */
  readonly increment?: { readonly watermarkMs: number; readonly parts: readonly string[] };
  /** The file's own name, if it is a part of incremental backups. */
  readonly part?: string;
}

/** One backup file, without the parts that it names. */
export interface BackupFile extends Header, Source {}

/** History files from parts are numbered from here, after those in the backup itself. */
const FIRST_PART_POSITION = 2 ** 31;

function hashOf(before: Uint8Array, lengthAndContent: Uint8Array): Buffer {
  return createHash('sha256').update(before).update(lengthAndContent).digest();
}

/** The state is read only as fast as the chunks are consumed. */
export async function* encodeBackup(
  source: Header & Pick<Source, 'pairs'>,
): AsyncGenerator<Uint8Array, void> {
  let hash: Buffer = PREAMBLE;
  const frame = (buffers: readonly Uint8Array[]): Buffer => {
    const bytes = Buffer.concat([Buffer.alloc(LENGTH_BYTES), ...buffers, Buffer.alloc(HASH_BYTES)]);
    bytes.writeUInt32BE(bytes.length - LENGTH_BYTES - HASH_BYTES);
    hash = hashOf(hash, bytes.subarray(0, -HASH_BYTES));
    bytes.set(hash, bytes.length - HASH_BYTES);
    return bytes;
  };
  const { clusterId, nodeId, meta, increment, part } = source;
  const header = { clusterId, nodeId, meta, increment, part };
  yield Buffer.concat([PREAMBLE, frame([Buffer.from(JSON.stringify(header))])]);
  let buffers: Uint8Array[] = [];
  let bufferedBytes = 0;
  for await (const [key, value] of source.pairs()) {
    const head = Buffer.allocUnsafe(PAIR_HEAD_BYTES + key.length);
    head.writeUInt16BE(key.length, 0);
    head.writeUInt32BE(value.length, 2);
    head.write(key, PAIR_HEAD_BYTES, 'latin1');
    buffers.push(head, value);
    bufferedBytes += head.length + value.length;
    if (bufferedBytes < FRAME_BYTES) continue;
    yield frame(buffers);
    buffers = [];
    bufferedBytes = 0;
  }
  if (bufferedBytes > 0) yield frame(buffers);
  yield frame([]);
}

interface Frame {
  readonly content: Buffer;
  readonly hash: Buffer;
  readonly endOffset: number;
}

/**
 * Checks the header; `pairs` checks the rest. Both throw {BACKUP_DAMAGED, UNKNOWN_FORMAT}, or
 * {DATA_REFUSED} if none of `keys` decrypts a file.
 */
export async function openBackup(
  files: Files,
  path: string,
  keys: readonly BackupKey[] = [],
): Promise<Source & { readonly problems: readonly string[] }> {
  const backup = await readBackup(await files.open(path, 'read'), keys);
  if (backup.part !== undefined) {
    await backup.close();
    throw new BackupError(
      'BACKUP_DAMAGED',
      `${path} is only a part; name the .backup file beside it`,
    );
  }
  const folder = path.slice(0, path.lastIndexOf('/') + 1);
  const partNames = backup.increment?.parts ?? [];
  const present = new Set(
    partNames.length === 0 ? [] : await files.list(folder.slice(0, -1) || `${folder}.`),
  );
  return {
    ...backup,
    // A missing part is no error: unfinished transactions must be restorable without it.
    problems: partNames
      .filter((name) => !present.has(name))
      .map(
        (name) =>
          `The backup is incremental, and needs ${name} beside it. Without it, its finished transactions are lost, and run again if a client repeats them.`,
      ),
    async *pairs() {
      yield* backup.pairs();
      for (const [at, name] of partNames.filter((partName) => present.has(partName)).entries())
        yield* piecesOfPart(files, folder, name, FIRST_PART_POSITION + at, keys);
    },
  };
}

/** Yields the history file in a part, in chunks (pieces), renumbered as the file at `position`. */
async function* piecesOfPart(
  files: Files,
  folder: string,
  name: string,
  position: number,
  keys: readonly BackupKey[],
): AsyncGenerator<StatePair, void> {
  const file = await files.open(folder + name, 'read');
  const part = await readBackup(file, keys);
  try {
    if (part.part !== name) throw damaged(file, 'is another file than its name says');
    for await (const [key, piece] of part.pairs()) {
      if (!isPieceKey(key)) throw damaged(file, 'holds something other than a history file');
      yield [pieceKeyAt(key, position), piece];
    }
  } finally {
    await part.close();
  }
}

/**
 * Reads one open file, which is closed with the source, or on an error. Throws like `openBackup`.
 */
export async function readBackup(
  stored: ReadableFile,
  keys: readonly BackupKey[] = [],
): Promise<BackupFile> {
  const { path } = stored;
  let file = stored;
  try {
    let start = await readExactly(file, 0, PREAMBLE.length);
    for (const layer of ['age', 'gzip'] as const) {
      if (layerOf(start) !== layer) continue;
      file = new UnpackedFile(file, layer, keys);
      start = await readExactly(file, 0, PREAMBLE.length);
    }
    if (start.toString('latin1', 0, MAGIC.length) !== MAGIC)
      throw damaged(file, 'is not a backup of Assent');
    const format = start.readUInt16BE(MAGIC.length);
    if (format !== BACKUP_FORMAT) {
      throw new BackupError(
        'UNKNOWN_FORMAT',
        `${path} has format ${format}, and this version reads format ${BACKUP_FORMAT}`,
      );
    }
    const first = await frameAfter(file, { hash: PREAMBLE, endOffset: PREAMBLE.length });
    const { clusterId, nodeId, meta, increment, part } = headerOf(file, first);
    const version = clusterVersionOf(meta.configuration);
    if (version > CLUSTER_VERSION_MAX) {
      throw new BackupError(
        'UNKNOWN_FORMAT',
        `${path} has cluster version ${version}, and this version reads at most ${CLUSTER_VERSION_MAX}`,
      );
    }
    return {
      clusterId,
      nodeId,
      meta,
      ...(increment && { increment }),
      ...(part !== undefined && { part }),
      pairs: () => pairsAfter(file, first),
      close: () => file.close(),
    };
  } catch (error) {
    await file.close();
    throw error;
  }
}

/**
 * Validates the header: the hashes are not signatures, so they do not prove that a node wrote it.
 */
function headerOf(file: ReadableFile, { content }: Frame): Header {
  let header: unknown;
  try {
    header = JSON.parse(content.toString());
  } catch {
    throw damaged(file, 'has a header that is not JSON');
  }
  const check = (path: string, allowed: string, isValid: (value: unknown) => boolean): void => {
    const value = path.split('.').reduce(fieldOf, header);
    if (isValid(value)) return;
    const valueText = value === undefined ? 'missing' : JSON.stringify(value).slice(0, 80);
    throw damaged(file, `has a header in which ${path} is ${valueText}, but must be ${allowed}`);
  };
  check('clusterId', 'a non-empty string', (id) => typeof id === 'string' && id !== '');
  for (const path of ['nodeId', 'meta.index', 'meta.term', 'meta.timeMs']) {
    check(path, `an integer from 0 to ${HEADER_NUMBER_MAX}`, isInRange);
  }
  for (const name of ['voters', 'outgoing', 'learners', 'learnersNext']) {
    check(
      `meta.configuration.${name}`,
      'a list of node ids',
      (ids) => Array.isArray(ids) && ids.every(isInRange),
    );
  }
  check(
    'meta.configuration.members',
    'a list of members',
    (members) =>
      Array.isArray(members) && members.every((member) => isInRange(fieldOf(member, 'nodeId'))),
  );
  check(
    'meta.configuration.version',
    'an integer from 1',
    (version = 1) => isInRange(version) && version !== 0,
  );
  if (fieldOf(header, 'increment') !== undefined) {
    check('increment.watermarkMs', `an integer from 0 to ${HEADER_NUMBER_MAX}`, isInRange);
    check(
      'increment.parts',
      'a list of the names of parts',
      (names) =>
        Array.isArray(names) && names.every((name) => expiryOfPart(String(name)) !== undefined),
    );
  }
  return header as Header;
}

function fieldOf(value: unknown, name: string): unknown {
  return (value as Record<string, unknown> | null | undefined)?.[name];
}

function isInRange(value: unknown): boolean {
  return (
    typeof value === 'number' && Number.isInteger(value) && value >= 0 && value <= HEADER_NUMBER_MAX
  );
}

async function* pairsAfter(file: ReadableFile, header: Frame): AsyncGenerator<StatePair, void> {
  let frame = await frameAfter(file, header);
  for (; frame.content.length > 0; frame = await frameAfter(file, frame)) {
    const { content } = frame;
    for (let at = 0; at < content.length; ) {
      const keyAt = at + PAIR_HEAD_BYTES;
      const valueAt = keyAt + content.readUInt16BE(at);
      at = valueAt + content.readUInt32BE(at + 2);
      yield [content.toString('latin1', keyAt, valueAt), content.subarray(valueAt, at)];
    }
  }
  // Reading past the last frame also checks the end of a compressed or encrypted file.
  const { endOffset } = frame;
  const size = (await file.size?.()) ?? endOffset + (await file.readAt(endOffset, 1)).length;
  if (size > endOffset) {
    throw damaged(file, `goes on behind its end at byte ${endOffset}`);
  }
}

async function frameAfter(file: ReadableFile, before: Omit<Frame, 'content'>): Promise<Frame> {
  const offset = before.endOffset;
  const length = (await readExactly(file, offset, LENGTH_BYTES)).readUInt32BE();
  if (length > FRAME_BYTES_MAX) throw damaged(file, `is damaged at byte ${offset}`);
  const size = length > 2 * FRAME_BYTES ? await file.size?.() : undefined;
  if (size !== undefined && offset + length > size)
    throw damaged(file, `is cut off after ${size} bytes`);
  const bytes = await readExactly(file, offset, LENGTH_BYTES + length + HASH_BYTES);
  const endOffset = offset + bytes.length;
  const hash = hashOf(before.hash, bytes.subarray(0, -HASH_BYTES));
  if (!hash.equals(bytes.subarray(-HASH_BYTES))) {
    throw damaged(file, `is damaged between the bytes ${offset} and ${endOffset}`);
  }
  return { content: bytes.subarray(LENGTH_BYTES, -HASH_BYTES), hash, endOffset };
}

async function readExactly(file: ReadableFile, offset: number, length: number): Promise<Buffer> {
  const bytes = await file.readAt(offset, length);
  if (bytes.length < length) throw damaged(file, `is cut off after ${offset + bytes.length} bytes`);
  return Buffer.from(bytes.buffer, bytes.byteOffset, length);
}

function damaged({ path }: ReadableFile, what: string): BackupError {
  return new BackupError('BACKUP_DAMAGED', `${path} ${what}`);
}
