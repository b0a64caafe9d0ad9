export {
  type BacklogGroup,
  countUnfinished,
  findTrouble,
  type Trouble,
  type UnfinishedSource,
} from './backlog.ts';
export { type Circumstances, explain, holdOn } from './explanation.ts';
export { StateQueries } from './lists.ts';
export { Monitor } from './monitor.ts';
export { findRemains } from './remains.ts';
export { countTransactions, searchTransactions } from './search.ts';
export { sampleStuck } from './stuck-sample.ts';
export type { Count } from './survey.ts';
export { rollbackWords, spanText } from './words.ts';
