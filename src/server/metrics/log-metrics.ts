// How many lines a node has logged. The log counts them itself, because it is there before the
// metrics are.

import { Counter, type Registry } from 'prom-client';

export class LogMetrics {
  #counts: Readonly<Record<string, number>> = {};

  constructor(registry: Registry) {
    const lines: Counter<'level'> = new Counter({
      name: 'assent_log_lines_total',
      help: 'Log lines written to logging.outputs.',
      labelNames: ['level'],
      registers: [registry],
      collect: () => {
        lines.reset();
        for (const [level, count] of Object.entries(this.#counts)) lines.inc({ level }, count);
      },
    });
  }

  /** `counts` is read at each scrape. */
  observe(counts: Readonly<Record<string, number>>): void {
    this.#counts = counts;
  }
}
