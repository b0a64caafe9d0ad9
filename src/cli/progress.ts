// Progress output: a bar on a terminal, and occasional lines elsewhere.

import cliProgress from 'cli-progress';
import type { Terminal } from './terminal.ts';
import { sanitize } from './text.ts';

const LINE_EVERY_MS = 5_000;

export class Progress {
  readonly #terminal: Terminal;
  readonly #note: (sentence: string) => void;
  #bar: cliProgress.SingleBar | undefined;
  #notedAtMs: number;

  constructor(terminal: Terminal, note: (sentence: string) => void) {
    this.#terminal = terminal;
    this.#note = note;
    this.#notedAtMs = terminal.nowMs();
  }

  /** `fraction`: from 0 to 1, if it is known. */
  update(text: string, fraction?: number): void {
    const { stderr, nowMs } = this.#terminal;
    if (stderr.isTTY !== true) {
      if (nowMs() - this.#notedAtMs < LINE_EVERY_MS) return;
      this.#notedAtMs = nowMs();
      this.#note(`  ${text}`);
      return;
    }
    const payload = { text: sanitize(text) };
    if (this.#bar === undefined) {
      const format = fraction === undefined ? '{text}' : '{bar} {percentage}%  {text}';
      // With `linewrap` the library truncates lines itself, so a kill leaves no terminal mode set.
      const options = {
        stream: stderr,
        format,
        barsize: 24,
        clearOnComplete: true,
        linewrap: true,
      };
      this.#bar = new cliProgress.SingleBar(options, cliProgress.Presets.shades_classic);
      this.#bar.start(1, fraction ?? 0, payload);
    }
    this.#bar.update(fraction ?? 0, payload);
  }

  end(): void {
    this.#bar?.stop();
  }
}
