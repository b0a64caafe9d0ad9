// Opens what a replica has on disk: the Raft log, and then the state (the state machine's store),
// which is checked against the log. Marker files (markers.ts) carry findings from the last run.
//
// If the state on disk is too old or damaged, and the log still has every entry, the state is
// rebuilt from the log. Otherwise the log is restarted, as `recovering`: a leader then sends a
// snapshot and the entries after it, and this node does not vote before that. So no entry is lost
// that a majority has acknowledged (src/engine/DESIGN.md §Storage). A cluster's only voter never
// restarts its log, because nobody could refill it.

import type { Clock, Fatal, Logger } from '../../base/ports.ts';
import { assertThat } from '../../raft/index.ts';
import type { Merger } from '../history/index.ts';
import {
  type Files,
  type FlushMark,
  type LogConfig,
  type OpenedSegmentedLog,
  openLog,
} from '../log/index.ts';
import {
  type FetchHistory,
  generationPath,
  type KvOpener,
  type LostRecord,
  openStore,
  type Store,
  type StoreConfig,
  type StoreDeps,
  StoreError,
} from '../store/index.ts';
import { hasSpaceToFlush } from './disk-space.ts';
import {
  COPY_MARKER,
  clearMarker,
  FROM_PEER_MARKER,
  hasMarker,
  REBUILD_MARKER,
  restartWith,
  setMarker,
} from './markers.ts';
import { dropOversizedEntry } from './oversized-entries.ts';

export interface StorageDeps {
  readonly files: Files;
  readonly kvOpener: KvOpener;
  /** Merges history files off the main thread. */
  readonly merger?: Merger;
  /** Whether this node flushes and merges at other times than the other voters. */
  readonly isStaggered?: boolean;
  readonly clock: Clock;
  readonly fatal: Fatal;
  readonly logger: Logger;
}

export interface StorageConfig {
  /** The formatted data directory. */
  readonly directory: string;
  readonly log: Partial<LogConfig>;
  readonly store: StoreConfig;
}

export interface StorageOwner {
  /**
   * Up to this index, the log on disk is final. Entries after it may be truncated by a record that
   * is not written yet.
   */
  durableIndex(): number;
  /** The log has recorded that the state is flushed up to this index, so older entries may go. */
  flushed(appliedIndex: number): void;
  /** A transaction's definition or state has vanished from LevelDB (store/lost-records.ts). */
  lostRecord?(record: LostRecord): void;
  /** Reads finished transactions from a peer. */
  readonly fetchHistory?: FetchHistory;
}

export interface Storage extends OpenedSegmentedLog {
  readonly store: Store;
  /** The state on disk was discarded, because it was corrupt or differed from the majority's. */
  readonly wasStateDamaged: boolean;
  /** The data directory may have been replaced by an older copy, such as a disk snapshot. */
  readonly isCopy: boolean;
}

const FOUND_WHILE_RUNNING = { reason: 'damaged', detail: 'found while it ran' } as const;

/**
 * The least increment of the boot id (the node's count of its starts) for a copied directory, which
 * may have missed many boots of its original. If it has missed more, it is detected as a copy
 * again.
 */
const COPY_BOOT_ID_INCREMENT = 1_000;

/**
 * The increment varies with wall-clock time, so that a copy that is restored twice gets different
 * boot ids. Otherwise the leader would see no restart, keep its match index, and never send the
 * entries that the node lacks.
 */
function copyBootIdIncrement(clock: Clock): number {
  return COPY_BOOT_ID_INCREMENT + (Math.floor(Math.abs(clock.wallMs())) % COPY_BOOT_ID_INCREMENT);
}

/**
 * @param node what only the running node knows; it starts after the storage is open.
 * @throws {LogError, StoreError} for problems that need an operator.
 */
