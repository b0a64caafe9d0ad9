// The public types of `assent/testing`. They refer to no type of the server.

import type { Duration } from '../client/core/duration.ts';
import type {
  AssentClient,
  BranchHandler,
  ClientOptions,
  TransactionRecord,
} from '../client/index.ts';
import type { WebhookRules } from '../client/providers/webhook-rules.ts';

export type FetchHandler = (request: Request) => Response | Promise<Response>;

/** A server of node:http. It need not listen. */
export interface HttpServer {
  emit(event: 'connection', socket: unknown): unknown;
  closeAllConnections(): void;
}

export type Service =
  | FetchHandler
  /** Hono and the like. */
  | { fetch(request: Request): Response | Promise<Response> }
  /** Fastify. */
  | { ready(): PromiseLike<unknown>; readonly server: HttpServer }
  /** Express. */
  | { readonly listen: unknown; readonly engine: unknown }
  | HttpServer
  /** The origin of a server on loopback. */
  | string
  | URL;

/** What `import * as library from 'assent-client'` gives. */
export interface ClientLibrary<Client = AssentClient> {
  readonly AssentClient: new (options: ClientOptions, deps: never) => Client;
  readonly FailureError: new (reason: string) => Error;
  readonly BranchError: new (message: string) => Error;
}

export interface ClusterOptions<Client = AssentClient> {
  /** The services by origin or URL prefix, as for `serve`. */
  readonly services?: Readonly<Record<string, Service>>;
  /** A node's settings by path, such as `{ 'transactions.timeoutToFailMs': 60_000 }`. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>;
  /**
   * If your application imports `assent-client`, pass that module (`import * as library from
   * 'assent-client'`), so that the test runs that version, with its types. Default:
   * `assent/client`.
   */
  readonly library?: ClientLibrary<Client>;
  /** How long, in real time, a handler or a step may block time skipping. Default: '20s'. */
  readonly patience?: Duration;
  /** As for your application's client. */
  readonly withoutReceipts?: readonly string[];
}

export type TestClientOptions = Omit<
  ClientOptions,
  'endpoints' | 'protocol' | 'tls' | 'credentials'
>;

export interface RunOptions {
  /** The most time to skip. Default: '90d'. */
  readonly within?: Duration;
}

export interface ServiceCall {
  readonly from: 'cluster' | 'program';
  /** The URL without its query. */
  readonly url: string;
  readonly gid: string;
  readonly branchId: string;
  readonly op: string;
  readonly method: string;
  /** The headers, by lowercase name. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  /** Virtual time since the cluster's start. */
  readonly atMs: number;
  /** Undefined while there is no response. */
  readonly status: number | undefined;
  readonly response: string;
  /** What the handler threw, or why there was no response. */
  readonly error?: unknown;
}

export interface ProviderRequest {
  /** The `{name}` parts of the route's path. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Readonly<Record<string, string>>;
  readonly headers: Headers;
  /** The fields of a JSON object or of a form. A form has only strings, and `a[b]=c` is nested. */
  readonly body: Readonly<Record<string, unknown>>;
  /** The body as it was sent. */
  readonly text: string;
  /** The request's idempotency key. */
  readonly key: string | undefined;
}

/** Returns a Response, or the JSON of a response with status 200. */
export type ProviderRoute = (request: ProviderRequest) => unknown;

export interface ProviderOptions {
  /**
   * The routes, such as `'POST /charges/{id}/refund'`. A route runs once per idempotency key, and
   * every time for requests without one.
   */
  readonly routes: Readonly<Record<string, ProviderRoute>>;
  /** Default: 'Idempotency-Key'. */
  readonly header?: string;
  /** How long a key is kept after its first request. Default: '24h'. */
  readonly keyLifetime?: Duration;
  /** If false, the route runs again after a status of 400 or more. Default: true. */
  readonly storesErrors?: boolean;
  /**
   * If false, a different request with a known key gets the stored response, not 422. Default:
   * true.
   */
  readonly comparesRequests?: boolean;
  /** The status with which `explore` declines an action. Default: 402. */
  readonly declineStatus?: number;
  /** The JSON body of a decline. With it, the status can be 200. */
  readonly declineBody?: object;
  /**
   * Checks a request's credentials. If it returns false, the response is 401. To test a rotation,
   * change what it accepts.
   */
  readonly authorize?: (headers: Headers) => boolean | PromiseLike<boolean>;
}

/** A fake third-party API, such as for payments, that deduplicates by idempotency key. */
export interface Provider {
  /** The calls in `cluster.calls` that went to this provider. */
  readonly calls: readonly ServiceCall[];
  /** For a provider's SDK in a step. It reaches only the test's services. */
  readonly fetch: (input: string | URL | Request, init?: RequestInit) => Promise<Response>;
  /**
   * For a lookup route: the response stored under this idempotency key, even an expired one. 409
   * while its request runs, or 404.
   */
  lookup(key: string): Response;
  /**
   * A webhook with this content, signed by the rules of a preset or by your own. Give it to your
   * application's handler whenever, and as often as, the test wants.
   */
  readonly webhook: (
    source: { readonly webhooks: WebhookRules },
    content: object,
    options: { readonly secret: string; readonly url?: string },
  ) => Request;
}

