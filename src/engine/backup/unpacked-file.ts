// Reads a compressed or encrypted file by offsets into its plain content. It is made for sequential
// reads: seeking backwards unpacks the file again from the beginning.

import { Buffer } from 'node:buffer';
import { type BackupKey, unpacked } from './packing.ts';
import type { ReadableFile } from './types.ts';

const READ_BYTES = 256 * 1_024;

export class UnpackedFile implements ReadableFile {
  readonly path: string;
  readonly #file: ReadableFile;
  readonly #openContent: () => AsyncGenerator<Uint8Array, void>;
  #content: AsyncGenerator<Uint8Array, void>;
  /** What has been unpacked from `#offset` on. */
  #buffered: Uint8Array[] = [];
  #offset = 0;
  #endOffset = 0;

  constructor(file: ReadableFile, layer: 'gzip' | 'age', keys: readonly BackupKey[]) {
    this.path = file.path;
    this.#file = file;
    this.#openContent = () => unpacked(layer, file.path, chunksOf(file), keys);
    this.#content = this.#openContent();
  }

  async readAt(offset: number, length: number): Promise<Uint8Array> {
    if (offset < this.#offset) {
      await this.#content.return();
      this.#content = this.#openContent();
      [this.#buffered, this.#offset, this.#endOffset] = [[], 0, 0];
    }
    this.#dropBefore(offset);
    while (this.#endOffset < offset + length) {
      const { done, value } = await this.#content.next();
      if (done) break;
      this.#buffered.push(value);
      this.#endOffset += value.length;
      this.#dropBefore(offset);
    }
    const bytes = Math.min(this.#endOffset, offset + length) - this.#offset;
    return Buffer.concat(this.#buffered, bytes).subarray(offset - this.#offset);
  }

  async close(): Promise<void> {
    await this.#content.return().finally(() => this.#file.close());
  }

  #dropBefore(offset: number): void {
    for (let [first] = this.#buffered; first && this.#offset + first.length <= offset; ) {
      this.#offset += first.length;
      this.#buffered.shift();
      [first] = this.#buffered;
    }
  }
}

async function* chunksOf(file: ReadableFile): AsyncGenerator<Uint8Array, void> {
  for (let offset = 0; ; ) {
    const piece = await file.readAt(offset, READ_BYTES);
    if (piece.length === 0) return;
    offset += piece.length;
    yield piece;
  }
}
