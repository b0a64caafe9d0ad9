// One open file of the history (docs/reference/glossary.md). Every block that is read is verified against its
// own checksum and against the one in the index, which also catches a block in the wrong place.

import type { Buffer } from 'node:buffer';
import type { FileHandle, Files } from '../log/index.ts';
import { checksumOfBlock, contentOfBlock, kindOfBlock, splitBlocks } from './block.ts';
import { HistoryDamage, readFailure } from './errors.ts';
import { type FileEntry, FileIndex } from './file-index.ts';
import { rebuildIndex } from './rebuild-index.ts';

export type HistoryFiles = Pick<
  Files,
  'open' | 'remove' | 'list' | 'syncDirectory' | 'freeBytes' | 'deflate'
>;

const FILE_NAME = /^history-(\d+)$/;

export function historyPath(directory: string, number: number): string {
  return `${directory}/history-${String(number).padStart(10, '0')}`;
}

/** Returns undefined for other kinds of files. */
export function fileNumberOf(name: string): number | undefined {
  const digits = FILE_NAME.exec(name)?.[1];
  return digits === undefined ? undefined : Number(digits);
}

export class HistoryFile {
  readonly entry: FileEntry;
  readonly index: FileIndex;
  /** Called when a read finds wrong bytes. The other blocks stay readable. */
  onDamage: (error: HistoryDamage) => void = () => undefined;
  readonly #handle: FileHandle;
  /** The reference count, including the owner's reference. */
  #refCount = 1;

  constructor(handle: FileHandle, entry: FileEntry, index: FileIndex) {
    this.#handle = handle;
    this.entry = entry;
    this.index = index;
  }

  /** @throws {HistoryDamage} if the file is corrupt, or the I/O error. */
  static open(files: HistoryFiles, directory: string, entry: FileEntry): Promise<HistoryFile> {
    return openWith(files, directory, entry, readIndex);
  }

  /**
   * For a file that `open` rejects: rebuilds the index from the data blocks, which is slow. Throws
   * like `open`.
   */
  static openWithoutIndex(
    files: HistoryFiles,
    directory: string,
    entry: FileEntry,
  ): Promise<HistoryFile> {
    return openWith(files, directory, entry, rebuildIndex);
  }

  get path(): string {
    return this.#handle.path;
  }

  /** Takes a reference, which keeps the file readable until `release`, even if it is deleted. */
  acquire(): this {
    this.#refCount += 1;
    return this;
  }

  async release(): Promise<void> {
    this.#refCount -= 1;
    // Everything was synced before, so a failure loses nothing.
    if (this.#refCount === 0) await this.#handle.close().catch(() => undefined);
  }

  /** The blocks from `from` up to `to`, as they are stored. @throws {HistoryDamage} */
  async read(from: number, to: number): Promise<{ bytes: Uint8Array; blocks: readonly Buffer[] }> {
    const offset = this.index.offsetOf(from);
    try {
      const length = this.index.offsetOf(to) - offset;
      const bytes = await this.#withReference((handle) => handle.readAt(offset, length));
      return { bytes, blocks: this.#verified(bytes, from, to) };
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /** For command execution, which is synchronous. @throws {HistoryDamage} */
  readSync(from: number, to: number): readonly Buffer[] {
    const offset = this.index.offsetOf(from);
    try {
      const bytes = this.#handle.readAtSync(offset, this.index.offsetOf(to) - offset);
      return this.#verified(bytes, from, to);
    } catch (error) {
      throw this.#failure(error);
    }
  }

  /**
   * Rereads the index from disk, where it may have changed since opening. @throws {HistoryDamage}
   */
  async readIndexBlock(): Promise<Buffer> {
    try {
      return await this.#withReference((handle) => readIndexBlock(handle, this.entry));
    } catch (error) {
      throw this.#failure(error);
    }
  }

  #failure(error: unknown): Error {
    const failure = readFailure(this.path, error);
    if (failure instanceof HistoryDamage) this.onDamage(failure);
    return failure;
  }

  /**
   * Holds a reference during the read: an aborted snapshot may still be reading, and a closed
   * descriptor may belong to another file by then.
   */
  async #withReference<T>(read: (handle: FileHandle) => Promise<T>): Promise<T> {
    if (this.#refCount === 0) throw new Error('it is closed');
    this.acquire();
    try {
      return await read(this.#handle);
    } finally {
      await this.release();
    }
  }

  #verified(bytes: Uint8Array, from: number, to: number): readonly Buffer[] {
    const blocks = splitBlocks(bytes);
    const matchesIndex = (block: Buffer, at: number): boolean =>
      checksumOfBlock(block) === this.index.checksumOf(from + at);
    if (blocks.length !== to - from || !blocks.every(matchesIndex))
      throw new HistoryDamage(`blocks ${from} to ${to} are not those of the index`);
    return blocks;
  }
}

async function openWith(
  files: HistoryFiles,
  directory: string,
  entry: FileEntry,
  indexOf: (handle: FileHandle, entry: FileEntry) => Promise<FileIndex>,
): Promise<HistoryFile> {
  const path = historyPath(directory, entry.number);
  let handle: FileHandle | undefined;
  try {
    handle = await files.open(path, 'read');
    return new HistoryFile(handle, entry, await indexOf(handle, entry));
  } catch (error) {
    await handle?.close().catch(() => undefined);
    throw readFailure(path, error);
  }
}

async function readIndex(handle: FileHandle, entry: FileEntry): Promise<FileIndex> {
  const size = await handle.size();
  if (size !== entry.bytes) throw new HistoryDamage(`it has ${size} of ${entry.bytes} bytes`);
  return new FileIndex(contentOfBlock(await readIndexBlock(handle, entry)));
}

async function readIndexBlock(handle: FileHandle, entry: FileEntry): Promise<Buffer> {
  const { bytes, indexOffset, indexChecksum } = entry;
  const [block] = splitBlocks(await handle.readAt(indexOffset, bytes - indexOffset));
  if (!block || checksumOfBlock(block) !== indexChecksum || kindOfBlock(block) !== 'index')
    throw new HistoryDamage('its index is not the one that was written');
  return block;
}
