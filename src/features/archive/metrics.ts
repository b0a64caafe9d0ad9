// The metrics of the two kinds of export: the archive of finished transactions, and scheduled
// backups. Every node reports them, from its own copy of the state.

import { Gauge, type Registry } from 'prom-client';
import type { Clock } from '../../base/ports.ts';
import type { ResponseOf } from '../../contract/index.ts';
import { StaleWhileRevalidate } from '../../server/metrics/stale-while-revalidate.ts';

type Status = ResponseOf<'GET /v1/backup/status'>;
type Read = (of: NonNullable<Status['archive' | 'backup']>, nowMs: number) => number | null;

const GAUGES: readonly (readonly [suffix: string, help: string, read: Read])[] = [
  [
    'age_seconds',
    'Time since the newest complete file was started.',
    ({ last }, nowMs) => last && Math.max(0, nowMs - last.timeMs) / 1_000,
  ],
  [
    'overdue_seconds',
    'For how long the next file has been due, or 0.',
    ({ dueMs }, nowMs) => Math.max(0, nowMs - (dueMs ?? nowMs)) / 1_000,
  ],
  ['failing', '1 if the last attempt has failed.', ({ problem }) => Number(problem !== null)],
];

export function registerExportMetrics(
  registry: Registry,
  clock: Clock,
  readStatus: () => Promise<Status | undefined>,
): void {
  const last = new StaleWhileRevalidate(clock, readStatus);
  const register = (name: string, help: string, read: Read): Gauge<'use'> =>
    new Gauge({
      name,
      help,
      labelNames: ['use'],
      registers: [registry],
      collect() {
        this.reset();
        const status = last.read()?.value;
        for (const use of ['archive', 'backup'] as const) {
          const value = status?.[use] && read(status[use], status.nowMs);
          if (typeof value === 'number') this.set({ use }, value);
        }
      },
    });
  for (const [suffix, help, read] of GAUGES) register(`assent_export_${suffix}`, help, read);
}