export async function openStorage(
  deps: StorageDeps,
  config: StorageConfig,
  node: StorageOwner,
): Promise<Storage> {
  const { files, clock, fatal, logger } = deps;
  const { directory } = config;
  const isCopy = await hasMarker(files, directory, COPY_MARKER);
  const logDeps = { files, directory, config: config.log, clock, fatal, logger };
  const open = (startOver: boolean): Promise<OpenedSegmentedLog> =>
    openLog({ ...logDeps, startOver, bootStep: isCopy ? copyBootIdIncrement(clock) : 1 });
  let opened = await open(false);
  const names = await files.list(directory);
  const hasRebuildMarker = names.includes(REBUILD_MARKER);
  let result: Awaited<ReturnType<typeof openStore>> | undefined;
  const spaceLow = (): boolean =>
    result?.kind !== 'open' ||
    !hasSpaceToFlush({ log: opened.log, store: result.store }, config.store);
  const isLogSuspect = hasRebuildMarker && (await hasMarker(files, directory, FROM_PEER_MARKER));
  const isLogComplete = opened.opened.recovered.base.index === 0 && !isLogSuspect;
  const canRebuild = isLogComplete || canRebuildFromPeer(opened);
  const tryStore = (rebuild: boolean) =>
    openStore(
      { directory, generation: opened.marks.generation },
      {
        lastMark: opened.marks.flushMark,
        logBase: opened.log.opened().recovered.base,
        rebuild,
        verify: hasRebuildMarker && !rebuild,
      },
      { ...storeDeps(deps, directory, () => opened, node), spaceLow },
      config.store,
    );
  // With a rebuild marker, the state is opened only if it cannot be rebuilt. It is then verified
  // again, because the read error that set the marker may have been transient.
  if (!hasRebuildMarker || !canRebuild)
    result = await withSpaceFreed(opened, () => tryStore(false));
  if (result?.kind === 'open' && hasRebuildMarker)
    await clearMarker(files, directory, REBUILD_MARKER);
  if (result?.kind === 'stale' && !canRebuild) {
    await opened.log.close();
    throw new OnlyCopyDamagedError(
      generationPath(directory, opened.marks.generation),
      result.detail,
    );
  }
  let wasStateDamaged = false;
  if (result?.kind !== 'open') {
    const { reason, detail } = result ?? FOUND_WHILE_RUNNING;
    wasStateDamaged = reason === 'damaged';
    logger.warn(
      { reason, error: detail, from: isLogComplete ? 'log' : 'peer' },
      'the state must be rebuilt',
    );
    opened = await discardState(
      { files, directory, names },
      opened,
      isLogComplete ? undefined : open,
    );
    result = await tryStore(true);
    if (result.kind === 'stale') throw new StoreError('STATE_UNREADABLE', result.detail);
    await clearMarker(files, directory, REBUILD_MARKER);
    if (isLogSuspect) await clearMarker(files, directory, FROM_PEER_MARKER);
  }
  const { store } = result;
  if (opened.opened.recovering === undefined) await deleteDamagedStates(files, directory);
  await alignLogWithState(opened, store, logger);
  await dropOversizedEntry(opened.log, store.appliedIndex, logger);
  return { ...opened, opened: opened.log.opened(), store, wasStateDamaged, isCopy };
}

/** `reopen` restarts the log. It is undefined if the log has every entry, and stays. */
async function discardState(
  disk: { readonly files: Files; readonly directory: string; readonly names: readonly string[] },
  before: OpenedSegmentedLog,
  reopen: ((startOver: boolean) => Promise<OpenedSegmentedLog>) | undefined,
): Promise<OpenedSegmentedLog> {
  const { files, directory, names } = disk;
  // From here on a crash must not open the old state again.
  await setMarker(files, directory, REBUILD_MARKER);
  let opened = before;
  if (reopen !== undefined) {
    if (isDamagedStateOutdated(before, names)) await deleteDamagedStates(files, directory);
    await before.log.close();
    opened = await reopen(true);
  }
  if (opened.opened.recovering !== undefined) {
    await renameStateToDamaged(files, directory, opened.marks.generation);
  }
  return opened;
}

class OnlyCopyDamagedError extends Error {
  readonly code = 'DATA_REFUSED';

  constructor(path: string, detail: string) {
    super(
      `${path} is damaged (${detail}), and the cluster has no other node to rebuild it from. Nothing was changed. Restore a backup, or try "data recover"`,
    );
  }
}

/** A learner does not count: it cannot lead, so it would never refill this node's log. */
function hasOtherVoter({ opened: { recovered } }: OpenedSegmentedLog): boolean {
  const { configuration } = recovered.configurations.at(-1) ?? recovered.base;
  return [...configuration.voters, ...configuration.outgoing].some((id) => id !== recovered.nodeId);
}

/**
 * Also true if a crash has interrupted a rebuild, so that it continues. The log has then started
 * over, and knows only the voters that the node was formatted with, which may be itself alone.
 */
function canRebuildFromPeer(log: OpenedSegmentedLog): boolean {
  const { recovering, recovered } = log.opened;
  return hasOtherVoter(log) || (recovering !== undefined && recovered.lastIndex === 0);
}

