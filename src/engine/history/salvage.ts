// For offline recovery, when no peer has a good copy: finds the damaged files of the history
// (docs/reference/glossary.md), and reads the records that are still intact.

import { expiryOfKey, type KeyRange } from '../state/index.ts';
import { type DamagedFile, salvage, UNKNOWN_STATS } from './damage.ts';
import { HistoryDamage } from './errors.ts';
import type { History } from './history.ts';
import { piecesOf } from './pieces.ts';
import type { Pair } from './records.ts';

/** The summary that follows the records of a damaged file. */
export interface SalvagedFile {
  readonly kind: 'file';
  readonly reason: string;
  readonly lostCountMax: number;
  /** The expiry range of the lost records. Undefined if there are none, or it is unknown. */
  readonly expiresMs: { readonly from: number; readonly to: number } | undefined;
}

export type Salvage =
  | { readonly kind: 'records'; readonly records: readonly Pair[] }
  | SalvagedFile;

/**
 * `watermarkMs` is the time up to which the history has expired.
 *
 * @throws any read error other than HistoryDamage.
 */
export async function* salvageDamaged(
  history: History,
  watermarkMs: number,
): AsyncGenerator<Salvage, void> {
  for (const file of history.healthyFiles) {
    try {
      const pieces = piecesOf([file], history.folder.config.ioChunkBytes);
      while ((await pieces.next()).done !== true);
    } catch (error) {
      if (!(error instanceof HistoryDamage)) throw error;
    }
  }
  for (const damaged of history.damaged) {
    const gaps: KeyRange[] = [];
    let count = 0;
    for await (const part of salvage(damaged, () => watermarkMs)) {
      if (part.kind === 'gap') gaps.push(part.range);
      else {
        count += part.records.length;
        yield part;
      }
    }
    yield { kind: 'file', reason: damaged.reason, ...lossOf(damaged, gaps, count) };
  }
}

function lossOf(
  { stats }: DamagedFile,
  gaps: readonly KeyRange[],
  count: number,
): Pick<SalvagedFile, 'lostCountMax' | 'expiresMs'> {
  const [first, last] = [gaps[0], gaps.at(-1)];
  if (first === undefined || last === undefined) return { lostCountMax: 0, expiresMs: undefined };
  if (stats === UNKNOWN_STATS)
    return { lostCountMax: Number.POSITIVE_INFINITY, expiresMs: undefined };
  const expiresMs = { from: expiryOfKey(first.gte), to: expiryOfKey(last.lt) };
  return { lostCountMax: stats.transactionCount - count, expiresMs };
}
