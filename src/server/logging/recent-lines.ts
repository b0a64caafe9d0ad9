// A node's latest log lines, for operators who cannot reach its output. Debug lines have their own
// ring buffer, so that they do not evict the warning under investigation.

import type { LogLevel, LogModule } from '../../contract/index.ts';
import { SEVERITY } from './log-levels.ts';

/** Limits of each ring buffer. */
const LINES_MAX = 2_000;
const CHARACTERS_MAX = 1_000_000;

interface Line {
  readonly level: LogLevel;
  readonly module: LogModule;
  readonly gid: string | undefined;
  readonly text: string;
}

interface Ring {
  readonly entries: { readonly seq: number; readonly line: Line }[];
  characters: number;
}

interface Filter {
  readonly level?: LogLevel | undefined;
  readonly module?: LogModule | undefined;
  readonly gid?: string | undefined;
  readonly limit?: number;
}

export class RecentLines {
  /** Lines logged since the start, including those that were evicted. */
  readonly counts = { debug: 0, info: 0, warn: 0, error: 0 };
  readonly #debug: Ring = { entries: [], characters: 0 };
  readonly #others: Ring = { entries: [], characters: 0 };
  #seq = 0;

  add(line: Line): void {
    const ring = line.level === 'debug' ? this.#debug : this.#others;
    this.counts[line.level] += 1;
    this.#seq += 1;
    ring.entries.push({ seq: this.#seq, line });
    ring.characters += line.text.length;
    while (ring.entries.length > LINES_MAX || ring.characters > CHARACTERS_MAX) {
      ring.characters -= ring.entries.shift()?.line.text.length ?? 0;
    }
  }

  /** Returns the latest matching lines, oldest first. */
  last({ level = 'debug', module, gid, limit = 2 * LINES_MAX }: Filter = {}): string[] {
    return [...this.#debug.entries, ...this.#others.entries]
      .filter(
        ({ line }) =>
          SEVERITY[line.level] >= SEVERITY[level] &&
          (module === undefined || line.module === module) &&
          (gid === undefined || line.gid === gid),
      )
      .sort((one, other) => one.seq - other.seq)
      .slice(-limit)
      .map(({ line }) => line.text);
  }
}
