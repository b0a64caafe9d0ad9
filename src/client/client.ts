// The client: its configuration, and the entry point of every pattern.

import type { TargetCredentials } from '../shared/credentials/entry.ts';
import type { Barrier } from './barrier/barrier.ts';
import { type PruneOptions, type PruneResult, pruneBarrier } from './barrier/prune.ts';
import type { Branch } from './branches/branch.ts';
import { BranchCaller, NO_GRPC } from './branches/branch-caller.ts';
import type { Context, StartOptions, TransactionSpec } from './context.ts';
import type { CallOptions, Coordinator, Subscription } from './coordinator/coordinator.ts';
import { FAILOVER_DEFAULTS, type FailoverOptions } from './coordinator/failover.ts';
import { type Credentials, GrpcChannels } from './coordinator/grpc-channels.ts';
import { GrpcCoordinator } from './coordinator/grpc-coordinator.ts';
import { HttpCoordinator, httpEndpoint } from './coordinator/http-coordinator.ts';
import {
  type HeaderSource,
  secureContextOf,
  type TlsOptions,
  type Token,
} from './coordinator/identity.ts';
import { checkClientOptions, type FieldsOf, flagOf } from './core/arguments.ts';
import { rethrowCancelError, UsageError, warn } from './core/errors.ts';
import type { InputOf } from './core/schema.ts';
import type { SecretSource } from './credentials/secret.ts';
import { Targets } from './credentials/targets.ts';
import { type ClientDeps, SYSTEM_DEPS } from './deps.ts';
import { WorkflowEngine, type WorkflowEngineOptions } from './dtm-workflows/engine.ts';
import { type EraseOptions, type EraseResult, erase } from './erase.ts';
import {
  type Webhook,
  WebhookForwarder,
  type WebhookOptions,
  type WebhookSource,
} from './providers/webhooks.ts';
import { checkedRules } from './rules.ts';
import { ScheduleHandle } from './schedules/handle.ts';
import { workerSignerOf } from './signature/worker-signer.ts';
import { Msg, type MsgOptions } from './transactions/msg.ts';
import { trackedBy } from './transactions/on-commit.ts';
import { Saga, type SagaOptions } from './transactions/saga.ts';
import { Tcc, Xa } from './transactions/tcc-xa.ts';
import { checkGid } from './transactions/transaction.ts';
import type {
  TransactionRecord,
  TransactionStatus,
  TransactionType,
} from './transactions/transaction-record.ts';
import { runAndSubmit } from './transactions/two-phase.ts';
import type { Signals, Workflow } from './typed-workflows/definition.ts';
import { WorkflowHandle } from './typed-workflows/handle.ts';
import {
  type ReplayOptions,
  type ReplayReport,
  replayWorkflows,
} from './typed-workflows/replay/replay-check.ts';
import { type RemoteScheduleOptions, scheduleWorkflow } from './typed-workflows/schedule.ts';
import { signalWithStart, startRemotely } from './typed-workflows/start.ts';
import {
  checkStartOnCommit,
  type RemoteStartOnCommitOptions,
  type SaveInput,
  startWorkflowOnCommit,
} from './typed-workflows/start-on-commit.ts';
import {
  DESTINATION_OPTIONS,
  type OnQueue,
  type RemoteSignalWithStartOptions,
  type RemoteStartOptions,
} from './typed-workflows/start-request.ts';
import { WorkflowWire } from './typed-workflows/wire.ts';
import {
  type QueueWorkerOptions,
  Worker,
  type WorkerOptions,
} from './typed-workflows/worker/worker.ts';
import { xaLocal } from './xa/local.ts';
import type { XaResource } from './xa/resource.ts';