/**
 * If there is no space to open the state, old log segments are deleted. But a log that has every
 * entry is kept: the state is not verified yet, and may have to be rebuilt from it.
 */
async function withSpaceFreed<T>({ log }: OpenedSegmentedLog, open: () => Promise<T>): Promise<T> {
  try {
    return await open();
  } catch (error) {
    const { firstIndex, lastIndex } = log.stats();
    const index = log.compactionIndex(lastIndex);
    const isFull = error instanceof StoreError && error.code === 'STATE_NO_SPACE';
    if (!isFull || firstIndex === 1 || index === undefined) throw error;
    await log.compact(index);
    return open();
  }
}

/**
 * Restarts the log at the applied index, if it lacks that entry. If an old part of the log is
 * corrupt, the log can end before that index, or have another entry there because a truncation
 * record is lost. The state is committed and has passed its integrity check, so the log may begin
 * after it, as after a snapshot. The log stays `recovering`.
 */
async function alignLogWithState(
  { log }: OpenedSegmentedLog,
  store: Store,
  logger: Logger,
): Promise<void> {
  const { appliedIndex: index, appliedTerm: term, appliedTimeMs: timeMs } = store.apply;
  const { lastIndex } = log.stats();
  if (log.termAt(index) === term) return;
  logger.warn({ appliedIndex: index, lastIndex }, 'the log restarts after the last applied entry');
  await log.installed(
    { index, term, timeMs, configuration: store.apply.configuration },
    store.generation,
  );
  assertThat(log.termAt(index) === term, 'the log continues the state');
}

function storeDeps(
  deps: StorageDeps,
  directory: string,
  opened: () => OpenedSegmentedLog,
  node: StorageOwner,
): Omit<StoreDeps, 'spaceLow'> {
  const { files, kvOpener, clock, fatal, logger } = deps;
  let damaged = false;
  return {
    opener: kvOpener,
    directories: files,
    files,
    clock,
    logger: logger,
    fatal,
    ...(deps.isStaggered === true && { nodeId: opened().identity.nodeId }),
    merger: deps.merger,
    durableIndex: () => Math.min(opened().log.stats().lastIndex, node.durableIndex()),
    recordFlushMark: async (mark: FlushMark) => {
      await opened().log.flushMark(mark);
      node.flushed(mark.appliedIndex);
    },
    ...(node.fetchHistory && { fetchHistory: node.fetchHistory }),
    onLostRecord: (record) => node.lostRecord?.(record),
    onDamage: (key, generation) => {
      if (damaged) return;
      damaged = true;
      const found = { key: hex(key), generation };
      logger.error(found, 'a value of the state is damaged; the state will be rebuilt');
      restartWith(REBUILD_MARKER, deps, directory, found);
    },
  };
}

function hex(key: string): string {
  return Array.from(key, (c) => c.charCodeAt(0).toString(16).padStart(2, '0')).join('');
}

// ------------------------------------------------------------------------------------------------
// A stale or corrupt state that the local log cannot rebuild is renamed and kept until the node has
// recovered. It may be the last copy, in which case an operator must decide.

const DAMAGED_STATE_NAME = /^state-\d+[.]damaged$/;

async function listDamagedStates(files: Files, directory: string): Promise<readonly string[]> {
  return (await files.list(directory)).filter((name) => DAMAGED_STATE_NAME.test(name));
}

/** Whether the node has caught up since it marked a state as damaged, which is then outdated. */
function isDamagedStateOutdated(
  { opened, marks }: OpenedSegmentedLog,
  names: readonly string[],
): boolean {
  return (
    opened.recovering === undefined &&
    names.includes(`state-${marks.generation}`) &&
    names.some((name) => DAMAGED_STATE_NAME.test(name))
  );
}

/** Renames the state to `*.damaged`, unless there is one already: a later one holds less. */
async function renameStateToDamaged(
  files: Files,
  directory: string,
  generation: number,
): Promise<void> {
  const path = generationPath(directory, generation);
  const exists = (await files.list(directory)).some((name) => path === `${directory}/${name}`);
  if (!exists || (await listDamagedStates(files, directory)).length > 0) return;
  await files.rename(path, `${path}.damaged`);
  await files.syncDirectory(directory);
}

/** Deletes the `*.damaged` states, once the node has recovered. */
export async function deleteDamagedStates(files: Files, directory: string): Promise<void> {
  const names = await listDamagedStates(files, directory);
  for (const name of names) await files.removeDirectory(`${directory}/${name}`);
  if (names.length > 0) await files.syncDirectory(directory);
}
