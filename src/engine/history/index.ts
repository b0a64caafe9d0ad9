// Immutable files of finished transactions (state/history.ts says what a record is).

export { DEFAULT_HISTORY_CONFIG, type HistoryConfig } from './config.ts';
export { HistoryDamage, isOutOfResources } from './errors.ts';
export { HistoryFolder } from './folder.ts';
export {
  EMPTY_MANIFEST,
  History,
  type HistoryMetrics,
  type HistoryView,
  type Manifest,
  type PageBounds,
} from './history.ts';
export type { HistoryFiles } from './history-file.ts';
export { settledFiles } from './merge.ts';
export { HistoryReceiver, indexBlocksOf, isPieceKey, pieceKeyAt, piecesOf } from './pieces.ts';
export { byKey, indexPairsOf, type Pair } from './records.ts';
export { Upkeep } from './upkeep.ts';
