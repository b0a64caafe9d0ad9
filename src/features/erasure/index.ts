// Erasure: an operator deletes finished transactions before their retention ends, and only their
// gids and outcomes stay (docs/reference/erasure.md). The engine hides and vacuums their records.

import { erasureTotalsOf } from '../../engine/state/index.ts';
import type { Feature, FeatureDeps, StateGauge } from '../../server/admin/feature.ts';
import { ERASURE_MACHINE } from './engine.ts';
import { erasureHandlers } from './routes.ts';

export function erasure({ replica, settings }: Pick<FeatureDeps, 'replica' | 'settings'>): Feature {
  const gauges: readonly StateGauge[] = [
    {
      name: 'assent_erased_transactions',
      help: 'Transactions that were erased so far.',
      read: (state) => erasureTotalsOf(state).count,
    },
    {
      name: 'assent_vacuum_age_ratio',
      help: "The time since the node's last complete vacuum or its start, as a share of retention.vacuumMs. Above 1, deleted data may be overdue.",
      read: () => (replica()?.vacuum.ageMs ?? 0) / settings.current.retention.vacuumMs,
    },
  ];
  return { ...ERASURE_MACHINE, routes: erasureHandlers(), gauges };
}