export interface ClientOptions extends Partial<FailoverOptions> {
  /** Nodes of the cluster, ideally all: `http://host:36789`, or `host:36790` for gRPC. */
  readonly endpoints: readonly string[];
  /**
   * The URL prefixes of the services that use no SDK of Assent, and so send no receipts, such as
   * `['https://mail.example.com']`. A step with an idempotency key, or a read-only step, needs no entry.
   */
  readonly withoutReceipts?: readonly string[];
  /** Default: http. */
  readonly protocol?: 'http' | 'grpc';
  /**
   * The timeout of each call that this client itself sends to a service: `flow.call`, a TCC try or
   * an XA action. Default: 10,000.
   */
  readonly branchTimeoutMs?: number;
  /**
   * Headers or metadata for every request to `endpoints`, or a function that returns them, as for
   * tracing. They are never sent to a coordinator that an incoming call names, because the sender
   * of that call could steal them.
   */
  readonly headers?: HeaderSource;
  /** A bearer token, or a function that returns the token. It is sent only to `endpoints`. */
  readonly token?: Token;
  /**
   * TLS for `endpoints`, over HTTP and gRPC: `ca`, `cert` and `key` as PEM text, each optional. The
   * client certificate is presented to nobody else. Default: Node's CAs for `https://`, and plain
   * text for gRPC.
   */
  readonly tls?: TlsOptions;
  /**
   * gRPC credentials for branches, and for `endpoints` unless `tls` is set. Default: plain text.
   */
  readonly credentials?: Credentials;
  /** The program's keys from `assent signing-key`, which sign the calls that this client makes itself. */
  readonly signingKeys?: SecretSource;
  /**
   * Credentials by target service, for the branch calls that this client makes itself. They are
   * never stored.
   */
  readonly targets?: readonly TargetCredentials[];
  /**
   * Receives an error that no caller gets, because it occurs in the background, or because another
   * error masks it, such as a failed abort after a failed try. Default: a process warning.
   */
  readonly onHiddenError?: (error: unknown, operation: string) => void;
}

const CLIENT_OPTIONS: FieldsOf<ClientOptions> = {
  endpoints: true,
  withoutReceipts: true,
  protocol: true,
  attemptTimeoutMs: true,
  totalTimeoutMs: true,
  pauseMs: true,
  pauseMsMax: true,
  branchTimeoutMs: true,
  headers: true,
  token: true,
  tls: true,
  credentials: true,
  signingKeys: true,
  targets: true,
  onHiddenError: true,
};

const BRANCH_TIMEOUT_MS = 10_000;
/** The size of the cache of foreign coordinators: those that only an incoming call names. */
const FOREIGN_MAX = 16;

/**
 * Creates a client for an Assent cluster. Use one client for each process.
 *
 * @example
 * ```ts
 * const client = createClient({
 *   endpoints: ['http://10.0.0.1:36789', 'http://10.0.0.2:36789', 'http://10.0.0.3:36789'],
 * });
 * ```
 */
export function createClient(options: ClientOptions): AssentClient {
  return new AssentClient(options, SYSTEM_DEPS);
}

/** The type of a client, and its token for dependency injection. `createClient` makes a client. */
export class AssentClient {
  readonly #options: ClientOptions;
  readonly #deps: ClientDeps;
  readonly #channels: GrpcChannels;
  readonly #targets: Targets | undefined;
  readonly #context: Context;
  readonly #webhooks: WebhookForwarder;
  readonly #foreign = new Map<string, Context>();

  /** `deps` lets tests replace the clock and the transport. @internal */
  constructor(options: ClientOptions, deps: ClientDeps) {
    if ((deps as unknown) === undefined)
      throw new UsageError('AssentClient has no public constructor. Use createClient');
    checkClientOptions(options, CLIENT_OPTIONS);
    this.#options = options;
    this.#deps = deps;
    this.#channels = new GrpcChannels(options.credentials);
    const { signingKeys, targets } = options;
    const sign = signingKeys === undefined ? undefined : workerSignerOf(signingKeys, deps.clock);
    this.#targets = targets === undefined ? undefined : new Targets(targets, deps);
    const caller = new BranchCaller(
      this.#channels,
      options.branchTimeoutMs ?? BRANCH_TIMEOUT_MS,
      deps,
      { sign, targets: this.#targets },
    );
    const coordinator = this.#ownCoordinator();
    const onHiddenError = options.onHiddenError ?? warn;
    const { clock, random, newRunId, keepsFunctions } = deps;
    const rules = checkedRules(options);
    this.#context = {
      coordinator,
      caller,
      clock,
      random,
      newRunId,
      keepsFunctions,
      rules,
      onHiddenError,
    };
    this.#webhooks = new WebhookForwarder(this.#context);
  }

