// Transfers history files (docs/reference/glossary.md) in a snapshot or a backup. Each file is split into
// pieces, which follow LevelDB's contents in the stream as key-value pairs of their own. So the
// files are copied without being decoded.
//
//   key   = 0xfe · position of the file in the list u32 · offset in the file u32
//   value = whole blocks. The last piece of a file is its index alone.

import { Buffer } from 'node:buffer';
import type { FileHandle } from '../log/index.ts';
import { isHistoryKey, type Key } from '../state/index.ts';
import { checksumOfBlock, kindOfBlock, Pairs, splitBlocks } from './block.ts';
import { HistoryDamage } from './errors.ts';
import type { FileEntry } from './file-index.ts';
import type { HistoryFolder } from './folder.ts';
import type { ManifestEntry } from './history.ts';
import { HistoryFile } from './history-file.ts';
import { RecordWriter } from './record-writer.ts';
import type { Pair } from './records.ts';

const PIECE_KEY_PREFIX = 0xfe;
const KEY_BYTES = 9;

/** Whether the key is that of a piece: a chunk of a history file in a snapshot or backup. */
export function isPieceKey(key: Key): boolean {
  return key.charCodeAt(0) === PIECE_KEY_PREFIX && key.length === KEY_BYTES;
}

/**
 * Splits the files into pieces of about `ioChunkBytes`. Each is verified, so that corruption does
 * not spread. @throws {HistoryDamage}
 */
export async function* piecesOf(
  files: readonly HistoryFile[],
  ioChunkBytes: number,
): AsyncGenerator<Pair, void> {
  for (const [position, file] of files.entries()) {
    const { index } = file;
    for (let from = 0; from < index.blockCount; ) {
      const to = index.chunkEnd(from, ioChunkBytes);
      yield [pieceKey(position, index.offsetOf(from)), (await file.read(from, to)).bytes];
      from = to;
    }
    yield [pieceKey(position, file.entry.indexOffset), await file.readIndexBlock()];
  }
}

/**
 * The uncompressed key-value blocks of a piece. They include every block of the secondary indexes
 * that hold no transaction records. @throws {HistoryDamage}
 */
export function indexBlocksOf(piece: Uint8Array): readonly Pairs[] {
  return splitBlocks(piece)
    .filter((block) => kindOfBlock(block) === 'pairs')
    .map((block) => new Pairs(block));
}

/** Returns the piece's key with its file position replaced by `position`. */
export function pieceKeyAt(key: Key, position: number): Key {
  return pieceKey(position, Buffer.from(key, 'latin1').readUInt32BE(5));
}

function pieceKey(position: number, offset: number): Key {
  const key = Buffer.alloc(KEY_BYTES, PIECE_KEY_PREFIX);
  key.writeUInt32BE(position, 1);
  key.writeUInt32BE(offset, 5);
  return key.toString('latin1');
}

/**
 * Writes the history files of a received snapshot. The input is pieces of files, and individual
 * transaction records that are in no file yet, such as those replayed from the end of a Raft log.
 */
export class HistoryReceiver {
  readonly #folder: HistoryFolder;
  readonly #records: RecordWriter;
  readonly #entries: FileEntry[] = [];
  #open: { readonly handle: FileHandle; readonly number: number; offset: number } | undefined;

  constructor(folder: HistoryFolder, nowMs: number) {
    this.#folder = folder;
    this.#records = new RecordWriter(folder, nowMs, () => Promise.resolve());
  }

  /** Whether a snapshot key that starts with this byte belongs to the history. */
  static takes(firstByte: number): boolean {
    return firstByte === PIECE_KEY_PREFIX || isHistoryKey(String.fromCharCode(firstByte));
  }

  /** @throws {HistoryDamage}, and what writing throws */
  async add(key: Key, value: Uint8Array): Promise<void> {
    if (!isHistoryKey(key)) return this.#addPiece(Buffer.from(key, 'latin1'), value);
    await this.#records.add([[key, value]]);
  }

  /**
   * Resolves when all files are durable, and have been read back and verified. Throws like `add`.
   */
  async finish(): Promise<readonly ManifestEntry[]> {
    if (this.#open !== undefined) throw new HistoryDamage('a history file lacks its index');
    await this.#records.finish();
    const written = this.#records.take();
    await Promise.all(written.map((file) => file.release()));
    const { files, directory, config } = this.#folder;
    if (this.#entries.length > 0) await this.#folder.sync();
    const verified: ManifestEntry[] = [];
    for (const entry of [...written.map((file) => file.entry), ...this.#entries]) {
      const file = await HistoryFile.open(files, directory, entry);
      try {
        const pieces = piecesOf([file], 4 * config.ioChunkBytes);
        while ((await pieces.next()).done !== true);
      } finally {
        await file.release();
      }
      verified.push({ entry, stats: file.index });
    }
    return verified;
  }

  /** Cleans up after a failure. */
  async abandon(): Promise<void> {
    await this.#open?.handle.close().catch(() => undefined);
    this.#open = undefined;
    await this.#records.discard();
  }

  async #addPiece(key: Buffer, piece: Uint8Array): Promise<void> {
    const open = this.#open ?? { ...(await this.#folder.create()), offset: 0 };
    this.#open = open;
    const { handle, number, offset } = open;
    const [first] = splitBlocks(piece);
    if (first === undefined || key.length !== KEY_BYTES || key.readUInt32BE(5) !== offset)
      throw new HistoryDamage('a piece of a history file is missing');
    await handle.writeAt(offset, piece);
    open.offset += piece.length;
    if (kindOfBlock(first) !== 'index') return;
    await handle.datasync();
    this.#open = undefined;
    await handle.close();
    const indexChecksum = checksumOfBlock(first);
    this.#entries.push({ number, bytes: open.offset, indexOffset: offset, indexChecksum });
  }
}
