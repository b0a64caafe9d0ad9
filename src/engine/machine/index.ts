export { ALERTS, type Alert, type AlertExample, recordAlerts } from './admin/alerts.ts';
export { AUDIT_LOG, type AuditRecord, canonicalJson, recordNote } from './admin/audit.ts';
export { type AdminCommand, adminCommand } from './admin/command.ts';
export {
  BOOTSTRAP_NAME,
  changeToken,
  LOGINS,
  type Login,
  logIn,
  logOut,
  revokeLogin,
  shownToken,
  TOKENS,
  type Token,
} from './admin/credentials.ts';
export { discardTransaction, objectionToDiscard } from './admin/discard.ts';
export {
  expireHistory,
  HISTORY_MIGRATION,
  migrateHistory,
  migrationCursorOf,
  migrationVersionOf,
  raiseWatermark,
  restartHistoryMigration,
} from './admin/history.ts';
export { delayOfMove, holdLeader, recordLeaderMove } from './admin/leader-moves.ts';
export {
  DECLARATION,
  type Declaration,
  declarationOf,
  declareMembers,
  recordMemberStep,
} from './admin/membership.ts';
export { isOwnGid, lackForSettings, lackOf, may, PERMISSIONS } from './admin/permissions.ts';
export { releaseMoved } from './admin/quarantine.ts';
export {
  denialOfPlan,
  holdInherited,
  repairTransaction,
  STEP_BYTES_MAX,
  saveRepaired,
  stateBytesOf,
} from './admin/repairs.ts';
export {
  changeSettings,
  hasArchive,
  SETTINGS_HISTORY,
  type SettingValues,
  settingChanges,
} from './admin/settings.ts';
export { signalWorkflow } from './admin/signals.ts';
export {
  allRulesOf,
  type CallRules,
  changedTarget,
  changeTarget,
  changeTargetPath,
  isInForce,
  OTHER_TERM,
  type PathRules,
  pauseOf,
  plainTarget,
  type Reach,
  recordReaches,
  TARGETS,
  type TargetChange,
  type TargetRecord,
  TOO_MANY_PATHS,
  targetAsOf,
  targetHistory,
} from './admin/targets.ts';
export {
  type Actor,
  ADMIN_VERSION,
  type AdminOutcome,
  type AdminRefusal,
  type Asker,
  AUTHORING_VERSION,
  type AuditEvent,
  CLUSTER_ACTOR,
  HISTORY_VERSION,
  IMPORT_VERSION,
  INTEGRITY_VERSION,
  LARGE_HISTORY_VERSION,
  MANAGEMENT_VERSION,
  PLATFORM_VERSION,
  PROVIDERS_VERSION,
  ROUTES_VERSION,
  type Role,
  refuse,
} from './admin/types.ts';
export { purge } from './advance.ts';
export { objectionTo } from './authorization.ts';
export { decodeCommand, encodeCommand, sizeOfCommand } from './command-codec.ts';
export { decodeAnswer, encodeAnswer } from './comparison-codec.ts';
export { type AdminContext, load, uncallable, validateInput } from './creation.ts';
export { hasDeferredHistory } from './deferred-history.ts';
export { describeTransaction, holdsUp, lastError, plannedActions, rowError } from './describe.ts';
export { NOT_DURABLE } from './durable/operations.ts';
export { errorKindOf, isUnreached } from './error-kind.ts';
export type { MachineFeature } from './feature.ts';
export { matches, type TransactionFilter, unfinishedOf } from './filter.ts';
export { transactionWriter } from './import.ts';
export { Machine, type MachineOptions } from './machine.ts';
export {
  awaitedRows,
  type IsHeld,
  isFailing,
  isRunByProgram,
  type Obstacle,
  obstacleOf,
  obstaclesOf,
  overdueAtMs,
  pathOfRow,
  targetOfRow,
} from './obstacles.ts';
export { gidsOf } from './operations.ts';
export { decodeOutcomes, encodeOutcomes, type Outcomes } from './outcome-codec.ts';
export { isParked, parkedUntilMs, unparked } from './parking.ts';
export { inviteWorkflows } from './permits/invitations.ts';
export { PERMIT_ACCOUNTS, PERMIT_QUEUES, PermitLedger } from './permits/ledger.ts';
export {
  branchesText,
  type Correction,
  impossible,
  type JobAction,
  type Occasion,
  type RepairRequest,
} from './repairs/plan.ts';
export { planMismatch, planRepair, possibleRepairs, repairReport } from './repairs/repair.ts';
export { planBulkRelease, type ReleaseTerms } from './repairs/sleepers.ts';
export { sessionBootOf } from './sessions.ts';
export { aheadUntilMsOf, type Now, retentionTimeMs, timeJumpsOf } from './time-jumps.ts';
export { REMARK_BYTES_MAX, SUBSCRIBER_URL_BYTES_MAX, subscribersProblem } from './topics.ts';
export type * from './types.ts';
export type { StatusListener } from './types.ts';
export { isHeld, isUncertain, mayBeUncommitted } from './uncertain.ts';