export interface TestCluster<Client = AssentClient> {
  /** A client of this cluster. Give it to your application. */
  readonly client: Client;
  /** The last 10,000 calls of services, in the order of their arrival. */
  readonly calls: readonly ServiceCall[];
  /** Another client, as a second process would have. */
  newClient(options?: TestClientOptions): Client;
  /**
   * Sends the calls for an origin or a URL prefix to the service, and returns a function that takes
   * the service down. An app need not listen. For NestJS, pass `app.getHttpServer()` after
   * `app.init()`. Calls to URLs that nothing serves fail, and never leave the process.
   */
  serve(url: string, service: Service): () => void;
  /** Serves a fake provider at the URL: a service with idempotency keys and no branch barrier. */
  provider(url: string, options: ProviderOptions): Provider;
  /** The date in the cluster. */
  now(): Date;
  /**
   * Advances virtual time, and runs all that falls due. `skip(0)` waits until everything is idle.
   */
  skip(duration: Duration): Promise<void>;
  /**
   * Skips time whenever everything is idle, until the promise settles. Time also stands still
   * while a given function does I/O of its own.
   */
  run<T>(what: PromiseLike<T> | (() => PromiseLike<T>), options?: RunOptions): Promise<T>;
  /**
   * Skips time until the transaction has succeeded or failed. It also works after the retention
   * period has deleted the transaction.
   */
  ended(gid: string, options?: RunOptions): Promise<TransactionRecord>;
  /** For a slow handler or step: waits for virtual time, without skipping any. */
  sleep(duration: Duration): Promise<void>;
  /** For a handler or step that waits for the test: time may pass until the promise settles. */
  waitFor<T>(promise: PromiseLike<T>): Promise<T>;
  /** Loses what the leader had in memory, and resolves when the next one has taken over. */
  crashLeader(): Promise<void>;
  /**
   * Lets this much time pass while the cluster is down and the application is paused. Resolves when
   * the cluster has a leader again.
   */
  outage(duration: Duration): Promise<void>;
  close(): Promise<void>;
}

export type FailureKind =
  /** The service does its work, but the caller gets no response. Most callers then retry. */
  | 'lost-response'
  /** The call does not arrive. */
  | 'lost-request'
  /** The function of a barrier returns, but its database transaction is rolled back. */
  | 'failed-commit'
  /** The step is refused without any effect, so that the transaction rolls back. A provider declines it. */
  | 'refusal'
  /**
   * The caller gives up, and the call arrives when the transaction has ended. At a provider it
   * arrives within ten minutes.
   */
  | 'late'
  /** The caller gives up, and the call arrives together with its retry or its compensation. */
  | 'concurrent'
  /** A `late` call arrives before the transaction has ended. */
  | 'arrival'
  /** Parallel calls arrive in another order. */
  | 'overtaken'
  /** Every attempt fails, for an hour or 20 attempts. */
  | 'outage'
  /** The caller gives up while a provider still works, so a retry gets 409. */
  | 'slow'
  /** A provider does its work, but its gateway responds with 502. */
  | 'server-error'
  /** A provider's response is lost, and nothing runs until its idempotency key has expired. */
  | 'key-expiry'
  | 'leader-crash'
  | 'program-crash'
  /** The application crashes before it sends its request to the cluster. */
  | 'early-program-crash'
  /** Somebody cancels a typed workflow during a step or a wait. */
  | 'cancel';

export interface Failure {
  readonly kind: FailureKind;
  /** The URL without its query. It is empty for a step that is code. */
  readonly url: string;
  /** The name of a workflow's step, or 01, 02, … Empty for a request to the cluster. */
  readonly branchId: string;
  readonly op: string;
  /** Describes the failure. */
  readonly text: string;
}

export interface Outcome<Value = unknown> {
  /**
   * The status of the first transaction, which for a start on commit is the started saga or
   * workflow. Undefined if the application crashed before it began.
   */
  readonly status: 'succeed' | 'failed' | undefined;
  /** All transactions that have begun since the setup, in order. All of them have ended. */
  readonly transactions: readonly TransactionRecord[];
  /** What `transaction` returned. Undefined if it threw or crashed. */
  readonly value: Value | undefined;
  /** The client's error that `transaction` threw, such as a FailureError. */
  readonly error: unknown;
  readonly failures: readonly Failure[];
}