  /**
   * Begins to build a saga: a list of steps that the cluster calls in order, and compensates in
   * reverse order if one is refused. Nothing is sent until you call `run` or `submit`.
   *
   * @example
   * ```ts
   * const payload = { cents: 3000 };
   * const { status } = await client
   *   .saga({ gid: 'transfer-7' })
   *   .add({ action: 'http://bank-a/debit', compensate: 'http://bank-a/undo-debit', payload })
   *   .add({ action: 'http://bank-b/credit', compensate: 'http://bank-b/undo-credit', payload })
   *   .run();
   * ```
   */
  saga(options: SagaOptions = {}): Saga {
    return new Saga(this.#context, options);
  }

  /**
   * Ends a saga that still waits for its concurrency key, without any effect. Throws a RefusedError
   * with an unknown outcome if it has got the key, or was restored from a backup.
   */
  async cancelQueuedSaga(gid: string, reason = '', options: CallOptions = {}): Promise<void> {
    const saga = { gid: checkGid(gid), transactionType: 'saga', options: {} } as const;
    await this.#context.coordinator
      .abort({ ...saga, rollbackReason: reason }, options)
      .catch(rethrowCancelError);
  }

  /**
   * Begins to build a two-phase message, which the cluster delivers if, and only if, your database
   * transaction commits.
   *
   * @example
   * ```ts
   * const options = { id: 'welcome-7', barrier, queue: 'accounts' };
   * await client.msg().sendOnCommit(options, async (db, message) => {
   *   await db.query('INSERT INTO account (id) VALUES (7)');
   *   message.add({ action: 'http://mail/welcome', payload: { account: 7 } });
   * });
   * ```
   */
  msg(options: MsgOptions = {}): Msg {
    return new Msg(this.#context, options);
  }

  /**
   * Runs a TCC transaction, whose tries `execute` calls. If `execute` returns, the cluster confirms
   * all branches. If it throws, the cluster cancels all branches, and the error is rethrown.
   *
   * @example
   * ```ts
   * const seat = { try: 'http://seats/hold', confirm: 'http://seats/book', cancel: 'http://seats/free' };
   * await client.tcc((tcc) => tcc.callBranch({ ...seat, payload: { seat: '4A' } }), { gid: 'trip-7' });
   * ```
   */
  tcc<T>(execute: (tcc: Tcc) => Promise<T>, options: StartOptions = {}): Promise<T> {
    return runAndSubmit(this.#context, 'tcc', Tcc, execute, options);
  }

  /**
   * Runs an XA transaction, whose branches `execute` calls. If `execute` returns, the cluster
   * commits all branches. If it throws, the cluster rolls them back, and the error is rethrown.
   *
   * @example
   * ```ts
   * await client.xa(async (xa) => {
   *   await xa.callBranch({ url: 'http://bank-a/debit', payload: { cents: 3000 } });
   *   await xa.callBranch({ url: 'http://bank-b/credit', payload: { cents: 3000 } });
   * });
   * ```
   */
  xa<T>(execute: (xa: Xa) => Promise<T>, options: StartOptions = {}): Promise<T> {
    return runAndSubmit(this.#context, 'xa', Xa, execute, options);
  }

  /** Lets a TCC participant add nested branches to the same transaction. */
  tccWithin(branch: Branch, options: NestedOptions = {}): Tcc {
    const transaction = parentTransaction(branch, 'tcc', options);
    const { branchId: parent, calls } = branch;
    return new Tcc(this.#contextOf(branch.dtm), transaction, { parent, calls });
  }

  /** Lets an XA participant add nested branches to the same transaction. */
  xaWithin(branch: Branch, options: NestedOptions = {}): Xa {
    const transaction = parentTransaction(branch, 'xa', options);
    const { branchId: parent, calls } = branch;
    return new Xa(this.#contextOf(branch.dtm), transaction, { parent, calls });
  }

  /**
   * Serves the action, the commit and the rollback of an XA branch, according to `branch.op`.
   * `resource` is `postgresXa(pool)` or `mysqlXa(pool)`. The database needs the barrier's table,
   * and must allow prepared transactions.
   */
  xaLocal<Connection>(
    branch: Branch,
    resource: XaResource<Connection>,
    business: (connection: Connection) => Promise<void>,
  ): Promise<void> {
    const { coordinator } = this.#contextOf(branch.dtm);
    const run = () => xaLocal(coordinator, branch, resource, business);
    return branch.calls.start('the local transaction of a branch', run);
  }

  /**
   * Creates a worker, which runs workflows in this process. With a `queue`, it polls the cluster
   * and keeps the process alive until `close`. With a `callback`, serve it with `createRouter`.
   *
   * @example
   * ```ts
   * const order = createWorkflow({ name: 'order', run: (flow) => flow.sleep('pause', '1h') });
   * const worker = client.worker({ queue: 'shop', workflows: [order] });
   * ```
   */
  worker(options: QueueWorkerOptions | WorkerOptions): Worker {
    return new Worker(this.#context, options);
  }

  /** The handle of an existing typed workflow, for a process that does not run it. */
  workflow<Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<unknown, Result, Declared, Progress>,
    gid: string,
  ): WorkflowHandle<Result, Declared, Progress> {
    const context = this.#context;
    return new WorkflowHandle(gid, {
      wire: new WorkflowWire(context.coordinator),
      context,
      workflow,
    });
  }

  /**
   * Like `worker.start`, for a process that does not run the workflow. The cluster immediately
   * hands it to a worker of `options.queue`, or at `options.callback`.
   */
  startWorkflow<Input, Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<Input, Result, Declared, Progress>,
    input: NoInfer<Input>,
    options: OnQueue<RemoteStartOptions> | RemoteStartOptions,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    return startRemotely(this.#context, workflow, input, options);
  }

  /** As `worker.startOnCommit`, for a process that does not run the workflow. */
  startOnCommit<Connection, Input, Result, Declared extends Signals, Progress = unknown>(
    workflow: Workflow<Input, Result, Declared, Progress>,
    options:
      | OnQueue<RemoteStartOnCommitOptions<Connection, NoInfer<Input>>>
      | RemoteStartOnCommitOptions<Connection, NoInfer<Input>>,
    save: SaveInput<NoInfer<Connection>, NoInfer<Input>>,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    return trackedBy(options, async () => {
      checkStartOnCommit(options, DESTINATION_OPTIONS);
      return await startWorkflowOnCommit({ context: this.#context }, workflow, options, save);
    });
  }

  /** As `worker.signalWithStart`, for a process that does not run the workflow. */
  async signalWithStart<
    Input,
    Result,
    Declared extends Signals,
    Progress,
    Name extends keyof Declared & string,
  >(
    workflow: Workflow<Input, Result, Declared, Progress>,
    input: NoInfer<Input>,
    name: Name,
    data: InputOf<Declared[Name]>,
    options: OnQueue<RemoteSignalWithStartOptions> | RemoteSignalWithStartOptions,
  ): Promise<WorkflowHandle<Result, Declared, Progress>> {
    await signalWithStart(this.#context, workflow, { input, name, data }, options);
    return this.workflow(workflow, options.gid);
  }

  /** As `worker.schedule`, for a process that does not run the workflow. */
  scheduleWorkflow<Input>(
    workflow: Workflow<Input>,
    input: NoInfer<Input>,
    options: OnQueue<RemoteScheduleOptions> | RemoteScheduleOptions,
  ): Promise<ScheduleHandle> {
    return scheduleWorkflow(this.#context, workflow, input, options);
  }

  /** The handle of an existing schedule. HTTP only. */
  schedule(id: string): ScheduleHandle {
    return new ScheduleHandle(this.#context, id);
  }

  /**
   * Checks new code before a deploy. It replays the running workflows against these definitions,
   * runs no step, and reports the workflows that would get stuck, roll back or take a new step.
   *
   * @example
   * ```ts
   * const order = createWorkflow({ name: 'order', run: (flow) => flow.sleep('pause', '1h') });
   * const { findings } = await client.replayWorkflows([order]);
   * for (const { gid, error } of findings) console.log(gid, error);
   * ```
   */
  async replayWorkflows(
    workflows: readonly Workflow[],
    options: ReplayOptions = {},
  ): Promise<ReplayReport> {
    return await replayWorkflows(new WorkflowWire(this.#context.coordinator), workflows, options);
  }

  /** Runs dtm-style (untyped) workflows, whose steps are identified by their position. */
  workflows(options: WorkflowEngineOptions): WorkflowEngine {
    return new WorkflowEngine(this.#context, options);
  }

  /** Gets a gid from the coordinator. The function `newGid()` generates one locally. */
  newGid(options: CallOptions = {}): Promise<string> {
    return this.#context.coordinator.newGid(options);
  }

  /** The transaction's record, or undefined for an unknown gid. HTTP only. */
  async query(gid: string, options: CallOptions = {}): Promise<TransactionRecord | undefined> {
    const { coordinator } = this.#context;
    if (coordinator instanceof HttpCoordinator) return coordinator.query(gid, options);
    throw new UsageError('gRPC has no query method: use an HTTP client');
  }

  /** Only `succeed` and `failed` are final. */
  async queryStatus(
    gid: string,
    options: CallOptions = {},
  ): Promise<TransactionStatus | undefined> {
    return (await this.query(gid, options))?.status;
  }

  /**
   * Verifies a provider's webhook, and passes it on to the steps whose payments it is about. Respond
   * with 200 once this has returned. A `SignatureError` deserves a 401, and after any other error
   * the provider must retry. HTTP only.
   *
   * @example
   * ```ts
   * const secret = process.env.STRIPE_WEBHOOK_SECRET!;
   * const onWebhook = (request: Request) => client.forwardWebhook(stripe, request, { secret });
   * ```
   */
  forwardWebhook(
    provider: WebhookSource,
    webhook: Webhook,
    options: WebhookOptions,
  ): Promise<void> {
    return this.#webhooks.forward(provider, webhook, options);
  }

  /** Erases finished transactions for good. It needs the role `operator`. HTTP only. */
  erase(options: EraseOptions): Promise<EraseResult> {
    return erase(this.#context.coordinator, options);
  }

  /** Deletes the old rows of a SQL barrier that the cluster no longer needs. HTTP only. */
  async pruneBarrier(barrier: Barrier<unknown>, options: PruneOptions): Promise<PruneResult> {
    const { coordinator } = this.#context;
    if (!(coordinator instanceof HttpCoordinator))
      throw new UsageError('gRPC has no query method: use an HTTP client');
    const { signal } = options;
    return await pruneBarrier(
      barrier,
      (route) => coordinator.send(route, undefined, { signal }),
      options,
    );
  }

  /** Adds a URL to a topic. Messages that are created from now on are delivered to that URL. */
  subscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    return this.#context.coordinator.subscribe(subscription, options);
  }

  unsubscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    return this.#context.coordinator.unsubscribe(subscription, options);
  }

  deleteTopic(topic: string, options: CallOptions = {}): Promise<void> {
    return this.#context.coordinator.deleteTopic(topic, options);
  }

  /** Closes the client's gRPC channels and its other connections. */
  close(): void {
    this.#context.coordinator.close();
    this.#channels.close();
    this.#targets?.close();
  }

  #ownCoordinator(): Coordinator {
    const { protocol, tls, headers = {} } = this.#options;
    const options = { ...FAILOVER_DEFAULTS, ...this.#options };
    const secureContext = tls && secureContextOf(tls);
    if (protocol !== 'grpc') return new HttpCoordinator({ ...options, secureContext }, this.#deps);
    const channels = secureContext ? new GrpcChannels(secureContext) : this.#channels;
    return new GrpcCoordinator({ ...options, channels, metadata: headers }, this.#deps);
  }

  /** The sender of an incoming call chooses this address, so it gets no credentials. */
  #foreignCoordinator(address: string): Coordinator {
    const { attemptTimeoutMs, totalTimeoutMs, pauseMs, pauseMsMax } = {
      ...FAILOVER_DEFAULTS,
      ...this.#options,
    };
    const options = { attemptTimeoutMs, totalTimeoutMs, pauseMs, pauseMsMax, endpoints: [address] };
    if (address.includes('://')) return new HttpCoordinator(options, this.#deps);
    if (!this.#deps.hasGrpc) throw new UsageError(`${address}: ${NO_GRPC}`);
    return new GrpcCoordinator({ ...options, channels: this.#channels }, this.#deps);
  }

  /**
   * The context for the coordinator at `dtm`, the address that an incoming branch call names. It is
   * this client's own context if `dtm` is one of its endpoints.
   */
  #contextOf(dtm: string): Context {
    const { endpoints, protocol = 'http' } = this.#options;
    const ownEndpoints = protocol === 'http' ? endpoints.map(httpEndpoint) : endpoints;
    const address = dtm.includes('://') ? httpEndpoint(dtm) : dtm;
    if (address === '' || ownEndpoints.includes(address)) return this.#context;
    const known = this.#foreign.get(address);
    if (known !== undefined) return known;
    if (this.#foreign.size >= FOREIGN_MAX) this.#foreign.clear();
    const coordinator = this.#foreignCoordinator(address);
    const context = { ...this.#context, coordinator };
    this.#foreign.set(address, context);
    return context;
  }
}

/** A participant does not know the options of its transaction. */
type NestedOptions = Pick<StartOptions, 'requireReceipt'>;

function parentTransaction(
  branch: Branch,
  transactionType: TransactionType,
  { requireReceipt }: NestedOptions,
): TransactionSpec {
  if (branch.transactionType === transactionType) {
    flagOf(requireReceipt, 'requireReceipt');
    const options = requireReceipt === undefined ? {} : { requireReceipt };
    return { gid: branch.gid, transactionType, options };
  }
  throw new UsageError(
    `${branch.gid} has the type ${branch.transactionType}, not ${transactionType}`,
  );
}
