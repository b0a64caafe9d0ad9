// The history: immutable files of finished transactions, kept beside the live state in LevelDB. A
// manifest lists the files. Each flush of the store adds its finished transactions, merges keep the
// files few, and files are dropped whole once the watermark (docs/reference/glossary.md) passes them. The
// files differ from node to node: only the records are the same on all.
//
// Invariants
//   HF1. A file and its directory entry are durable before a manifest lists it. The manifest is
//        written in a flush's LevelDB batch, so the files always match the live state and the
//        applied index.
//   HF2. A file is deleted only when a durable manifest no longer names it.
//   HF3. Only a flushed watermark or erasure removes anything. After a crash, the log entries since the flush
//        are applied again, and the records that they expire must exist until then.
//   HF4. Readers keep the files that they began with.
//   HF5. A damaged or lost file stays in the manifest until it is repaired or has expired. Reading
//        what it may hold fails, and never reports it as absent.

import { assertThat } from '../../raft/index.ts';
import { expiryOfValue, type Key, type KeyRange } from '../state/index.ts';
import { type DamagedFile, expiryRangeOf, mayOverlap, UNKNOWN_STATS } from './damage.ts';
import { HistoryDamage } from './errors.ts';
import type { FileEntry, FileStats } from './file-index.ts';
import type { HistoryFolder } from './folder.ts';
import { BYTES_PER_GID, GidFilter } from './gid-filter.ts';
import { HistoryFile, historyPath } from './history-file.ts';
import { Lookup } from './lookup.ts';
import type { Pair } from './records.ts';
import { scanFiles } from './scan.ts';

export interface ManifestEntry {
  readonly entry: FileEntry;
  /**
   * The statistics show what is missing if the file is lost. Undefined in manifests before 0.15.
   */
  readonly stats: FileStats | undefined;
}

/** The stored list of history files. Records have expired up to the time `watermarkMs`. */
export interface Manifest {
  readonly watermarkMs: number;
  readonly files: readonly ManifestEntry[];
}

export const EMPTY_MANIFEST: Manifest = { watermarkMs: 0, files: [] };

export interface HistoryMetrics {
  readonly fileCount: number;
  readonly bytes: number;
  /** Includes expired transactions in files that are not dropped yet. */
  readonly transactionCount: number;
  readonly indexBytes: number;
  readonly damagedFileCount: number;
}

/** What a node gains when a file is deleted. */
export interface HistoryFileSize {
  readonly lastExpiryMs: number;
  readonly diskBytes: number;
  readonly memoryBytes: number;
}

/** A snapshot of the file list, which keeps the files open. Must be closed. */
export interface HistoryView {
  readonly files: readonly HistoryFile[];
  /** The damaged files of the whole history, including lost ones. */
  readonly damaged: readonly DamagedFile[];
  /** The flushed watermark. */
  readonly watermarkMs: number;
  close(): Promise<void>;
}

export interface PageBounds extends KeyRange {
  readonly limit: number;
  readonly bytesMax?: number;
  /** Skips the pairs of erased records. */
  readonly isHidden?: ((key: Key, value: Uint8Array) => boolean) | undefined;
}

/** The pairs of a range that can be read, and the ranges in which others may be missing. */
export interface ReadablePairs {
  readonly pairs: readonly Pair[];
  /** True if `pairs` was cut off at a limit of the page. */
  readonly isCut: boolean;
  readonly gaps: readonly KeyRange[];
}

/** A file that is no longer in use. A lost one has nothing to release. */
interface RetiredFile {
  readonly entry: FileEntry;
  readonly file: HistoryFile | undefined;
}

/** The set of immutable files that hold the finished transactions. */
export class History {
  readonly folder: HistoryFolder;
  /** Called once for each file whose damage is found after `open`. */
  onDamage: (damaged: DamagedFile) => void = () => undefined;
  readonly #gids: GidFilter;
  readonly #lookup: Lookup;
  /** Includes damaged files, unless they are lost. */
  #files: readonly HistoryFile[] = [];
  #damaged: readonly DamagedFile[] = [];
  /** Files written by the flush in progress. */
  #staged: HistoryFile[] = [];
  /** Files that were replaced or have expired, but that a manifest may still name. */
  #retired: RetiredFile[] = [];
  #flushedWatermarkMs: number;
  #hasUnflushedRepair = false;

