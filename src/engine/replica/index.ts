// The door of a composed replica.

export { applyEffects } from './effects.ts';
export { changesOf } from './log-changes.ts';
export { isRebuildMarked } from './open-storage.ts';
export {
  LocalReplica,
  type ReplicaConfig,
  type ReplicaPorts,
  type ReplicaSelf,
} from './replica.ts';
