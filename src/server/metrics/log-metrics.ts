// Exports how many lines a node has logged. The logger keeps the counts itself, because it exists
// before the metrics registry does.

import { Counter, type Registry } from 'prom-client';

export class LogMetrics {
  #counts: Readonly<Record<string, number>> = {};
  #droppedCount = (): number => 0;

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
    const dropped: Counter = new Counter({
      name: 'assent_log_lines_dropped_total',
      help: 'Log lines that one of logging.outputs did not take, because it was blocked, full or closed.',
      registers: [registry],
      collect: () => {
        dropped.reset();
        dropped.inc(this.#droppedCount());
      },
    });
  }

  /** `counts` and `droppedCount` are read at each scrape. */
  observe(counts: Readonly<Record<string, number>>, droppedCount: () => number): void {
    this.#droppedCount = droppedCount;
    this.#counts = counts;
  }
}
