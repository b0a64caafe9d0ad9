// The metrics of the archive and of scheduled backups. Every node has them, from its own copy of the state.

import { Gauge, type Registry } from 'prom-client';
import type { Clock } from '../../base/ports.ts';
import type { AnswerOf } from '../../contract/index.ts';
import { LastResult } from '../../server/metrics/last-result.ts';

type Status = AnswerOf<'GET /v1/backup/status'>;
type Figure = (of: NonNullable<Status['archive' | 'backup']>, nowMs: number) => number | null;

export class SafekeepingFigures {
  readonly #registry: Registry;
  #status: LastResult<Status> | undefined;

  constructor(registry: Registry) {
    this.#registry = registry;
    this.#gauge(
      'age_seconds',
      'Time since the newest whole file was begun.',
      ({ last }, nowMs) => last && Math.max(0, nowMs - last.timeMs) / 1_000,
    );
    this.#gauge(
      'overdue_seconds',
      'For how long the next file has been due, or 0.',
      ({ dueMs }, nowMs) => Math.max(0, nowMs - (dueMs ?? nowMs)) / 1_000,
    );
    this.#gauge('failing', '1 if the last attempt has failed.', ({ problem }) =>
      Number(problem !== null),
    );
  }

  observe(clock: Clock, read: () => Promise<Status | undefined>): void {
    this.#status = new LastResult(clock, read);
  }

  #gauge(name: string, help: string, figure: Figure): void {
    const read = () => this.#status?.read()?.value;
    new Gauge({
      name: `assent_safekeeping_${name}`,
      help,
      labelNames: ['use'],
      registers: [this.#registry],
      collect() {
        this.reset();
        const status = read();
        for (const use of ['archive', 'backup'] as const) {
          const value = status?.[use] && figure(status[use], status.nowMs);
          if (typeof value === 'number') this.set({ use }, value);
        }
      },
    });
  }
}
