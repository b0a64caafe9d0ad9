// Creates and deletes the history files (docs/reference/glossary.md) in one state directory. The manifest is
// the stored list of the files that are in use.

import type { FileHandle } from '../log/index.ts';
import type { HistoryConfig } from './config.ts';
import type { FileEntry } from './file-index.ts';
import { FileWriter } from './file-writer.ts';
import { fileNumberOf, HistoryFile, type HistoryFiles, historyPath } from './history-file.ts';
import { divideByExpiry, type Pair, writeRecords } from './records.ts';

export class HistoryFolder {
  readonly files: HistoryFiles;
  readonly directory: string;
  readonly config: HistoryConfig;
  readonly #manifestNumbers: ReadonlySet<number>;
  #lastNumber: number;
  #orphansDeleted: Promise<void> | undefined;

  /** `manifestNumbers` are the numbers of the files that the manifest lists. */
  constructor(
    files: HistoryFiles,
    directory: string,
    manifestNumbers: number[],
    config: HistoryConfig,
  ) {
    this.files = files;
    this.directory = directory;
    this.config = config;
    this.#manifestNumbers = new Set(manifestNumbers);
    // Starts after the manifest's numbers, so that the number of a missing file is not reused.
    this.#lastNumber = manifestNumbers.reduce((max, number) => Math.max(max, number), 0);
  }

  /** Deletes the files that the manifest does not list, which a crash has left. Runs only once. */
  deleteOrphans(): Promise<void> {
    this.#orphansDeleted ??= this.#deleteOrphans().catch((error: unknown) => {
      this.#orphansDeleted = undefined;
      throw error;
    });
    return this.#orphansDeleted;
  }

  async create(): Promise<{ readonly handle: FileHandle; readonly number: number }> {
    await this.deleteOrphans();
    this.#lastNumber += 1;
    const number = this.#lastNumber;
    return { handle: await this.files.open(historyPath(this.directory, number), 'create'), number };
  }

  /** Writes one file, and resolves when its content is durable. A failure removes the file. */
  async write(
    transactionsMax: number,
    fill: (writer: FileWriter) => Promise<void>,
  ): Promise<HistoryFile> {
    const { handle, number } = await this.create();
    try {
      const writer = new FileWriter(handle, number, transactionsMax, this.config, this.files);
      await fill(writer);
      return await writer.finish();
    } catch (error) {
      await handle.close().catch(() => undefined);
      await this.remove(handle.path);
      throw error;
    }
  }

  /**
   * Like `write`, but `fill` writes the empty file through a handle of its own. If that yields no
   * file that can be opened, the result is undefined, and the file is removed.
   */
  async writeElsewhere(
    fill: (number: number) => Promise<FileEntry | undefined>,
  ): Promise<HistoryFile | undefined> {
    const { handle, number } = await this.create();
    let file: HistoryFile | undefined;
    try {
      await handle.close();
      const entry = await fill(number);
      if (entry !== undefined)
        file = await HistoryFile.open(this.files, this.directory, entry).catch(() => undefined);
      return file;
    } finally {
      if (file === undefined) await this.remove(handle.path);
    }
  }

  /** Yields each file when its content is durable. */
  async *writeRecords(
    records: Iterable<Pair>,
    nowMs: number,
    pause: () => Promise<void>,
  ): AsyncGenerator<HistoryFile, void> {
    for (const list of divideByExpiry(records, nowMs, this.config)) {
      yield await this.write(list.length, (writer) => writeRecords(writer, list, pause));
    }
  }

  /** Syncs the directory, which makes the directory entries of new files durable. */
  sync(): Promise<void> {
    return this.files.syncDirectory(this.directory);
  }

  /** If the removal fails, the file is deleted after the next start. */
  remove(path: string): Promise<void> {
    return this.files.remove(path).catch(() => undefined);
  }

  async #deleteOrphans(): Promise<void> {
    for (const name of await this.files.list(this.directory)) {
      const number = fileNumberOf(name);
      if (number === undefined) continue;
      this.#lastNumber = Math.max(this.#lastNumber, number);
      if (!this.#manifestNumbers.has(number)) await this.files.remove(`${this.directory}/${name}`);
    }
  }
}
