// A client for Assent and dtm: the patterns for initiators, and barriers and responses for
// participants. It imports no server code, and the application supplies the database and gRPC
// drivers.

export type { TargetCredentials } from '../shared/credentials/entry.ts';
export type { Barrier, BarrierOptions } from './barrier/barrier.ts';
export { MongoBarrier, mongoBarrier } from './barrier/mongodb.ts';
export { mysqlBarrier } from './barrier/mysql.ts';
export type {
  OrmAdapter,
  OrmBarrierOptions,
  OrmTransaction,
  StatementGate,
} from './barrier/orm/adapter.ts';
export { ormBarrier } from './barrier/orm/barrier.ts';
export { drizzleBarrier } from './barrier/orm/drizzle.ts';
export { knexBarrier } from './barrier/orm/knex.ts';
export { kyselyBarrier } from './barrier/orm/kysely.ts';
export { prismaBarrier } from './barrier/orm/prisma.ts';
export { typeormBarrier } from './barrier/orm/typeorm.ts';
export { postgresBarrier } from './barrier/postgres.ts';
export type { PruneOptions, PruneResult } from './barrier/prune.ts';
export { RedisBarrier, redisBarrier } from './barrier/redis.ts';
export type { BarrierResult } from './barrier/rules.ts';
export { SqliteBarrier, sqliteBarrier } from './barrier/sqlite.ts';
export { barrierSchema } from './barrier/table.ts';
export { Branch, type BranchInfo, branchFromMetadata, branchFromQuery } from './branches/branch.ts';
export { BranchReply } from './branches/branch-caller.ts';
export {
  type BranchGrpcStatus,
  type BranchHttpAnswer,
  grpcBranchHandler,
  grpcStatusOf,
  httpAnswerOf,
  serveBranch,
} from './branches/branch-response.ts';
export {
  AssentClient,
  type ClientOptions,
  createClient,
} from './client.ts';
export type { StartOptions } from './context.ts';
export type { CallOptions, Subscription } from './coordinator/coordinator.ts';
export type { Duration } from './core/duration.ts';
export {
  AlreadyEndedError,
  BranchError,
  CancelledError,
  CommitUnknownError,
  CoordinatorError,
  DtmError,
  type DtmErrorCode,
  DuplicateError,
  FailureError,
  GidTakenError,
  InvalidRequestError,
  KeyHeldError,
  LeaseLostError,
  NondeterminismError,
  OngoingError,
  type Outcome,
  RefusedError,
  SignatureError,
  UnavailableError,
  UsageError,
  XaOutcomeError,
} from './core/errors.ts';
export type { InexactNumbers } from './core/exact-json.ts';
export { newGid, scheduledTimeOf } from './core/gid.ts';
export type { Payload } from './core/payload.ts';
export { type Schema, type Serialized, typed } from './core/schema.ts';
export type {
  WorkflowEngine,
  WorkflowEngineOptions,
  WorkflowFunction,
  WorkflowOptions,
} from './dtm-workflows/engine.ts';
export type { StepValue } from './dtm-workflows/progress.ts';
export type {
  BranchOptions,
  Phase2Function,
  WorkflowBranch,
  WorkflowCall,
  WorkflowRun,
} from './dtm-workflows/run.ts';
export type { EraseOptions, EraseResult } from './erase.ts';
export {
  type BranchHandler,
  branchHandler,
} from './handlers/branch-handler.ts';
export { type AssentRouter, createRouter, type RouterOptions } from './handlers/create-router.ts';
export type { ExpressMiddleware } from './handlers/express.ts';
export type { CallbackServer, Routes } from './handlers/routes.ts';
export { adyen, paypal, square, stripe } from './providers/presets.ts';
export type { Preset } from './providers/types.ts';
export type { WebhookRules } from './providers/webhook-rules.ts';
export type { OverlapPolicy, ScheduleOptions } from './schedules/declare.ts';
export type {
  BackfilledOccurrence,
  BackfillOptions,
  ScheduleDescription,
  ScheduleEvent,
  ScheduleHandle,
  TriggerOptions,
} from './schedules/handle.ts';
export { verifiedGrpcService } from './signature/grpc.ts';
export type { KeySource } from './signature/key-source.ts';
export {
  type SignatureOptions,
  SignatureVerifier,
  type SignedRequest,
  type VerifiedCall,
} from './signature/verifier.ts';
export { generateWorkerKeys } from './signature/worker-signer.ts';
export type { QueuedCheckBack } from './transactions/check-back-target.ts';
export type { Follow } from './transactions/follow.ts';
export type {
  CallKeyOptions,
  KeyOptions,
  ProviderOutcome,
  ProviderRefusal,
} from './transactions/idempotency.ts';
export type { Msg, MsgOptions, MsgStep, SendOnCommitOptions } from './transactions/msg.ts';
export type { OnCommitOptions } from './transactions/on-commit.ts';
export type { JsonPointer, OutcomeRule } from './transactions/outcome-rule.ts';
export type { Saga, SagaOptions, SagaStep } from './transactions/saga.ts';
export type { SagaHandle } from './transactions/saga-handle.ts';
export type { RunOptions, SagaResult } from './transactions/saga-result.ts';
export type { StepResult } from './transactions/step-options.ts';
export type { StepRefusal } from './transactions/step-refusal.ts';
export type { Tcc, TccBranch, Xa, XaBranch } from './transactions/tcc-xa.ts';
export type { ConcurrencyOptions, TransactionOptions } from './transactions/transaction.ts';
export type {
  BranchRecord,
  Effect,
  TransactionRecord,
  TransactionStatus,
  TransactionType,
} from './transactions/transaction-record.ts';
export {
  createWorkflow,
  type ProviderStepOptions,
  type StepEffect,
  type StrictCall,
  type StrictFlow,
  type StrictStepContext,
  type StrictStepOptions,
  type StrictWorkflowDefinition,
} from './typed-workflows/create.ts';
export {
  type ChildOptions,
  type Cleanup,
  type CommitOptions,
  type FanOutOptions,
  type Flow,
  type ItemOutcome,
  repeatable,
  type SignalOptions,
  type Workflow,
} from './typed-workflows/definition.ts';
export {
  ProgressNotReachedError,
  StepExhaustedError,
  StepRefusedError,
  WorkflowFailedError,
  type WorkflowFailure,
  WorkflowNotFoundError,
} from './typed-workflows/errors.ts';
export type { WorkflowHandle } from './typed-workflows/handle.ts';
export type {
  ReplayFinding,
  ReplayOptions,
  ReplayReport,
} from './typed-workflows/replay/replay-check.ts';
export type { RemoteScheduleOptions, WorkflowScheduleOptions } from './typed-workflows/schedule.ts';
export type {
  RemoteStartOnCommitOptions,
  StartOnCommitOptions,
} from './typed-workflows/start-on-commit.ts';
export type {
  OnQueue,
  RemoteSignalWithStartOptions,
  RemoteStartOptions,
  SignalWithStartOptions,
  WorkflowStartOptions,
} from './typed-workflows/start-request.ts';
export type { Cancellation, PendingWork, WorkflowStatus } from './typed-workflows/status.ts';
export type {
  CallStep,
  CompensationCall,
  Provider,
  RetryPolicy,
  StepContext,
  StepOptions,
} from './typed-workflows/step-options.ts';
export { stepName } from './typed-workflows/steps/step-name.ts';
export type { QueueWorkerOptions, Worker, WorkerOptions } from './typed-workflows/worker/worker.ts';
export { mysqlXa } from './xa/mysql.ts';
export { postgresXa } from './xa/postgres.ts';
export type { XaBranchId, XaResource } from './xa/resource.ts';
