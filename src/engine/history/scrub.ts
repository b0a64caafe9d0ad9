// Rereads every block of the history (docs/reference/glossary.md) in the background, to find damage while
// peers still have the records. It reopens files by path, because an open descriptor still reads a
// file that was deleted or replaced.

import type { Cancel, Clock } from '../../base/ports.ts';
import { HistoryDamage, isOutOfResources } from './errors.ts';
import type { History } from './history.ts';
import { fileNumberOf, HistoryFile } from './history-file.ts';

export interface ScrubPace {
  readonly scrubIntervalMs: number;
  /** The bytes read in each interval. Zero disables the scrub. */
  readonly scrubBytesMax: number;
  /** The pause between two passes over all files. */
  readonly scrubPauseMs: number;
}

export interface HistoryScrubDeps {
  readonly clock: Clock;
  /** A file cannot be read, for a reason that says nothing about its content. */
  onUnreadable(error: unknown): void;
}

/** Between passes, deleted files are looked for every this many intervals: listing is cheap. */
const LISTING_INTERVALS = 5;

export class HistoryScrub {
  readonly #history: History;
  readonly #deps: HistoryScrubDeps;
  readonly #pace: ScrubPace;
  /** The files that remain in this pass, in reverse order. */
  #unscrubbed: HistoryFile[] = [];
  /** The file being scrubbed, reopened by its path, and its next block. */
  #reopened: HistoryFile | undefined;
  #block = 0;
  #nextPassMs = Number.NEGATIVE_INFINITY;
  #running: Promise<void> | undefined;
  #cancel: Cancel | undefined;
  #isStopped = false;

  constructor(history: History, deps: HistoryScrubDeps, pace: ScrubPace) {
    this.#history = history;
    this.#deps = deps;
    this.#pace = pace;
  }

  /** Repeated calls do nothing. */
  start(): void {
    if (this.#cancel === undefined && this.#pace.scrubBytesMax > 0) this.#schedule(1);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel?.();
    await this.#running;
    await this.#reopened?.release();
    this.#reopened = undefined;
  }

  #schedule(intervals: number): void {
    if (this.#isStopped) return;
    this.#cancel = this.#deps.clock.after(intervals * this.#pace.scrubIntervalMs, () => {
      this.#running = this.#step().then(
        () => this.#schedule(this.#unscrubbed.length > 0 ? 1 : LISTING_INTERVALS),
        (error: unknown) => {
          // Nothing depends on this read, so it can wait until there are descriptors again.
          if (isOutOfResources(error)) this.#schedule(1);
          else this.#deps.onUnreadable(error);
        },
      );
    });
  }

  async #step(): Promise<void> {
    const { clock } = this.#deps;
    await this.#findDeleted();
    if (this.#unscrubbed.length === 0) {
      if (clock.monotonicMs() < this.#nextPassMs) return;
      this.#unscrubbed = this.#history.files.toReversed();
    }
    let remainingBytes = this.#pace.scrubBytesMax;
    for (let file = this.#unscrubbed.at(-1); file && remainingBytes > 0 && !this.#isStopped; ) {
      const bytes = await this.#scrubNextBlocks(file, remainingBytes);
      if (bytes === undefined) await this.#endFile();
      remainingBytes -= bytes ?? 0;
      file = this.#unscrubbed.at(-1);
    }
    this.#nextPassMs = clock.monotonicMs() + this.#pace.scrubPauseMs;
  }

  async #findDeleted(): Promise<void> {
    const history = this.#history;
    const { files: before, folder } = history;
    const present = new Set((await folder.files.list(folder.directory)).map(fileNumberOf));
    for (const file of before) {
      if (!present.has(file.entry.number))
        history.markDamaged(file, new HistoryDamage(`${file.path}: it is missing`));
    }
  }

  /** Resolves to the bytes that it has read, or to undefined if it is done with the file. */
  async #scrubNextBlocks(file: HistoryFile, bytesMax: number): Promise<number | undefined> {
    const history = this.#history;
    // Skips a file that was merged or is damaged: a merge or repair reads all that it keeps.
    if (!history.healthyFiles.includes(file)) return undefined;
    try {
      if (this.#reopened === undefined) {
        const { files, directory } = history.folder;
        this.#reopened = await HistoryFile.open(files, directory, file.entry);
        return file.index.bytes;
      }
      const from = this.#block;
      if (from === file.index.blockCount) return undefined;
      const to = file.index.chunkEnd(from, bytesMax);
      const { bytes } = await this.#reopened.read(from, to);
      this.#block = to;
      return bytes.length;
    } catch (error) {
      if (!(error instanceof HistoryDamage)) throw error;
      history.markDamaged(file, error);
      return undefined;
    }
  }

  async #endFile(): Promise<void> {
    const reopened = this.#reopened;
    this.#reopened = undefined;
    this.#block = 0;
    this.#unscrubbed.pop();
    await reopened?.release();
  }
}
