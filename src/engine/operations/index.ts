export { Admin } from './admin.ts';
export type { AdmissionStatus } from './admission-queue.ts';
export {
  type CoordinatorConfig,
  LocalCoordinator,
  type TransactionReads,
} from './coordinator.ts';
export {
  type ForwardHandler,
  type ForwardResult,
  type ForwardTransport,
  forwardComparisonResponse,
  forwardLateResult,
} from './forwarding.ts';
export { IS_QUARANTINED } from './open-operations.ts';
export { PeerRpc } from './peer-rpc.ts';
export { isWaitingSubmit, priorityOf } from './priority.ts';
export type * from './types.ts';
export type { Consensus } from './types.ts';
export { unfinishedReasonOf } from './wait-rule.ts';
export { RemoteWaits } from './waits.ts';
