// The door of operations: what clients asked of this node.

export type { CoordinatorConfig, TransactionReads } from './coordinator.ts';
export { LocalCoordinator } from './coordinator.ts';
export { type Directed, Directives } from './directives.ts';
export type { ForwardHandler, ForwardResult, ForwardTransport } from './forwarding.ts';
export { forwardAnswer, forwardLateResult } from './forwarding.ts';
export { Questions } from './questions.ts';
export type * from './types.ts';
export type { Consensus, Leadership } from './types.ts';
export { RemoteWaits } from './waits.ts';