  private constructor(folder: HistoryFolder, watermarkMs: number) {
    this.folder = folder;
    this.#flushedWatermarkMs = watermarkMs;
    this.#gids = new GidFilter(folder.config);
    this.#lookup = new Lookup(folder.config);
  }

  /** Changes no file. Damage is no error (HF5). @throws what reading throws. */
  static async open(folder: HistoryFolder, manifest: Manifest): Promise<History> {
    const history = new History(folder, manifest.watermarkMs);
    try {
      for (const listed of manifest.files) await history.#open(listed);
    } catch (error) {
      await history.close();
      throw error;
    }
    return history;
  }

  async #open({ entry, stats = UNKNOWN_STATS }: ManifestEntry): Promise<void> {
    const { files, directory } = this.folder;
    const opened = await HistoryFile.open(files, directory, entry).catch(asDamage);
    if (opened instanceof HistoryFile) {
      this.#add([opened]);
      return;
    }
    const file = await HistoryFile.openWithoutIndex(files, directory, entry).catch(asDamage);
    if (file instanceof HistoryFile) {
      this.#add([file]);
      this.markDamaged(file, opened);
    } else {
      this.#damaged = [...this.#damaged, { entry, stats, file: undefined, reason: opened.message }];
    }
  }

  get files(): readonly HistoryFile[] {
    return this.#files;
  }

  get damaged(): readonly DamagedFile[] {
    return this.#damaged;
  }

  get healthyFiles(): readonly HistoryFile[] {
    return this.#files.filter(
      (file) => !this.#damaged.some((candidate) => candidate.file === file),
    );
  }

  get flushedWatermarkMs(): number {
    return this.#flushedWatermarkMs;
  }

  /** True if a flush is needed even if nothing was applied. */
  get hasUnflushedRepair(): boolean {
    return this.#hasUnflushedRepair;
  }

  metrics(): HistoryMetrics {
    const sum = (of: (file: HistoryFile) => number): number =>
      this.#files.reduce((total, file) => total + of(file), 0);
    return {
      fileCount: this.#files.length,
      bytes: sum(({ entry }) => entry.bytes),
      transactionCount: sum(({ index }) => index.transactionCount),
      indexBytes: sum(({ index }) => index.bytes) + this.#gids.bytes,
      damagedFileCount: this.#damaged.length,
    };
  }

  fileSizes(): readonly HistoryFileSize[] {
    return this.#files.map(({ entry, index }) => ({
      lastExpiryMs: index.lastExpiryMs,
      diskBytes: entry.bytes,
      memoryBytes: index.bytes + BYTES_PER_GID * index.transactionCount,
    }));
  }

  // ------------------------------------------------------------------------------------- reading

  /** False if no file that can be opened has the gid of `key`. */
  mayHave(key: Key): boolean {
    return this.#gids.candidates(this.#files, key).length > 0;
  }

  /** @throws {HistoryDamage} if the key is not found, but may be in a damaged block or file. */
  getSync(key: Key, watermarkMs: number): Uint8Array | undefined {
    let damage = this.#lossReason(watermarkMs);
    for (const file of this.#gids.candidates(this.#files, key)) {
      try {
        const record = this.#lookup.findSync(file, key, watermarkMs);
        if (record !== undefined) return record;
      } catch (error) {
        damage = asDamage(error).message;
      }
    }
    if (damage !== undefined) throw new HistoryDamage(damage);
    return undefined;
  }

  /** Throws like `getSync`. */
  async get(key: Key, watermarkMs: number): Promise<Uint8Array | undefined> {
    let damage = this.#lossReason(watermarkMs);
    const view = this.view(this.#gids.candidates(this.#files, key));
    try {
      for (const file of view.files) {
        const record = await this.#lookup.find(file, key, watermarkMs).catch(asDamage);
        if (record instanceof HistoryDamage) damage = record.message;
        else if (record !== undefined) return record;
      }
    } finally {
      await view.close();
    }
    if (damage !== undefined) throw new HistoryDamage(damage);
    return undefined;
  }

  /** Each file with an unexpired record of `key`, and its expiry. @throws {HistoryDamage} */
  async locate(key: Key): Promise<readonly (readonly [HistoryFile, number])[]> {
    const view = this.view(this.#gids.candidates(this.#files, key));
    try {
      const found: [HistoryFile, number][] = [];
      for (const file of view.files) {
        const record = await this.#lookup.find(file, key, view.watermarkMs);
        if (record !== undefined) found.push([file, expiryOfValue(record)]);
      }
      return found;
    } finally {
      await view.close();
    }
  }

  /** Reads the files as of the call. @throws {HistoryDamage} */
  async range(page: PageBounds, watermarkMs: number): Promise<readonly Pair[]> {
    const lost = this.#unexpiredLostFiles(watermarkMs).find((candidate) =>
      mayOverlap(candidate, page),
    );
    if (lost !== undefined) throw new HistoryDamage(lost.reason);
    return (await this.#scan(this.#files, page, watermarkMs)).pairs;
  }

  /** Like `range`, for the expiry index, but skips damage. `except` counts as an empty file. */
  async readable(
    page: PageBounds,
    watermarkMs: number,
    except?: DamagedFile,
  ): Promise<ReadablePairs> {
    const lost = this.#unexpiredLostFiles(watermarkMs).filter((candidate) => candidate !== except);
    const gaps = lost.map(({ stats }) => expiryRangeOf(stats));
    const files = this.#files.filter((file) => file !== except?.file);
    const scanned = await this.#scan(files, page, watermarkMs, (gap) => gaps.push(gap));
    return { ...scanned, gaps };
  }

  view(files = this.#files): HistoryView {
    for (const file of files) file.acquire();
    return {
      files,
      damaged: this.#damaged,
      watermarkMs: this.#flushedWatermarkMs,
      close: () => releaseAll(files),
    };
  }

  async #scan(
    files: readonly HistoryFile[],
    { gte, lt, limit, bytesMax = Number.POSITIVE_INFINITY, isHidden }: PageBounds,
    watermarkMs: number,
    onGap?: (gap: KeyRange) => void,
  ): Promise<Omit<ReadablePairs, 'gaps'>> {
    const pairs: Pair[] = [];
    let remainingBytes = bytesMax;
    const isCut = (): boolean => pairs.length >= limit || remainingBytes <= 0;
    const take = (key: Key, value: Uint8Array): boolean => {
      if (isHidden?.(key, value) === true) return true;
      remainingBytes -= key.length + value.length;
      pairs.push([key, value]);
      return !isCut();
    };
    const view = this.view(files.filter((file) => isUnexpired(file.index, watermarkMs)));
    try {
      await scanFiles(view.files, { gte, lt, watermarkMs, ioChunkBytes: 0 }, take, onGap);
      return { pairs, isCut: isCut() };
    } finally {
      await view.close();
    }
  }

  #unexpiredLostFiles(watermarkMs: number): readonly DamagedFile[] {
    return this.#damaged.filter(
      ({ file, stats }) => file === undefined && isUnexpired(stats, watermarkMs),
    );
  }

  /** The cause of the loss of an unexpired file, which may have held any gid. Undefined if none. */
  #lossReason(watermarkMs: number): string | undefined {
    return this.#damaged.length === 0
      ? undefined
      : this.#unexpiredLostFiles(watermarkMs)[0]?.reason;
  }

  // ------------------------------------------------------------------------ the steps of a flush

  /** Writes files that no reader sees yet (HF1), and resolves to their size. */
  async stage(records: Iterable<Pair>, nowMs: number, pause: () => Promise<void>): Promise<number> {
    assertThat(this.#staged.length === 0, 'the files of the previous flush are committed');
    for await (const file of this.folder.writeRecords(records, nowMs, pause))
      this.#staged.push(file);
    await this.folder.sync();
    return this.#staged.reduce((sum, { entry }) => sum + entry.bytes, 0);
  }

  /** The manifest for the batch that flushes `watermarkMs`. */
  manifest(watermarkMs: number): Manifest {
    assertThat(watermarkMs >= this.#flushedWatermarkMs, 'the watermark never decreases');
    this.#hasUnflushedRepair = false;
    const open = [...this.#files, ...this.#staged].map(({ entry, index }) => ({
      entry,
      stats: index,
    }));
    const kept = open.filter(({ stats }) => isUnexpired(stats, watermarkMs));
    const lost = this.#unexpiredLostFiles(watermarkMs).map(({ entry, stats }) => ({
      entry,
      stats: stats === UNKNOWN_STATS ? undefined : stats,
    }));
    return { watermarkMs, files: [...kept, ...lost] };
  }

  /**
   * Call once the flush's batch is written. A merge or repair may have ended since the manifest.
   */
  commit({ watermarkMs }: Manifest): void {
    this.#add(this.#staged.splice(0));
    this.#flushedWatermarkMs = watermarkMs;
    this.#retire(this.#files.filter(({ index }) => !isUnexpired(index, watermarkMs)));
    for (const damaged of this.#damaged)
      if (!isUnexpired(damaged.stats, watermarkMs)) this.#retireLost(damaged);
  }

  /** Deletes what the last manifest, which is durable, does not name (HF2). */
  async deleteRetired(manifest: Manifest): Promise<void> {
    const listed = new Set(manifest.files.map(({ entry }) => entry.number));
    const unlisted = this.#retired.filter(({ entry }) => !listed.has(entry.number));
    const inUse = new Set(this.#files.map(({ entry }) => entry.number));
    assertThat(
      unlisted.every(({ entry }) => !inUse.has(entry.number)),
      'no file in use is deleted (HF2)',
    );
    this.#retired = this.#retired.filter(({ entry }) => listed.has(entry.number));
    for (const { entry, file } of unlisted) {
      await this.folder.remove(historyPath(this.folder.directory, entry.number));
      await file?.release();
    }
  }

  get hasRetired(): boolean {
    return this.#retired.length > 0;
  }

  // -------------------------------------------------------------------------- merges and repairs

  /** Adds more files to the combined filter of gids. See `GidFilter.extend`. */
  async extendGidFilter(isStopped: () => boolean): Promise<boolean> {
    const view = this.view(this.healthyFiles);
    try {
      return await this.#gids.extend(view.files, isStopped);
    } finally {
      await view.close();
    }
  }

  /** Replaces `inputs` by their durable merge result. Some inputs may have expired meanwhile. */
  replace(inputs: readonly HistoryFile[], output: HistoryFile): void {
    this.#gids.merged(inputs, output);
    this.#retire(inputs);
    this.#add([output]);
  }

  /** Makes a flush necessary even if nothing is applied, so that the replaced files are deleted. */
  requestFlush(): void {
    this.#hasUnflushedRepair = true;
  }

  markDamaged(file: HistoryFile, { message: reason }: HistoryDamage): void {
    if (!this.healthyFiles.includes(file)) return;
    const damaged = { entry: file.entry, stats: file.index, file, reason };
    this.#damaged = [...this.#damaged, damaged];
    this.onDamage(damaged);
  }

  /**
   * Replaces `damaged` by `outputs`: durable files with its records. An output can have the number
   * of the lost file, if that file itself was restored.
   */
  repaired(damaged: DamagedFile, outputs: readonly HistoryFile[]): void {
    if (damaged.file !== undefined) this.#retire([damaged.file]);
    else this.#retireLost(damaged);
    const numbers = new Set(outputs.map(({ entry }) => entry.number));
    this.#retired = this.#retired.filter(({ entry }) => !numbers.has(entry.number));
    this.#add(outputs);
    this.#hasUnflushedRepair = true;
  }

  /** Releases all files. Open views stay readable. */
  async close(): Promise<void> {
    const retired = this.#retired.splice(0).flatMap(({ file }) => file ?? []);
    await releaseAll([...this.#files, ...this.#staged.splice(0), ...retired]);
  }

  #add(files: readonly HistoryFile[]): void {
    for (const file of files) file.onDamage = (error) => this.markDamaged(file, error);
    this.#files = [...this.#files, ...files];
  }

  #retire(files: readonly HistoryFile[]): void {
    const retired = this.#files.filter((file) => files.includes(file));
    this.#files = this.#files.filter((file) => !retired.includes(file));
    this.#damaged = this.#damaged.filter(({ file }) => !file || !retired.includes(file));
    this.#retired.push(...retired.map((file) => ({ entry: file.entry, file })));
  }

  #retireLost(lost: DamagedFile): void {
    if (!this.#damaged.includes(lost)) return;
    this.#damaged = this.#damaged.filter((candidate) => candidate !== lost);
    this.#retired.push(lost);
  }
}

function isUnexpired({ lastExpiryMs }: FileStats, watermarkMs: number): boolean {
  return lastExpiryMs > watermarkMs;
}

/** For `catch`. Rethrows any other error. */
function asDamage(error: unknown): HistoryDamage {
  if (error instanceof HistoryDamage) return error;
  throw error;
}

async function releaseAll(files: readonly HistoryFile[]): Promise<void> {
  await Promise.all(files.map((file) => file.release()));
}