export interface Scenario<State, Value = unknown, Client = AssentClient>
  extends Omit<ClusterOptions<Client>, 'services'> {
  /**
   * Makes fresh state for each run, and registers the services with `cluster.serve`. Empty your
   * tables here, including the barrier's table.
   */
  readonly setup: (cluster: TestCluster<Client>) => State | PromiseLike<State>;
  /**
   * Starts the transaction, and sends its signals. It may use `cluster.skip`, and need not wait for
   * the end.
   */
  readonly transaction: (cluster: TestCluster<Client>, state: State) => PromiseLike<Value>;
  /** Throws or returns false if it does not hold. It runs when everything has ended. */
  readonly invariant: (state: State, outcome: Outcome<Value>) => unknown;
  readonly teardown?: (state: State) => unknown;
  /**
   * Texts of at least 8 characters, such as your test's API key. `explore` reports a transaction
   * that stores such a text, because a query or a backup could show it. Headers, URLs, inputs,
   * payloads, signals, results and errors are searched.
   */
  readonly secrets?: readonly string[];
  /** The most failures in one run. Default: 2. */
  readonly depth?: number;
  /**
   * The most runs. If this cuts the search short, the result's `isComplete` is false. Default:
   * 5,000.
   */
  readonly runsMax?: number;
  /**
   * Returns true to try a failure, or false to leave it out. Leaving out all failures is an error.
   * For example: `({ kind, url }) => !(kind === 'refusal' && url.endsWith('/notify'))`.
   */
  readonly allow?: (failure: Failure) => boolean;
  /** By default, `explore` throws if no transaction ever succeeds. Set false to test a rollback. */
  readonly mustSucceed?: boolean;
  /** Runs only the failure sequence with this seed, taken from a report. */
  readonly seed?: string;
  /** A transaction must end in this virtual time. Default: '90d'. */
  readonly within?: Duration;
  /**
   * A transaction counts as stuck when one call has been tried this often without a result, and no
   * new call was made in between. A workflow's wake-ups are not attempts. Default: 100.
   */
  readonly attemptsMax?: number;
}

/** How many runs have ended in each way. */
export interface OutcomeCounts {
  /** At least one transaction has succeeded. */
  readonly succeeded: number;
  readonly rolledBack: number;
  /**
   * No transaction has begun, the run was given up, or the run needs an operator because an
   * idempotency key has expired. The summary calls these runs "neither".
   */
  readonly other: number;
}

/** The result of an `explore` that found no problem. */
export interface Exploration {
  readonly runs: number;
  readonly outcomes: OutcomeCounts;
  /** Every sequence of up to this many failures was tried. */
  readonly depth: number;
  /**
   * False if `depth` is less than was asked for. `summary` says why, and so does a process warning.
   */
  readonly isComplete: boolean;
  readonly summary: string;
}

/** A problem that `explore` found, with the injected failures that cause it. */
export interface Finding {
  /**
   * `error`: `transaction` threw something other than one of the client's outcome errors. `secret`:
   * a transaction has stored one of `secrets`.
   */
  readonly problem: 'invariant' | 'never-ends' | 'error' | 'secret';
  readonly failures: readonly Failure[];
  /** The timeline of the run, one line for each event. */
  readonly story: readonly string[];
  readonly seed: string;
}

/**
 * A `branchHandler`, or a URL that `setup` has given to `cluster.serve`. A URL also runs your
 * application's middleware, and suits a handler that uses `serveBranch`.
 */
export type HandlerTarget = Pick<BranchHandler, 'serve'> | string;

/** A handler with its state, as `checkHandler` gets it from the test's `setup`. */
export interface HandlerFixture {
  readonly action: HandlerTarget;
  readonly compensate?: HandlerTarget;
  /** Needs the pattern `tcc`, in which the action is the try, and the compensation the cancel. */
  readonly confirm?: HandlerTarget;
  /**
   * Returns the data that must not depend on retries, such as balances, without gids or timestamps.
   * Await your background jobs here.
   */
  readonly state: () => unknown;
  /**
   * For a handler with a fallback: removes the cause of the refusal, as by topping up a wallet. It
   * runs after the provider's responses were lost.
   */
  readonly liftRefusal?: () => unknown;
  /** Runs after each run. */
  readonly teardown?: () => unknown;
}

export interface HandlerCheck<Client = AssentClient>
  extends Omit<ClusterOptions<Client>, 'services'> {
  /**
   * Makes the same fresh state for each run. Each run has a new gid, so the barrier's rows may
   * stay. Give the handler `cluster.client` and a `cluster.provider` if it needs them.
   */
  readonly setup: (cluster: TestCluster<Client>) => HandlerFixture | PromiseLike<HandlerFixture>;
  readonly payload?: unknown;
  /** Decides the ops of the calls. A message has no compensation. Default: `saga`. */
  readonly pattern?: 'saga' | 'tcc' | 'workflow' | 'msg';
  /**
   * If true, the compensation must restore the first state: after the action, after each of its
   * failures, and with and without a fallback. Without this check, a refund that debits again would
   * pass. Leave it out if `state()` shows a trace, such as the two entries of a ledger.
   */
  readonly restores?: boolean;
  /** Sent with each call to a URL, such as the header that names a tenant. */
  readonly headers?: Readonly<Record<string, string>>;
}
