// A client for Assent and dtm: the patterns for initiators, and barriers and responses for
// participants. It imports no server code, and the application supplies the database and gRPC
// drivers.

export { AlreadyEndedError } from './already-ended.ts';
export type { Barrier } from './barrier/barrier.ts';
export { MongoBarrier, mongoBarrier } from './barrier/mongodb.ts';
export { mysqlBarrier } from './barrier/mysql.ts';
export { postgresBarrier } from './barrier/postgres.ts';
export { RedisBarrier, redisBarrier } from './barrier/redis.ts';
export type { BarrierResult } from './barrier/rules.ts';
export { SqliteBarrier, sqliteBarrier } from './barrier/sqlite.ts';
export { barrierSchema } from './barrier/table.ts';
export { Branch, type BranchInfo, branchFromMetadata, branchFromQuery } from './branch.ts';
export { BranchReply } from './branch-caller.ts';
export {
  type BranchGrpcStatus,
  type BranchHttpAnswer,
  grpcBranchHandler,
  grpcStatusOf,
  httpAnswerOf,
  serveBranch,
} from './branch-response.ts';
export { type ClientOptions, DtmClient } from './client.ts';
export type { StartOptions } from './context.ts';
export type { CallOptions, Subscription } from './coordinator/coordinator.ts';
export type { TargetCredentials } from './credentials/shared/entry.ts';
export {
  type CallStep,
  type ChildOptions,
  type Cleanup,
  type CommitOptions,
  type CompensationCall,
  defineWorkflow,
  type FanOutOptions,
  type Flow,
  type RetryPolicy,
  repeatable,
  type SignalOptions,
  type StepContext,
  type StepOptions,
  type Workflow,
  type WorkflowDefinition,
} from './durable/definition.ts';
export {
  StepExhaustedError,
  StepRefusedError,
  WorkflowFailedError,
  type WorkflowFailure,
  WorkflowNotFoundError,
} from './durable/errors.ts';
export type { Cancellation, WorkflowHandle, WorkflowStatus } from './durable/handle.ts';
export type { ReplayFinding, ReplayOptions, ReplayReport } from './durable/replay-check.ts';
export type { RemoteStartOptions, WorkflowStartOptions } from './durable/start-request.ts';
export { stepName } from './durable/step-name.ts';
export type { Worker, WorkerOptions } from './durable/worker.ts';
export type { Duration } from './duration.ts';
export {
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
  LeaseLostError,
  NondeterminismError,
  OngoingError,
  type Outcome,
  RefusedError,
  SignatureError,
  UnavailableError,
  UsageError,
  XaOutcomeError,
} from './errors.ts';
export { newGid } from './gid.ts';
export { type BranchHandler, branchHandler } from './handlers/branch-handler.ts';
export { type ExpressMiddleware, expressMiddleware } from './handlers/express.ts';
export { fastifyPlugin } from './handlers/fastify.ts';
export { type FetchHandlerOptions, fetchHandler } from './handlers/fetch.ts';
export type { CallbackServer, RouteOptions, Routes } from './handlers/routes.ts';
export type {
  CallKeyOptions,
  KeyOptions,
  ProviderOutcome,
  ProviderRefusal,
} from './idempotency.ts';
export type { Msg, MsgOptions, MsgStep } from './msg.ts';
export type { JsonPointer, OutcomeRule } from './outcome-rule.ts';
export type { Payload } from './payload.ts';
export type { Saga, SagaOptions, SagaStep } from './saga.ts';
export type { RunOptions, SagaResult } from './saga-result.ts';
export { type Schema, type Serialized, typed } from './schema.ts';
export { verifiedGrpcService } from './signature/grpc.ts';
export type { KeySource } from './signature/key-source.ts';
export {
  type SignatureOptions,
  SignatureVerifier,
  type SignedRequest,
  type VerifiedCall,
} from './signature/verifier.ts';
export { generateWorkerKeys } from './signature/worker-signer.ts';
export type { StepResult } from './step-options.ts';
export type { StepRefusal } from './step-refusal.ts';
export type { Tcc, TccBranch } from './tcc.ts';
export type { TransactionOptions } from './transaction.ts';
export type {
  BranchRecord,
  Effect,
  TransactionRecord,
  TransactionStatus,
  TransactionType,
} from './transaction-record.ts';
export type {
  WorkflowEngine,
  WorkflowEngineOptions,
  WorkflowFunction,
  WorkflowOptions,
} from './workflow/engine.ts';
export type {
  BranchOptions,
  Phase2Function,
  StepValue,
  WorkflowBranch,
  WorkflowCall,
  WorkflowRun,
} from './workflow/run.ts';
export { mysqlXa } from './xa/mysql.ts';
export { postgresXa } from './xa/postgres.ts';
export type { XaBranchId, XaResource } from './xa/resource.ts';
export type { Xa, XaBranch } from './xa.ts';
