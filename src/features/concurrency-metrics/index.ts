// The metrics of concurrency keys. Every node reads them from its own state.

import { Gauge } from 'prom-client';
import { systemClock } from '../../base/system.ts';
import { type ContendedKeys, contendedKeys } from '../../engine/queries/index.ts';
import type { Feature, FeatureDeps } from '../../server/admin/feature.ts';
import { StaleWhileRevalidate } from '../../server/metrics/stale-while-revalidate.ts';

type Locks = ContendedKeys['locks'];

export function concurrencyMetrics({ registry, replica }: FeatureDeps): Feature {
  const latest = new StaleWhileRevalidate(systemClock, async () => {
    const reader = replica()?.store.reader;
    // A read fails while a snapshot is installed, or the node stops.
    return reader && (await contendedKeys(reader).catch(() => undefined));
  });
  const gauge = (name: string, help: string, measure: (locks: Locks) => number): Gauge =>
    new Gauge({
      name,
      help,
      registers: [registry],
      collect(): void {
        this.set(measure(latest.read()?.value.locks ?? []));
      },
    });
  gauge('assent_concurrency_waiters', 'Transactions that wait for a concurrency key.', (locks) =>
    locks.reduce((sum, { waiting }) => sum + waiting, 0),
  );
  gauge(
    'assent_concurrency_keys_kept',
    'Concurrency keys that wait for an operator to release them.',
    (locks) => locks.filter(({ isKept }) => isKept).length,
  );
  gauge(
    'assent_concurrency_key_held_seconds',
    'The longest time for which a contended or kept concurrency key has had its holder.',
    ([oldest]) => {
      const nowMs = replica()?.raft.logTimeNowMs() ?? 0;
      return Math.max(0, nowMs - (oldest?.sinceMs ?? nowMs)) / 1000;
    },
  );
  return {};
}
