// Writes one file of the history (docs/reference/glossary.md) from key-value pairs in key order. The file is
// in use only once the manifest lists it, so a crash before that leaves a file that is deleted
// unread.
//
// Keys by expiry hold the transactions' records. Keys of the other indexes hold only the expiry
// time, with which every record begins (state/history.ts).

import { Buffer } from 'node:buffer';
import { KeyHash } from '../../base/key-hash.ts';
import { assertThat } from '../../raft/index.ts';
import type { FileHandle, Files } from '../log/index.ts';
import {
  EXPIRY_BYTES,
  expiryOfValue,
  groupBytesOf,
  isKeyByExpiry,
  isKeyByGid,
  type Key,
} from '../state/index.ts';
import {
  checksumOfBlock,
  contentOfBlock,
  encodeBlock,
  PairsBuilder,
  RecordBlockEncoder,
} from './block.ts';
import { addToBloom, newBloom } from './bloom.ts';
import { deflatedBytesMax, type HistoryConfig } from './config.ts';
import { type BlockStats, encodeIndex, FileIndex } from './file-index.ts';
import { HistoryFile } from './history-file.ts';

/** A block that is not written yet, and may still be compressed. */
interface QueuedBlock extends Pick<BlockStats, 'lastExpiryMs' | 'lowerBound' | 'lastKey'> {
  readonly block: Buffer | Promise<Buffer>;
}

export class FileWriter {
  readonly #handle: FileHandle;
  readonly #number: number;
  readonly #config: HistoryConfig;
  readonly #bloom: Uint8Array;
  readonly #hash = new KeyHash();
  readonly #pairs = new PairsBuilder();
  readonly #records: RecordBlockEncoder;
  readonly #blocks: BlockStats[] = [];
  readonly #stats = { transactionCount: 0, firstExpiryMs: 2 ** 48 - 1, lastExpiryMs: 0 };
  /** The first key of the block that is being filled. */
  #firstKey: Key = '';
  /** The prefix that all keys of that block must share. */
  #keyPrefix = '';
  #lastKey: Key = '';
  #lastExpiryMs = 0;
  #queued: QueuedBlock[] = [];
  /** Counted before compression, so that it also measures the work since the last `drain`. */
  #bufferedBytes = 0;
  #offset = 0;

  /**
   * `handle` is that of a new file, which will hold at most `transactionsMax` transactions. With
   * `files`, compression runs off the caller's thread.
   */
  constructor(
    handle: FileHandle,
    number: number,
    transactionsMax: number,
    config: HistoryConfig,
    files?: Pick<Files, 'deflate'>,
  ) {
    this.#records = new RecordBlockEncoder(files);
    this.#handle = handle;
    this.#number = number;
    this.#config = config;
    this.#bloom = newBloom(transactionsMax);
  }

  get lastKey(): Key {
    return this.#lastKey;
  }

  /** True when the caller should await `drain`. */
  get isFull(): boolean {
    return this.#bufferedBytes >= this.#config.ioChunkBytes;
  }

  /** If the key's index holds only the expiry time, `value` may still be the whole record. */
  add(key: Key, value: Uint8Array): void {
    if (key <= this.#lastKey) throw new Error('the keys of a history file must ascend');
    const hasRecord = isKeyByExpiry(key);
    // A large record gets its own block, or reading a small neighbour would cost as much as reading
    // the large one.
    const needsOwnBlock = hasRecord && value.length >= this.#config.blockBytes;
    if (needsOwnBlock || !key.startsWith(this.#keyPrefix)) this.#endBlock();
    if (this.#pairs.length === 0) {
      this.#firstKey = key;
      this.#keyPrefix = key.slice(0, groupBytesOf(key));
    }
    const expiryMs = expiryOfValue(value);
    this.#pairs.add(key, value, hasRecord ? value.length : EXPIRY_BYTES);
    this.#lastKey = key;
    this.#lastExpiryMs = Math.max(this.#lastExpiryMs, expiryMs);
    if (isKeyByGid(key)) this.#count(key, expiryMs);
    if (this.#pairs.length >= this.#config.blockBytes / (hasRecord ? 1 : 4)) this.#endBlock();
  }

  /**
   * Copies a block of another file unchanged. Not for blocks of the gid index, whose keys must be
   * added to the Bloom filter.
   */
  copy(block: Buffer, stats: BlockStats): void {
    assertThat(stats.lastKey > this.#lastKey, 'the blocks of a history file ascend');
    assertThat(block.length === stats.bytes, 'a copied block has the size that the index records');
    this.#endBlock();
    this.#lastKey = stats.lastKey;
    this.#queued.push({ ...stats, block });
    this.#bufferedBytes += block.length;
  }

  async drain(): Promise<void> {
    await this.#write(await this.#takeQueued());
  }

  /** Resolves when the content is durable. The caller syncs the directory. */
  async finish(): Promise<HistoryFile> {
    this.#endBlock();
    const last = await this.#takeQueued();
    const block = encodeBlock('index', encodeIndex(this.#stats, this.#blocks, this.#bloom));
    await this.#write([...last, block]);
    await this.#handle.datasync();
    const entry = {
      number: this.#number,
      bytes: this.#offset,
      indexOffset: this.#offset - block.length,
      indexChecksum: checksumOfBlock(block),
    };
    const index = new FileIndex(contentOfBlock(block));
    assertThat(
      index.offsetOf(index.blockCount) === entry.indexOffset,
      'the index covers exactly the blocks that were written',
    );
    return new HistoryFile(this.#handle, entry, index);
  }

  /** Waits for the queued blocks, and adds them to the index. */
  async #takeQueued(): Promise<readonly Buffer[]> {
    const queued = this.#queued;
    this.#queued = [];
    this.#bufferedBytes = 0;
    const blocks: Buffer[] = [];
    for (const { block: encoding, ...stats } of queued) {
      const block = await encoding;
      this.#blocks.push({ ...stats, bytes: block.length, checksum: checksumOfBlock(block) });
      blocks.push(block);
    }
    return blocks;
  }

  async #write(blocks: readonly Buffer[]): Promise<void> {
    const bytes = Buffer.concat(blocks);
    const offset = this.#offset;
    this.#offset += bytes.length;
    await this.#handle.writeAt(offset, bytes);
  }

  #count(key: Key, expiryMs: number): void {
    const stats = this.#stats;
    this.#hash.take(key, 1);
    addToBloom(this.#bloom, this.#hash);
    stats.transactionCount += 1;
    stats.firstExpiryMs = Math.min(stats.firstExpiryMs, expiryMs);
    stats.lastExpiryMs = Math.max(stats.lastExpiryMs, expiryMs);
  }

  #endBlock(): void {
    if (this.#pairs.length === 0) return;
    const content = this.#pairs.take();
    const isDeflated =
      isKeyByExpiry(this.#firstKey) && content.length <= deflatedBytesMax(this.#config);
    const block = isDeflated ? this.#records.encode(content) : encodeBlock('pairs', content);
    this.#queued.push({
      block,
      lastExpiryMs: this.#lastExpiryMs,
      lowerBound: this.#firstKey,
      lastKey: this.#lastKey,
    });
    this.#lastExpiryMs = 0;
    this.#bufferedBytes += content.length;
  }
}
