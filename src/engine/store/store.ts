// A node's state store: opens, receives, installs and deletes the `state-<generation>` directories.
// A generation is one copy of the state: a LevelDB, and the history (docs/reference/glossary.md). Installing
// a snapshot starts a new one. The write-ahead log's last `Installed` record names the current one.
//
// Invariants
//   ST1. A generation is used only if it has passed the integrity audit on opening (audit.ts).
//   ST2. The directory of the current generation is deleted only after another one was installed.
//        The caller writes the `Installed` record to disk first, so the generation that the log
//        names always exists.
//   ST3. Only one snapshot is received at a time. Otherwise two could replace each other's state.
//
// Sources: src/engine/DESIGN.md §Storage.

import { asError } from '../../base/errors.ts';
import type { Clock, Fatal, Logger } from '../../base/ports.ts';
import type { NodeId } from '../../raft/index.ts';
import { assertThat, type Configuration, type SnapshotMeta } from '../../raft/index.ts';
import type { HistoryFileSize, Merger } from '../history/index.ts';
import {
  EMPTY_MANIFEST,
  History,
  type HistoryFiles,
  HistoryFolder,
  type RecordPage,
} from '../history/index.ts';
import type { Key, KeyRange, StateReader } from '../state/index.ts';
import type { ApplyTarget } from './apply-state.ts';
import { auditState, type IntactState, type StaleState } from './audit.ts';
import type { StoreConfig } from './config.ts';
import { kvErrorCode, StoreError, unreadable } from './errors.ts';
import {
  type FetchHistory,
  Generation,
  type GenerationDeps,
  type GenerationMetrics,
} from './generation.ts';
import { decodeConfiguration, HISTORY_STATS_KEY, withFileStats } from './layout.ts';
import type { LostRecord } from './lost-records.ts';
import type { Directories, FlushMark, KvOpener, OrderedKv } from './ports.ts';
import { ShadowSums } from './shadow-sums.ts';
import { receiveSnapshot } from './snapshot-receiver.ts';
import { type SnapshotSender, verifyLiveState } from './snapshot-sender.ts';

export interface StoreDeps {
  readonly opener: KvOpener;
  readonly directories: Directories;
  readonly files: HistoryFiles;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly fatal: Fatal;
  /** Staggers flushes and merges among the voters. Absent: they are not staggered. */
  readonly nodeId?: NodeId;
  /** Merges history files off the main thread. */
  readonly merger?: Merger | undefined;
  /** Last index that this node's own log holds durably. */
  durableIndex(): number;
  /** True while the disk has no space for a flush: flushes wait. */
  spaceLow(): boolean;
  /** Records in the log how far the state is flushed. Resolves when that mark is durable. */
  recordFlushMark(mark: FlushMark): Promise<void>;
  /** Called on each corrupt read, with an empty key for a corrupt file. A rebuild must follow. */
  onDamage(key: Key, generation: number): void;
  /** Fetches records from a peer, to repair a history file. Absent if there are no peers. */
  readonly fetchHistory?: FetchHistory;
  /**
   * Reports that one of a transaction's records is missing here, and perhaps on every node. Called
   * in the middle of a read.
   */
  onLostRecord?(record: LostRecord): void;
}

export type DiskDeps = Pick<StoreDeps, 'opener' | 'directories' | 'files'>;

export interface StoreLocation {
  /** The existing directory that holds the generations. */
  readonly directory: string;
  /** The generation that the log's last `Installed` record names, or the first. */
  readonly generation: number;
}

export interface OpenExpectation {
  /** The log's last record of a completed flush, of whatever generation. */
  readonly lastMark: FlushMark | undefined;
  /** The log holds only entries above `index`. `configuration` applies if the state is empty. */
  readonly logBase: Pick<SnapshotMeta, 'index' | 'configuration'>;
  /**
   * After a `stale` result: starts with an empty state, to be filled from the log or a snapshot.
   */
  readonly rebuild?: boolean;
  /** Reads all of LevelDB's data. The result is `stale` if any of it is damaged. */
  readonly verify?: boolean;
}

export type OpenStoreResult = { readonly kind: 'open'; readonly store: Store } | StaleState;

export interface StoreMetrics extends GenerationMetrics {
  readonly receiving: boolean;
}

interface Environment {
  readonly deps: StoreDeps;
  readonly config: StoreConfig;
}

