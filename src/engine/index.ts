// The door of the engine: what a server composes and talks to.
export type {
  Alert,
  AlertOutcome,
  AlertSender,
  AlertStats,
  AlertsConfig,
} from './alerts/index.ts';
export {
  type Backup,
  BackupError,
  type Census,
  type DataPorts,
  foundCluster,
  openBackup,
  openSurvivor,
  Rescue,
  requireEmpty,
  resetDirectory,
  type Source,
  type Survivor,
  takeCensus,
  UNCERTAIN_NAME,
} from './backup/index.ts';
export { searchTransactions } from './insight/index.ts';
export {
  type FileHandle,
  type Files,
  FORMATTING_NAME,
  formatDirectory,
  type Identity,
  identityOf,
  LogError,
  NodeFiles,
} from './log/index.ts';
export type {
  Actor,
  AppliedEntry,
  AuditRecord,
  CommandEntry,
  Deed,
  DirectiveAnswer,
  DirectiveInput,
  DirectiveName,
  OperationRequest,
  ReadableState,
  SettingValues,
  Topic,
  TopicPage,
} from './machine/index.ts';
export {
  AUDIT_LOG,
  describeTransaction,
  errorKindOf,
  lastError,
  obstacleOf,
  positionAfter,
  positionAfterTopic,
  REMARK_BYTES_MAX,
  rowError,
  SETTINGS_HISTORY,
  SUBSCRIBER_URL_BYTES_MAX,
  settingChanges,
  validateInput,
} from './machine/index.ts';
export { type Members, noSuchMember, type Wish, type WishOutcome } from './members/index.ts';
export type {
  Coordinator,
  ForwardHandler,
  ForwardResult,
  ForwardTransport,
  ListFilter,
  ListPage,
  OperationOutcome,
  ReadOutcome,
  RefusalCode,
  TopicFilter,
  WaitOutcome,
} from './operations/index.ts';
export {
  addPiece,
  allowAllEgress,
  DEFAULT_PARTICIPANTS_CONFIG,
  GrpcCaller,
  HttpCaller,
  isCallOfNode,
  isToItself,
  type JsonLimits,
  JsonRpcCaller,
  NameLookups,
  type ParticipantCaller,
  type ParticipantsConfig,
  ProtocolCaller,
  parseGrpcUrl,
  scanJson,
  type TargetStatus,
  topLevelMembers,
} from './participants/index.ts';
export { isOwnCall, workflowDataOf } from './patterns/index.ts';
export {
  LocalReplica,
  type ReplicaConfig,
  type ReplicaPorts,
  type ReplicaSelf,
} from './replica/index.ts';
export {
  DEFAULT_SCHEDULER_CONFIG,
  type EndedCall,
  type Unfinished,
  unfinishedBecause,
} from './scheduler/index.ts';
export { SlotMap } from './slot-map.ts';
export { DEFAULT_STORE_CONFIG, LevelKvOpener } from './store/index.ts';
export type {
  OperationResult,
  Protocol,
  Registration,
  StepInput,
  Transaction,
  TransactionDefaults,
  TransactionInput,
  TransactionOptions,
  TransactionStatus,
  TransactionType,
  WorkflowEnd,
} from './transaction/index.ts';
export {
  isHttpUrl,
  isJsonPayload,
  isMetadataText,
  payloadBytes,
  REASON_BYTES_MAX,
  targetNameOf,
  transportOf,
  truncateText,
} from './transaction/index.ts';
