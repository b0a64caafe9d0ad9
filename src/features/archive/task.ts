// The leader's background task that exports either the archive of finished transactions or
// scheduled backups (its `use`). It restarts its loop when the settings change.
//
// Invariant: for each use, a node runs one loop at a time, even across Raft terms. So a file system
// that hangs blocks at most two of the node's threads.

import type { Leader, LeaderTask, LocalReplica, RunningTask } from '../../engine/replica/index.ts';
import type { ExportKind } from './commands.ts';
import type { ExportDeps, ExportIo } from './context.ts';
import { runExportLoop } from './loop.ts';
import type { ExportConfig } from './status.ts';

/**
 * A shutdown waits this long for an unfinished file to be removed. After that it is left to the
 * next leader.
 */
const STOP_MS = 1_000;

export interface ExportTaskDeps extends Pick<ExportDeps, 'backup' | 'logger'> {
  /** Returns a new object after each change of the settings. */
  readonly config: () => ExportConfig;
  readonly replica: () => LocalReplica;
  readonly loadIo: () => Promise<ExportIo>;
}

interface LastRun {
  /** Resolves when the last run has ended. It is undefined before the first run. */
  ended: Promise<void> | undefined;
}

export function exportTask(use: ExportKind, deps: ExportTaskDeps): LeaderTask {
  const lastRun: LastRun = { ended: undefined };
  return { start: (leader) => new ExportTask(use, deps, leader, lastRun) };
}

class ExportTask implements RunningTask {
  readonly #use: ExportKind;
  readonly #deps: ExportTaskDeps;
  readonly #leader: Leader;
  readonly #lastRun: LastRun;
  #config: ExportConfig | undefined;
  /** The settings with which the current run began. */
  #settingsKey = '';
  #end: AbortController | undefined;

  constructor(use: ExportKind, deps: ExportTaskDeps, leader: Leader, lastRun: LastRun) {
    this.#use = use;
    this.#deps = deps;
    this.#leader = leader;
    this.#lastRun = lastRun;
    this.applied();
  }

  /**
   * Called after each applied log entry, because only an entry can change the cluster's settings.
   */
  applied(): void {
    const config = this.#deps.config();
    if (config === this.#config) return;
    this.#config = config;
    const settingsKey = JSON.stringify([config[this.#use], config.retention.purgeBatchMax]);
    if (settingsKey === this.#settingsKey) return;
    this.#settingsKey = settingsKey;
    this.stop();
    if (config[this.#use].destination === '') return;
    this.#end = new AbortController();
    this.#lastRun.ended = this.#runAfter(this.#lastRun.ended, config, this.#end.signal);
  }

  stop(): void {
    this.#end?.abort();
  }

  async stopped(): Promise<void> {
    const { ended } = this.#lastRun;
    if (ended === undefined) return;
    await new Promise<void>((resolve) => {
      const cancel = this.#leader.clock.after(STOP_MS, resolve);
      void ended.then(resolve).finally(cancel);
    });
  }

  async #runAfter(
    before: LastRun['ended'],
    config: ExportConfig,
    signal: AbortSignal,
  ): Promise<void> {
    await before;
    const { backup, logger, replica, loadIo } = this.#deps;
    const { term, clock } = this.#leader;
    const use = this.#use;
    try {
      const io = await loadIo();
      await runExportLoop({
        use,
        term,
        config,
        signal,
        clock,
        replica: replica(),
        backup,
        io,
        logger,
      });
    } catch (error) {
      logger.error({ error }, `the work on the ${use} could not begin`);
    }
  }
}
