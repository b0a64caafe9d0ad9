// Removes the bytes of erased and expired records from the history (docs/reference/glossary.md), by rewriting
// the files that have any.

import { expiryOfValue, historyKeyOfRecordKey, type Key } from '../state/index.ts';
import type { Compactor } from './compactor.ts';
import type { History } from './history.ts';
import type { HistoryFile } from './history-file.ts';
import type { Pair } from './records.ts';
import { hasExpiredBytes } from './vacuum-filter.ts';

export interface VacuumDeps {
  readonly history: History;
  readonly compactor: Pick<Compactor, 'rewrite'>;
  /** The next page of erasure markers (state/erasures.ts). It is empty at their end. */
  markersAfter(key: Key | undefined): Promise<readonly Pair[]>;
  flush(): Promise<boolean>;
}

type Plan = Map<HistoryFile, Map<string, number>>;

/** Bounds the memory of a plan. The next pass finds the other records. */
const PLANNED_RECORDS_MAX = 100_000;
/** Ends a vacuum that erasures or merges keep ahead of. */
const PASSES_MAX = 100;

/** Resolves to false if something may be left. @throws what reading and writing throw */
export async function vacuumHistory(deps: VacuumDeps): Promise<boolean> {
  const { history, compactor } = deps;
  if (!(await deps.flush())) return false;
  await history.folder.deleteOrphans();
  const watermarkMs = history.flushedWatermarkMs;
  for (let pass = 0; pass < PASSES_MAX; pass += 1) {
    const plan = await planOf(deps, watermarkMs);
    if (history.hasRetired) history.requestFlush();
    // The erasure markers must be on disk before their records are removed from it (history.ts).
    if (!(await deps.flush())) return false;
    if (plan.size === 0) return history.damaged.length === 0;
    for (const [file, erased] of plan) if (!(await compactor.rewrite(file, erased))) return false;
  }
  return false;
}

async function planOf(deps: VacuumDeps, watermarkMs: number): Promise<Plan> {
  const { history } = deps;
  const expired = history.healthyFiles.filter(({ index }) => hasExpiredBytes(index, watermarkMs));
  const plan: Plan = new Map(expired.map((file) => [file, new Map<string, number>()]));
  let count = 0;
  let page = await deps.markersAfter(undefined);
  for (; page.length > 0 && count < PLANNED_RECORDS_MAX; ) {
    for (const [key, marker] of page) {
      if (expiryOfValue(marker) <= watermarkMs) continue;
      for (const [file, expiryMs] of await history.locate(historyKeyOfRecordKey(key))) {
        if (expiryMs > expiryOfValue(marker) || !history.healthyFiles.includes(file)) continue;
        plan.set(file, (plan.get(file) ?? new Map<string, number>()).set(key.slice(1), expiryMs));
        count += 1;
      }
    }
    page = await deps.markersAfter(page.at(-1)?.[0]);
  }
  return plan;
}
