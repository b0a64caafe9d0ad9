// The history: immutable files of finished transactions (state/history.ts describes the records).

export { Compactor } from './compactor.ts';
export { DEFAULT_HISTORY_CONFIG, type HistoryConfig } from './config.ts';
export type { DamagedFile } from './damage.ts';
export { HistoryDamage, isOutOfResources } from './errors.ts';
export type { FileEntry } from './file-index.ts';
export { HistoryFolder } from './folder.ts';
export {
  EMPTY_MANIFEST,
  History,
  type HistoryFileSize,
  type HistoryMetrics,
  type HistoryView,
  type Manifest,
  type ManifestEntry,
  type PageBounds,
} from './history.ts';
export type { HistoryFiles } from './history-file.ts';
export { type MergeJob, type Merger, runMergeJob } from './merge-job.ts';
export { backlogCount, stableFiles } from './merge-policy.ts';
export { HistoryReceiver, indexBlocksOf, isPieceKey, pieceKeyAt, piecesOf } from './pieces.ts';
export { byKey, indexPairsOf, type Pair } from './records.ts';
export type { MissingRecords, RecordPage } from './repair.ts';
export { type Salvage, type SalvagedFile, salvageDamaged } from './salvage.ts';
export { HistoryScrub } from './scrub.ts';
export { vacuumHistory } from './vacuum.ts';
