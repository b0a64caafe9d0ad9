// The door of a composed replica.

export { applyEffects } from './effects.ts';
export { changesOf } from './log-changes.ts';
export { COPY_MARK, clearMark, hasMark, REBUILD_MARK, setMark } from './marks.ts';
export {
  LocalReplica,
  type ReplicaConfig,
  type ReplicaPorts,
  type ReplicaSelf,
} from './replica.ts';
