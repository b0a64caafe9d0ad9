export {
  type BacklogGroup,
  collectStuckStats,
  countUnfinished,
  type StuckStats,
  type UnfinishedSource,
} from './backlog.ts';
export { explain, holdOn, type QueryContext } from './explanation.ts';
export { StateQueries } from './lists.ts';
export { Monitor } from './monitor.ts';
export { findLeftoverKeys } from './remains.ts';
export { countTransactions, searchTransactions } from './search.ts';
export { sampleStuck } from './stuck-sample.ts';
export type { Count } from './unfinished-counter.ts';
export { rollbackText, spanText } from './words.ts';
