// The history files of one state. Each flush adds the records that it has, merges keep the files
// few, and the watermark drops whole files. Which files a node has is its own affair: only the
// records are the same on all nodes.
//
// Invariants
//   HF1. A file and its name are durable before a manifest names it. The manifest is written in the
//        batch of a flush, so the files always fit the live state and the applied index.
//   HF2. A file is deleted only when a durable manifest no longer names it.
//   HF3. Only a watermark that is flushed removes anything. After a crash, the entries behind the
//        flush are applied again, and until then their records exist.
//   HF4. Readers keep the files that they began with.

import type { Key, KeyRange } from '../state/index.ts';
import type { HistoryFolder } from './folder.ts';
import { type FileEntry, HistoryFile } from './history-file.ts';
import { Lookup } from './lookup.ts';
import type { Pair } from './records.ts';
import { scanFiles } from './scan.ts';

export interface Manifest {
  readonly watermarkMs: number;
  readonly files: readonly FileEntry[];
}

export const EMPTY_MANIFEST: Manifest = { watermarkMs: 0, files: [] };

export interface HistoryMetrics {
  readonly fileCount: number;
  readonly bytes: number;
  /** With the expired ones in files that are not dropped yet. */
  readonly transactionCount: number;
  readonly indexBytes: number;
}

/** The files of one moment. Must be closed. */
export interface HistoryView {
  readonly files: readonly HistoryFile[];
  /** The flushed one. */
  readonly watermarkMs: number;
  close(): Promise<void>;
}

export interface PageBounds extends KeyRange {
  readonly limit: number;
  readonly bytesMax?: number;
}

export class History {
  readonly folder: HistoryFolder;
  readonly #lookup: Lookup;
  #files: readonly HistoryFile[];
  /** Written by the flush in progress. */
  #staged: HistoryFile[] = [];
  /** Replaced or expired, but a manifest may still name them. */
  #retired: HistoryFile[] = [];
  #flushedWatermarkMs: number;

  private constructor(folder: HistoryFolder, files: readonly HistoryFile[], watermarkMs: number) {
    this.folder = folder;
    this.#files = files;
    this.#flushedWatermarkMs = watermarkMs;
    this.#lookup = new Lookup(folder.config.cacheBytesMax);
  }

  /** Changes no file. @throws {HistoryDamage}, or that no descriptors are left */
  static async open(folder: HistoryFolder, manifest: Manifest): Promise<History> {
    const files: HistoryFile[] = [];
    try {
      for (const entry of manifest.files)
        files.push(await HistoryFile.open(folder.files, folder.directory, entry));
    } catch (error) {
      await releaseAll(files);
      throw error;
    }
    return new History(folder, files, manifest.watermarkMs);
  }

  get files(): readonly HistoryFile[] {
    return this.#files;
  }

  get flushedWatermarkMs(): number {
    return this.#flushedWatermarkMs;
  }

  metrics(): HistoryMetrics {
    const sum = (of: (file: HistoryFile) => number): number =>
      this.#files.reduce((total, file) => total + of(file), 0);
    return {
      fileCount: this.#files.length,
      bytes: sum(({ entry }) => entry.bytes),
      transactionCount: sum(({ index }) => index.transactionCount),
      indexBytes: sum(({ index }) => index.bytes),
    };
  }

  // ------------------------------------------------------------------------------------- reading

  /** False: no file has the gid of `key`. */
  mayHave(key: Key): boolean {
    return this.#lookup.candidates(this.#files, key).length > 0;
  }

  /** @throws {HistoryDamage} */
  getSync(key: Key, watermarkMs: number): Uint8Array | undefined {
    const files = this.#lookup.candidates(this.#files, key);
    return files.length === 0 ? undefined : this.#lookup.findSync(files, key, watermarkMs);
  }

  /** @throws {HistoryDamage} */
  async get(key: Key, watermarkMs: number): Promise<Uint8Array | undefined> {
    const view = this.view(this.#lookup.candidates(this.#files, key));
    try {
      return await this.#lookup.find(view.files, key, watermarkMs);
    } finally {
      await view.close();
    }
  }

  /** Of the files as they are at the call. @throws {HistoryDamage} */
  async range(page: PageBounds, watermarkMs: number): Promise<readonly Pair[]> {
    const { gte, lt, limit } = page;
    const pairs: Pair[] = [];
    let bytesLeft = page.bytesMax ?? Number.POSITIVE_INFINITY;
    const view = this.view(this.#files.filter(({ index }) => index.lastExpiryMs > watermarkMs));
    try {
      await scanFiles(view.files, { gte, lt, watermarkMs, runBytes: 0 }, (key, value) => {
        bytesLeft -= key.length + value.length;
        return pairs.push([key, value]) < limit && bytesLeft > 0;
      });
      return pairs;
    } finally {
      await view.close();
    }
  }

  view(files = this.#files): HistoryView {
    for (const file of files) file.acquire();
    return { files, watermarkMs: this.#flushedWatermarkMs, close: () => releaseAll(files) };
  }

  // ------------------------------------------------------------------------ the steps of a flush

  /** Writes files that no reader sees yet (HF1), and resolves to their size. */
  async stage(records: Iterable<Pair>, nowMs: number, pause: () => Promise<void>): Promise<number> {
    for await (const file of this.folder.writeRecords(records, nowMs, pause))
      this.#staged.push(file);
    await this.folder.sync();
    return this.#staged.reduce((sum, { entry }) => sum + entry.bytes, 0);
  }

  /** For the batch that flushes `watermarkMs`. */
  manifest(watermarkMs: number): Manifest {
    const kept = [...this.#files, ...this.#staged].filter((file) => isKept(file, watermarkMs));
    return { watermarkMs, files: kept.map(({ entry }) => entry) };
  }

  /** The batch is written. A merge may have ended since its manifest was made. */
  commit({ watermarkMs }: Manifest): void {
    const all = [...this.#files, ...this.#staged];
    this.#staged = [];
    this.#flushedWatermarkMs = watermarkMs;
    this.#files = all.filter((file) => isKept(file, watermarkMs));
    this.#retired.push(...all.filter((file) => !isKept(file, watermarkMs)));
  }

  /** Deletes what the last manifest, which is durable, does not name (HF2). */
  async deleteRetired(manifest: Manifest): Promise<void> {
    const named = new Set(manifest.files.map(({ number }) => number));
    const unnamed = this.#retired.filter(({ entry }) => !named.has(entry.number));
    this.#retired = this.#retired.filter(({ entry }) => named.has(entry.number));
    for (const file of unnamed) {
      await this.folder.remove(file.path);
      await file.release();
    }
  }

  get hasRetired(): boolean {
    return this.#retired.length > 0;
  }

  /** `output` is durable, and has the records of `inputs`. Some of those may have expired since. */
  replace(inputs: readonly HistoryFile[], output: HistoryFile): void {
    this.#retired.push(...this.#files.filter((file) => inputs.includes(file)));
    this.#files = [...this.#files.filter((file) => !inputs.includes(file)), output];
  }

  /** Views stay readable. */
  async close(): Promise<void> {
    const all = [...this.#files, ...this.#staged.splice(0), ...this.#retired.splice(0)];
    await releaseAll(all);
  }
}

function isKept({ index }: HistoryFile, watermarkMs: number): boolean {
  return index.lastExpiryMs > watermarkMs;
}

async function releaseAll(files: readonly HistoryFile[]): Promise<void> {
  await Promise.all(files.map((file) => file.release()));
}
