export { applyEffects } from './effects.ts';
export { grantedCallCount } from './granted-calls.ts';
export { firstExpiredMs, historyHorizonMs, oldestRecordMs } from './history-horizon.ts';
export type { Leader, LeaderTask, RunningTask } from './leader-tasks.ts';
export { changesOf } from './log-changes.ts';
export { COPY_MARKER, clearMarker, hasMarker, REBUILD_MARKER, setMarker } from './markers.ts';
export { ENTRY_BYTES_MAX } from './oversized-entries.ts';
export type { EngineFeature, ReplicaConfig, ReplicaDeps, ReplicaSelf } from './ports.ts';
export { LocalReplica } from './replica.ts';
