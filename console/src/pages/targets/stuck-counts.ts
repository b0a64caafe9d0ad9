// Stuck transactions per target. Last-minute statistics miss those whose next retry is far away.

import { useRead } from '../../data/index.ts';

/**
 * Returns undefined while loading. A transaction with several kinds of error at one target counts
 * for each.
 */
export function useStuckCounts(): ReadonlyMap<string, number> | undefined {
  const query = useRead('GET /v1/stuck', { limit: 1_000 });
  if (!query.isSuccess) return undefined;
  const counts = new Map<string, number>();
  for (const { target, count } of query.data.groups) {
    if (target !== null) counts.set(target, (counts.get(target) ?? 0) + count);
  }
  return counts;
}