/**
 * Opens the state. `stale`: it must be rebuilt, from the log or from a peer; nothing was changed.
 * @throws {STATE_FORMAT_UNKNOWN, STATE_LOCKED, STATE_NO_SPACE, STATE_NO_RESOURCES,
 * STATE_UNREADABLE}
 */
export async function openStore(
  location: StoreLocation,
  expected: OpenExpectation,
  deps: StoreDeps,
  config: StoreConfig,
): Promise<OpenStoreResult> {
  const environment: Environment = { deps, config };
  const { directories } = deps;
  const path = generationPath(location.directory, location.generation);
  await deleteOthers(location, directories);
  if (expected.rebuild === true) {
    await directories.removeDirectory(path);
    await directories.syncDirectory(location.directory);
  }
  const opened = await openAndAudit(location, expected, environment);
  if (opened.kind === 'stale') return opened;
  const generation = new Generation(
    { ...opened, number: location.generation },
    generationDeps(deps, location.generation),
    config,
  );
  return { kind: 'open', store: new Store(location, generation, environment) };
}

export class Store {
  readonly #directory: string;
  readonly #environment: Environment;
  #current: Generation;
  #nextGeneration: number;
  #receiving = false;
  /** Generations that are being closed and deleted. */
  readonly #retiring = new Set<Promise<void>>();
  #closing: Promise<void> | undefined;

  constructor(location: StoreLocation, current: Generation, environment: Environment) {
    this.#directory = location.directory;
    this.#environment = environment;
    this.#current = current;
    this.#nextGeneration = location.generation + 1;
  }

  /** For executing and applying. Fetch it again after a snapshot is installed. */
  get apply(): ApplyTarget {
    return this.#current.apply;
  }

  /** For all other readers. Fetch it again after a snapshot is installed. */
  get reader(): StateReader {
    return this.#current.reader;
  }

  get generation(): number {
    return this.#current.number;
  }

  get appliedIndex(): number {
    return this.#current.apply.appliedIndex;
  }

  /** The index up to which LevelDB has the state. */
  get flushedIndex(): number {
    return this.#current.flushedIndex;
  }

  /** The history files that are in use. */
  historyPaths(): readonly string[] {
    return this.#current.historyPaths;
  }

  historyFileSizes(): readonly HistoryFileSize[] {
    return this.#current.historyFileSizes;
  }

  /** One sentence for each history file that waits for its repair. */
  historyDamage(): readonly string[] {
    return this.#current.historyDamage.map(({ reason }) => reason);
  }

  /**
   * If true, this node cannot tell that a gid is new, because it may have been in the lost file.
   */
  get hasLostHistoryFile(): boolean {
    return this.#current.historyDamage.some(({ file }) => file === undefined);
  }

  /** The history files that wait for a merge. */
  mergeBacklog(): number {
    return this.#current.mergeBacklog;
  }

  /**
   * For a peer that repairs a history file: the first page of records in a range of the expiry
   * index, as of the applied index.
   */
  historyRecords(range: KeyRange): Promise<RecordPage> {
    return this.#current.historyRecords(range);
  }

  /**
   * Compacts a range of key prefixes, to free the space of deleted keys. Does nothing if this
   * generation's last compaction had the same tag.
   */
  compactOnce(range: KeyRange, tag: string): Promise<void> {
    return this.#current.compactOnce(range, tag);
  }

  /**
   * Rewrites the files that have bytes of deleted, overwritten, expired or erased data. Resolves to
   * false if some may be left. @throws what reading and writing throw
   */
  vacuum(): Promise<boolean> {
    return this.#current.vacuum();
  }

  /** See `Flusher.flush`. */
  flush(): Promise<boolean> {
    return this.#current.flush();
  }

  /** A consistent image at the last flushed index, after a flush if one is possible. */
  snapshot(): Promise<SnapshotSender> {
    return this.#current.snapshot();
  }

