// Writes any number of records into new history files (docs/reference/glossary.md), with a bounded number in
// memory.

import type { HistoryFolder } from './folder.ts';
import type { HistoryFile } from './history-file.ts';
import type { Pair } from './records.ts';

/** Buffered records are written when they reach this multiple of `ioChunkBytes`. */
const BUFFERED_CHUNKS_MAX = 64;

export class RecordWriter {
  readonly #folder: HistoryFolder;
  readonly #nowMs: number;
  readonly #pause: () => Promise<void>;
  readonly #files: HistoryFile[] = [];
  #buffered: Pair[] = [];
  #bufferedBytes = 0;
  #count = 0;

  constructor(folder: HistoryFolder, nowMs: number, pause: () => Promise<void>) {
    this.#folder = folder;
    this.#nowMs = nowMs;
    this.#pause = pause;
  }

  /** The number of records added. */
  get count(): number {
    return this.#count;
  }

  async add(records: readonly Pair[]): Promise<void> {
    for (const record of records) {
      this.#buffered.push(record);
      this.#bufferedBytes += record[1].length;
    }
    this.#count += records.length;
    if (this.#bufferedBytes >= BUFFERED_CHUNKS_MAX * this.#folder.config.ioChunkBytes)
      await this.#write();
  }

  /** Resolves when the files and their names are durable. */
  async finish(): Promise<void> {
    await this.#write();
    if (this.#files.length > 0) await this.#folder.sync();
  }

  /** The caller owns the open files from now on. */
  take(): readonly HistoryFile[] {
    return this.#files.splice(0);
  }

  /** Deletes the files that were not taken. */
  async discard(): Promise<void> {
    for (const file of this.take()) {
      await file.release();
      await this.#folder.remove(file.path);
    }
  }

  async #write(): Promise<void> {
    const records = this.#buffered;
    this.#buffered = [];
    this.#bufferedBytes = 0;
    for await (const file of this.#folder.writeRecords(records, this.#nowMs, this.#pause))
      this.#files.push(file);
  }
}
