// Background work on history files: one merge at a time, and a scrub that rereads every block, to
// find corruption while other nodes still have the data.

import { messageOf } from '../../base/errors.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { HistoryDamage } from './errors.ts';
import type { History } from './history.ts';
import type { HistoryFile } from './history-file.ts';
import { chooseMerge, mergeInto } from './merge.ts';

export interface UpkeepPorts {
  readonly clock: Clock;
  readonly logger: Pick<Logger, 'warn'>;
  /** Cluster time, as far as it is applied. */
  nowMs(): number;
  spaceLow(): boolean;
  onDamage(error: HistoryDamage): void;
}

export interface ScrubPace {
  readonly scrubIntervalMs: number;
  /** Read in each interval. Zero: no scrub. */
  readonly scrubBytesMax: number;
  readonly scrubRestMs: number;
}

const MERGE_RETRY_MS = 10_000;

export class Upkeep {
  readonly #history: History;
  readonly #ports: UpkeepPorts;
  readonly #pace: ScrubPace;
  #merging: Promise<void> | undefined;
  #mergesFromMs = Number.NEGATIVE_INFINITY;
  /** The files of this pass of the scrub, and the next block of the last one. */
  #unscrubbed: HistoryFile[] = [];
  #block = 0;
  #scrubbing: Promise<void> | undefined;
  #cancelScrub: Cancel | undefined;
  #isStopped = false;

  constructor(history: History, ports: UpkeepPorts, pace: ScrubPace) {
    this.#history = history;
    this.#ports = ports;
    this.#pace = pace;
  }

  /** To be called at the start, and whenever files were added. */
  wake(): void {
    if (this.#isStopped || this.#history.files.length === 0) return;
    this.#merging ??= this.#mergeAll().finally(() => {
      this.#merging = undefined;
    });
    if (this.#cancelScrub === undefined && this.#pace.scrubBytesMax > 0)
      this.#scrubAfter(this.#pace.scrubIntervalMs);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelScrub?.();
    await Promise.all([this.#merging, this.#scrubbing]);
  }

  async #mergeAll(): Promise<void> {
    const { clock, logger } = this.#ports;
    if (clock.monotonicMs() < this.#mergesFromMs) return;
    try {
      await this.#history.folder.tidy();
      while (!this.#isStopped && (await this.#mergeOnce()));
    } catch (error) {
      this.#mergesFromMs = clock.monotonicMs() + MERGE_RETRY_MS;
      if (error instanceof HistoryDamage) this.#ports.onDamage(error);
      else if (!this.#isStopped)
        logger.warn({ error: messageOf(error) }, 'history files could not be merged');
    }
  }

  /** False: there is nothing to merge, or no room for it. */
  async #mergeOnce(): Promise<boolean> {
    const history = this.#history;
    const { folder, flushedWatermarkMs: watermarkMs } = history;
    const inputs = chooseMerge(history.files, this.#ports.nowMs(), folder.config);
    if (inputs.length === 0 || this.#ports.spaceLow()) return false;
    const view = history.view(inputs);
    try {
      const bytes = inputs.reduce((sum, { entry }) => sum + entry.bytes, 0);
      if ((await folder.files.freeBytes(folder.directory)) < 2 * bytes) return false;
      const count = inputs.reduce((sum, { index }) => sum + index.transactionCount, 0);
      const merge = { inputs, watermarkMs, pause: () => this.#pause() };
      const output = await folder.write(count, (writer) => mergeInto(writer, merge, folder.config));
      await folder.sync().catch(async (error: unknown) => {
        await output.release();
        await folder.remove(output.path);
        throw error;
      });
      history.replace(inputs, output);
      return true;
    } finally {
      await view.close();
    }
  }

  async #pause(): Promise<void> {
    await new Promise<void>((resolve) => this.#ports.clock.defer(resolve));
    if (this.#isStopped) throw new Error('the store is closing');
  }

  #scrubAfter(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancelScrub = this.#ports.clock.after(delayMs, () => {
      const { scrubIntervalMs, scrubRestMs } = this.#pace;
      this.#scrubbing = this.#scrubSome().then(
        () => this.#scrubAfter(this.#unscrubbed.length > 0 ? scrubIntervalMs : scrubRestMs),
        (error: unknown) => {
          if (error instanceof HistoryDamage) this.#ports.onDamage(error);
          else this.#scrubAfter(scrubIntervalMs);
        },
      );
    });
  }

  async #scrubSome(): Promise<void> {
    const history = this.#history;
    if (this.#unscrubbed.length === 0) this.#unscrubbed = history.files.toReversed();
    let bytesLeft = this.#pace.scrubBytesMax;
    for (let file = this.#unscrubbed.at(-1); file && bytesLeft > 0 && !this.#isStopped; ) {
      // A merge has read all of a file that it has replaced.
      if (history.files.includes(file) && this.#block <= file.index.blockCount) {
        bytesLeft -= await this.#scrubRun(file, bytesLeft);
        continue;
      }
      this.#unscrubbed.pop();
      this.#block = 0;
      file = this.#unscrubbed.at(-1);
    }
  }

  /** Resolves to the bytes that it has read. */
  async #scrubRun(file: HistoryFile, bytesMax: number): Promise<number> {
    const from = this.#block;
    const isIndex = from === file.index.blockCount;
    const to = isIndex ? from + 1 : file.index.runEnd(from, bytesMax);
    const bytes = isIndex ? await file.readIndexBlock() : (await file.read(from, to)).bytes;
    this.#block = to;
    return bytes.length;
  }
}