  /**
   * Writes a stream into a new generation: verified, synced, not in use. Resolves to its number.
   * @throws {SNAPSHOT_DAMAGED, SNAPSHOT_CUT, SNAPSHOT_NOT_STORED, SNAPSHOT_BUSY,
   * STATE_FORMAT_UNKNOWN}; nothing is left behind.
   */
  async receive(meta: SnapshotMeta, chunks: AsyncIterable<Uint8Array>): Promise<number> {
    if (this.#receiving) throw new StoreError('SNAPSHOT_BUSY', 'a snapshot is being received');
    this.#receiving = true;
    const { deps, config } = this.#environment;
    const number = this.#nextGeneration;
    this.#nextGeneration += 1;
    const directory = generationPath(this.#directory, number);
    try {
      await deps.directories.removeDirectory(directory);
      await receiveSnapshot(
        { opener: deps.opener, files: deps.files, directory, config },
        meta,
        chunks,
      );
      await deps.directories.syncDirectory(directory);
      await deps.directories.syncDirectory(this.#directory);
      return number;
    } catch (error) {
      await this.#remove(number);
      if (error instanceof StoreError) throw error;
      throw new StoreError('SNAPSHOT_NOT_STORED', asError(error).message, { cause: error });
    } finally {
      this.#receiving = false;
    }
  }

  async discard(generation: number): Promise<void> {
    if (generation !== this.#current.number) await this.#remove(generation);
  }

  /**
   * Switches to a received generation. To be called while nothing is being applied, after the
   * `Installed` record is on disk (ST2). The old generation is closed and deleted when its readers
   * and outgoing snapshots are done.
   * @throws {STATE_DAMAGED} if the generation is not the received snapshot.
   */
  async install(meta: SnapshotMeta, generation: number): Promise<void> {
    assertThat(generation !== this.#current.number, 'an install replaces another generation (ST2)');
    const { deps, config } = this.#environment;
    const location = { directory: this.#directory, generation };
    const opened = await openAndAudit(
      location,
      { lastMark: undefined, logBase: meta },
      this.#environment,
    );
    if (opened.kind === 'stale' || opened.meta?.index !== meta.index) {
      throw new StoreError('STATE_DAMAGED', `generation ${generation} is not the snapshot`);
    }
    const next = new Generation(
      { ...opened, number: generation },
      generationDeps(deps, generation),
      config,
    );
    const old = this.#current;
    this.#current = next;
    this.#nextGeneration = Math.max(this.#nextGeneration, generation + 1);
    this.#retire(old);
  }

  /** Flushes what can be flushed at once, and then closes. The rest is in the log. */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  metrics(): StoreMetrics {
    return { ...this.#current.metrics(), receiving: this.#receiving };
  }

  async #close(): Promise<void> {
    const { deps } = this.#environment;
    const isDurable = deps.durableIndex() >= this.#current.apply.appliedIndex;
    if (isDurable && !deps.spaceLow()) await this.#current.flush();
    await this.#current.close();
    await Promise.all(this.#retiring);
  }

  #retire(old: Generation): void {
    const retiring = (async () => {
      try {
        await old.close();
        await this.#remove(old.number);
      } catch (error) {
        // The next open deletes what is left.
        const fields = { error: asError(error).message, generation: old.number };
        this.#environment.deps.logger.warn(fields, 'an old state generation was not deleted');
      }
    })();
    this.#retiring.add(retiring);
    void retiring.then(() => this.#retiring.delete(retiring));
  }

  async #remove(generation: number): Promise<void> {
    const { directories } = this.#environment.deps;
    await directories.removeDirectory(generationPath(this.#directory, generation));
    await directories.syncDirectory(this.#directory);
  }
}

const GENERATION_NAME = /^state-(\d+)$/;

export function generationPath(directory: string, generation: number): string {
  return `${directory}/state-${generation}`;
}

async function deleteOthers(location: StoreLocation, directories: Directories): Promise<void> {
  const names = await directories.list(location.directory);
  // If the current generation is missing, deletes nothing: another may be the last copy.
  if (!names.includes(`state-${location.generation}`)) return;
  let isChanged = false;
  for (const name of names) {
    const number = GENERATION_NAME.exec(name)?.[1];
    if (number === undefined || Number(number) === location.generation) continue;
    await directories.removeDirectory(`${location.directory}/${name}`);
    isChanged = true;
  }
  if (isChanged) await directories.syncDirectory(location.directory);
}

interface OpenedState {
  readonly kind: 'intact';
  readonly kv: OrderedKv;
  readonly sums: ShadowSums;
  readonly history: History;
  readonly meta: IntactState['meta'];
  readonly configuration: Configuration;
  readonly scrubPosition: IntactState['scrubPosition'];
}

/** Opens and audits a generation, and closes it again if it is stale. */
export async function openAndAudit(
  location: StoreLocation,
  expected: OpenExpectation,
  environment: { readonly deps: DiskDeps; readonly config: StoreConfig },
): Promise<OpenedState | StaleState> {
  const opened = await openDirectory(location, expected, environment.deps);
  if ('kind' in opened) return opened;
  try {
    const isRebuilt = expected.rebuild === true;
    const audit = await auditState(
      opened,
      {
        lastMark: isRebuilt ? undefined : expected.lastMark,
        logBaseIndex: isRebuilt ? 0 : expected.logBase.index,
      },
      environment.config,
    );
    if (audit.kind === 'stale') {
      await opened.close();
      return audit;
    }
    const configuration =
      audit.configuration === undefined
        ? expected.logBase.configuration
        : decodeConfiguration(audit.configuration);
    const { meta, scrubPosition } = audit;
    const sums = await ShadowSums.open(opened, meta?.flushSeq ?? 0);
    if (expected.verify === true) await verifyLiveState(opened, sums, environment.config);
    const storedManifest = meta?.history ?? EMPTY_MANIFEST;
    const manifest =
      storedManifest.files.length === 0
        ? storedManifest
        : withFileStats(storedManifest, await opened.get(HISTORY_STATS_KEY));
    const folder = new HistoryFolder(
      environment.deps.files,
      generationPath(location.directory, location.generation),
      manifest.files.map(({ entry }) => entry.number),
      environment.config.history,
    );
    const history = await History.open(folder, manifest);
    return { kind: 'intact', kv: opened, sums, history, meta, configuration, scrubPosition };
  } catch (error) {
    await opened.close();
    const isDamaged =
      error instanceof StoreError
        ? error.code === 'STATE_DAMAGED'
        : kvErrorCode(error) === 'KV_CORRUPT';
    if (isDamaged) return damagedState(error);
    if (error instanceof StoreError) throw error;
    throw unreadable(error);
  }
}

async function openDirectory(
  { directory, generation }: StoreLocation,
  { rebuild, logBase }: OpenExpectation,
  { opener, directories }: DiskDeps,
): Promise<OrderedKv | StaleState> {
  const path = generationPath(directory, generation);
  const isNew = !(await directories.list(directory)).includes(`state-${generation}`);
  // A missing state that the log cannot rebuild is not created. The empty directory would pass for
  // the current generation, and the next start would delete the others.
  if (isNew && logBase.index > 0 && rebuild !== true)
    return { kind: 'stale', reason: 'behindLog', detail: 'it is missing', appliedIndex: 0 };
  try {
    const kv = await opener.open(path);
    if (!isNew) return kv;
    // LevelDB does not make the names of its files durable by itself.
    await kv.close();
    await directories.syncDirectory(path);
    await directories.syncDirectory(directory);
    return await opener.open(path);
  } catch (error) {
    const code = kvErrorCode(error);
    if (code === 'KV_CORRUPT') return damagedState(error);
    if (code === 'KV_LOCKED') {
      throw new StoreError('STATE_LOCKED', `${path} is in use`, { cause: error });
    }
    if (code === 'ENOSPC') {
      throw new StoreError('STATE_NO_SPACE', asError(error).message, { cause: error });
    }
    throw unreadable(error);
  }
}

function damagedState(error: unknown): StaleState {
  return { kind: 'stale', reason: 'damaged', detail: asError(error).message, appliedIndex: 0 };
}

function generationDeps(deps: StoreDeps, generation: number): GenerationDeps {
  return {
    clock: deps.clock,
    logger: deps.logger,
    fatal: deps.fatal,
    nodeId: deps.nodeId,
    merger: deps.merger,
    durableIndex: () => deps.durableIndex(),
    spaceLow: () => deps.spaceLow(),
    recordFlushMark: (mark: FlushMark) => deps.recordFlushMark(mark),
    onDamage: (key: Key) => deps.onDamage(key, generation),
    onUnreadable: (error: StoreError) => deps.fatal(error, { component: 'store' }),
    fetchHistory: deps.fetchHistory ?? (() => Promise.resolve(undefined)),
    onLostRecord: (record: LostRecord) => deps.onLostRecord?.(record),
  };
}
