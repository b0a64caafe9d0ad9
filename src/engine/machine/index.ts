// The door of executing commands, which only the leader does.

export { objectionTo } from './authority.ts';
export { decodeCommand, encodeCommand, sizeOfCommand } from './command-codec.ts';
export { decodeAnswer, encodeAnswer } from './comparison-codec.ts';
export { validateInput } from './creation.ts';
export { describeTransaction, holdsUp, lastError, plannedActions, rowError } from './describe.ts';
export { ALERTS, type Alert, type AlertExample } from './directives/alerts.ts';
export { AUDIT_LOG, type AuditRecord } from './directives/audit.ts';
export {
  BOOTSTRAP_NAME,
  LOGINS,
  type Login,
  shownToken,
  TOKENS,
  type Token,
} from './directives/credentials.ts';
export type { DirectiveAnswer, DirectiveInput, DirectiveName } from './directives/directives.ts';
export { objectionToDiscard } from './directives/discard.ts';
export { JOB_MEMBERS_MAX, type JobMembers, memberOf, membersOf } from './directives/job-members.ts';
export {
  ENDED_JOBS,
  JOB_FAILURES,
  type Job,
  type JobOrder,
  jobOf,
  RUNNING_JOBS,
  scopeOf,
  unfinishedOf,
} from './directives/jobs.ts';
export {
  isOwnGid,
  lackForSettings,
  lackOf,
  may,
  PERMISSIONS,
  type Permission,
} from './directives/permissions.ts';
export {
  type Archived,
  hasArchive,
  type SafekeepingRecord,
  type SafekeepingUse,
  safekeepingOf,
} from './directives/safekeeping.ts';
export { SETTINGS_HISTORY, type SettingValues, settingChanges } from './directives/settings.ts';
export {
  changedTarget,
  plainTarget,
  type Reach,
  TARGETS,
  type TargetChange,
  type TargetRecord,
  targetAsOf,
  targetHistory,
} from './directives/targets.ts';
export {
  type Actor,
  type Asker,
  CLUSTER_ACTOR,
  type Deed,
  DIRECTIVES_VERSION,
  type DirectiveRefusal,
  INTEGRITY_VERSION,
  PLATFORM_VERSION,
  type Role,
} from './directives/types.ts';
export {
  ABANDONED_OUTBOXES,
  type DeliveryResult,
  EVENTS_AT_ONCE_MAX,
  objectionToWebhook,
  planDeadLetters,
  shownWebhook,
} from './directives/webhooks.ts';
export type { ReadableState } from './documents.ts';
export { errorKindOf, isUnreached } from './error-kind.ts';
export { matches, type TransactionFilter } from './filter.ts';
export { FormatError, IncompleteTransactionError } from './format.ts';
export type { ErrorClass, KeyRange } from './keyspace.ts';
export {
  activeRange,
  collectionOfKey,
  createTimeOfListingKey,
  definitionKey,
  definitionRange,
  dueOfKey,
  dueRange,
  expiryRange,
  gidBytes,
  gidOfBytes,
  gidOfDefinitionKey,
  gidOfExpiryKey,
  gidOfListingOrder,
  gidOfStateKey,
  isIndexKey,
  isRecordKey,
  isTopicKey,
  listingOrder,
  listingRange,
  nameInKey,
  ORIGIN_KEY,
  payloadKey,
  recordKeysOf,
  recordRange,
  remainsRanges,
  restOfKind,
  sessionRange,
  stateKey,
  statusOfIndexes,
  stuckOfKey,
  stuckRange,
  targetOf,
  timeOfExpiryKey,
  topicKey,
  topicProblem,
} from './keyspace.ts';
export type { ListQuery, Place, TopicPage } from './listing.ts';
export {
  gidPlace,
  gidPrefixRange,
  listingPlaces,
  listRanges,
  mergeListing,
  positionAfter,
  positionAfterTopic,
  topicPage,
  topicPageRange,
} from './listing.ts';
export { type Execution, Machine, type MachineOptions } from './machine.ts';
export {
  awaitedRows,
  type IsHeld,
  isFailing,
  type Obstacle,
  obstacleOf,
  obstaclesOf,
  overdueAtMs,
  targetOfRow,
} from './obstacles.ts';
export { gidsOf } from './operations.ts';
export {
  decodeOrigin,
  encodeOrigin,
  type Origin,
  originOf,
  UNCOMMITTED_GIDS_MAX,
} from './origin.ts';
export {
  DEAD_QUEUE,
  NEW_QUEUE,
  Outbox,
  type StatusEvent,
  WEBHOOKS,
  type Webhook,
} from './outbox.ts';
export { decodeOutcomes, encodeOutcomes, type Outcomes } from './outcome-codec.ts';
export { isParked, parkedUntilMs, unparked } from './parking.ts';
export { decodePayloadPart, isInParts, partCountOfState } from './parts-codec.ts';
export {
  endedMsOfState,
  readingOf,
  readNow,
  statusOfState,
  type WithPayloads,
} from './reading.ts';
export { decodeTransaction } from './record-codec.ts';
export { recordedTraceOf } from './recorded-trace.ts';
export type { Correction, Occasion, RepairRequest } from './repairs/plan.ts';
export { planMismatch, planRepair, possibleRepairs, repairReport } from './repairs/repair.ts';
export { sessionBootOf } from './sessions.ts';
export { type Now, retentionTimeMs, timeJumpsOf } from './time-jumps.ts';
export { REMARK_BYTES_MAX, SUBSCRIBER_URL_BYTES_MAX } from './topics.ts';
export type * from './types.ts';
export { isHeld, isUncertain, mayBeUncommitted } from './uncertain.ts';
