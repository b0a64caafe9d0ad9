export { hasUnfinishedBefore } from './awake.ts';
export {
  type BacklogGroup,
  collectStuckStats,
  countUnfinished,
  type StuckStats,
  type UnfinishedSource,
} from './backlog.ts';
export { type ContendedKeys, contendedKeys } from './contended-keys.ts';
export type { QueryContext } from './context.ts';
export { countTransactions } from './count.ts';
export { explain } from './explanation.ts';
export { findLeftoverKeys } from './leftover-keys.ts';
export { StateQueries } from './lists.ts';
export { Monitor } from './monitor.ts';
export { namedEffectsOf } from './named-effects.ts';
export { type PauseEffect, pauseEffectOf } from './pause-effect.ts';
export { readdressingText, rollbackText, spanText } from './phrases.ts';
export { searchTransactions } from './search.ts';
export { sampleStuck } from './stuck-sample.ts';
export type { Count, CountBounds } from './unfinished-counter.ts';
export { holdOn } from './wait.ts';
