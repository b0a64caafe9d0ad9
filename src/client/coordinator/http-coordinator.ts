// The client of the coordinator's HTTP API (dtm's routes), with failover between endpoints.
//
// Source: docs/internals/protocol.md §1.

import { Agent } from 'node:https';
import type { SecureContext } from 'node:tls';
import {
  CancelledError,
  CoordinatorError,
  type Outcome,
  RefusedError,
  statedOutcome,
  UsageError,
} from '../core/errors.ts';
import { isJsonObject, type JsonObject } from '../core/realms.ts';
import type { ClientDeps } from '../deps.ts';
import type { BranchRegistration, TransactionRequest } from '../transactions/transaction.ts';
import {
  parseTransactionRecord,
  type TransactionRecord,
} from '../transactions/transaction-record.ts';
import { askedGid, checkEchoedGid, checkRecordGid, GID_HEADER, gidHeaderOf } from './asked-gid.ts';
import {
  type AttemptOptions,
  type CallOptions,
  Coordinator,
  type Subscription,
  type WorkflowRecord,
} from './coordinator.ts';
import {
  type Attempt,
  AttemptError,
  Failover,
  type FailoverOptions,
  type SingleAttemptOptions,
} from './failover.ts';
import { registrationBody, transactionBody } from './http-body.ts';
import { sendHttp, type Transport } from './http-request.ts';
import { type HttpResponse, jsonOf, successText } from './http-response.ts';
import { type HeaderSource, type Token, withToken } from './identity.ts';
import { errorOfRefusal, gidTakenIn, type Mutation, refusedOutcome } from './refusal.ts';
import { compareTransaction } from './same-transaction.ts';
import { parseWorkflowRecord } from './workflow-record.ts';

const PREFIX = '/api/dtmsvr';
/** Like fetch, close idle connections before the server does, to avoid racing with a request. */
const IDLE_MS = 4_000;

export interface SendOptions extends AttemptOptions {
  /** Replaces the route in every attempt after the first. */
  readonly retryRoute?: string | undefined;
}

interface RouteCall extends SendOptions {
  readonly method: 'GET' | 'POST' | 'DELETE';
  /** Relative to the API prefix unless it begins with a slash, and with the query string. */
  readonly route: string;
  readonly body?: JsonObject | undefined;
  /**
   * The response includes stored data, which may contain dtm's keywords FAILURE or ONGOING. So
   * a 200 is a success, whatever its body says.
   */
  readonly hasStoredData?: boolean;
  /** Sends with node:http, which is several times cheaper than fetch. */
  readonly avoidsFetch?: true;
  /** Sees each attempt's response, also one that becomes an error. */
  readonly onResponse?: (response: HttpResponse) => void;
}

/** Accepts a URL such as `http://host:36789`, and appends dtm's API prefix if it is missing. */
export function httpEndpoint(endpoint: string): string {
  const bare = endpoint.replace(/\/+$/, '');
  if (!URL.canParse(bare) || !/^https?:$/.test(new URL(bare).protocol)) {
    throw new UsageError(`"${endpoint}" is no HTTP endpoint, such as http://127.0.0.1:36789`);
  }
  return bare.endsWith(PREFIX) ? bare : bare + PREFIX;
}

export class HttpCoordinator extends Coordinator {
  readonly protocol = 'http';
  readonly #headers: HeaderSource;
  readonly #token: Token | undefined;
  readonly #agent: Agent | undefined;
  readonly #transport: Transport;

  constructor(
    options: FailoverOptions & {
      readonly headers?: HeaderSource;
      readonly token?: Token | undefined;
      readonly secureContext?: SecureContext | undefined;
    },
    deps: ClientDeps,
  ) {
    super(new Failover({ ...options, endpoints: options.endpoints.map(httpEndpoint) }, deps));
    const { secureContext } = options;
    this.#transport = deps.transport;
    this.#headers = options.headers ?? {};
    this.#token = options.token;
    this.#agent = secureContext && new Agent({ secureContext, keepAlive: true, timeout: IDLE_MS });
  }

  async newGid(options: CallOptions = {}): Promise<string> {
    const { gid } = await this.#json({ method: 'GET', route: 'newGid', ...options });
    if (typeof gid !== 'string' || gid === '') throw malformed('newGid without a gid');
    return gid;
  }

  async registerBranch(
    registration: BranchRegistration,
    options: AttemptOptions = {},
  ): Promise<void> {
    const body = registrationBody(registration);
    await this.#expectSuccess({ method: 'POST', route: 'registerBranch', body, ...options });
  }

  async prepareWorkflow(
    request: TransactionRequest,
    options: CallOptions = {},
  ): Promise<WorkflowRecord> {
    const body = transactionBody(request);
    const route = 'prepareWorkflow';
    const call: RouteCall = { method: 'POST', route, body, hasStoredData: true, ...options };
    const record = await this.#json(call);
    return parseWorkflowRecord(record) ?? Promise.reject(malformed('a reply without transaction'));
  }

  async prepareStart(body: JsonObject, options: AttemptOptions): Promise<void> {
    await this.#expectSuccess({ method: 'POST', route: 'prepareStart', body, ...options });
  }

  async subscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    const { topic, url, remark = '' } = subscription;
    const route = `subscribe?${new URLSearchParams({ topic, url, remark }).toString()}`;
    await this.#expectSuccess({ method: 'GET', route, ...options });
  }

  async unsubscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    const { topic, url } = subscription;
    const route = `unsubscribe?${new URLSearchParams({ topic, url }).toString()}`;
    await this.#expectSuccess({ method: 'GET', route, ...options });
  }

  async deleteTopic(topic: string, options: CallOptions = {}): Promise<void> {
    const route = `topic/${encodeURIComponent(topic)}`;
    await this.#expectSuccess({ method: 'DELETE', route, ...options });
  }

  /** Undefined for an unknown gid. HTTP only. */
  async query(gid: string, options: CallOptions = {}): Promise<TransactionRecord | undefined> {
    return (await this.#recordOf(gid, options))?.record;
  }

  /** Sends a request of typed workflows or schedules. With a body it is a POST. */
  send(route: string, body: JsonObject | undefined, options: SendOptions): Promise<JsonObject> {
    const { signal, retryRoute, attemptTimeoutMs = Number.POSITIVE_INFINITY } = options;
    const method = body === undefined ? 'GET' : 'POST';
    return this.#json({
      method,
      route,
      retryRoute,
      body,
      hasStoredData: true,
      avoidsFetch: true,
      signal,
      attemptTimeoutMs,
    });
  }

  /** Sends a request of a queue, without retries. */
  async sendOnce(
    route: string,
    body: JsonObject,
    options: SingleAttemptOptions,
  ): Promise<JsonObject> {
    const headers = withToken(this.#headers, this.#token);
    const attempt = async ({ endpoint, signal }: Attempt): Promise<JsonObject> => {
      const url = `${endpoint}/${route}`;
      const response = await sendHttp(
        {
          method: 'POST',
          url,
          body: JSON.stringify(body),
          headers,
          agent: this.#agent,
          avoidsFetch: true,
          signal,
        },
        this.#transport,
      );
      checkEchoedGid('', response.gid);
      try {
        if (response.status !== 200) successText(response, `POST ${url}`, 'none');
      } catch (error) {
        if (error instanceof AttemptError)
          error.retryAfterMs = Math.max(0, Number(response.retryAfter) || 0) * 1_000;
        throw error;
      }
      const value = jsonOf(response.text);
      if (value !== undefined) return value;
      throw malformed(`no JSON object in the response to ${route}: ${response.text.slice(0, 200)}`);
    };
    return await this.failover.once(attempt, options);
  }

  close(): void {
    // Idle connections end by themselves, and do not keep the process alive.
  }

  protected async mutate(
    mutation: Mutation,
    request: TransactionRequest,
    options: CallOptions,
  ): Promise<Outcome | undefined> {
    const waitsForResult = mutation === 'submit' && request.options.waitResult === true;
    const body = transactionBody(request);
    let last: HttpResponse | undefined;
    const onResponse = (response: HttpResponse): void => {
      last = response;
    };
    try {
      await this.#expectSuccess({ method: 'POST', route: mutation, body, ...options, onResponse });
      return statedOutcome(last?.outcome);
    } catch (error) {
      if (!(error instanceof RefusedError)) throw error;
      const stated = jsonOf(last?.text ?? '');
      const outcome = refusedOutcome(stated?.['outcome']);
      const refusal = new RefusedError(error.message, outcome, { cause: error });
      const found = await this.#recordOf(request.gid, options).catch((failed: unknown) => {
        // The query had no effect, but the change may have.
        if (failed instanceof CancelledError) {
          throw new CancelledError(failed.message, outcome, failed.cause);
        }
        return undefined;
      });
      if (found === undefined)
        throw gidTakenIn(request.gid, error.message, stated?.['code']) ?? refusal;
      const { record, stored } = found;
      const comparison = compareTransaction(body, stored);
      const refusalError = errorOfRefusal(
        mutation,
        waitsForResult,
        { refusal, earlier: error.outcome },
        { record, comparison },
      );
      if (refusalError !== undefined) throw refusalError;
      return record.outcome;
    }
  }

  async #recordOf(
    gid: string,
    options: CallOptions,
  ): Promise<{ readonly record: TransactionRecord; readonly stored: JsonObject } | undefined> {
    const route = `query?gid=${encodeURIComponent(gid)}`;
    const call: RouteCall = { method: 'GET', route, hasStoredData: true, ...options };
    const { transaction: stored, branches } = await this.#json(call);
    if (stored === null) return undefined;
    const record = isJsonObject(stored) ? parseTransactionRecord(gid, stored, branches) : undefined;
    if (record === undefined || !isJsonObject(stored))
      throw malformed('query without a transaction');
    return { record, stored };
  }

  /**
   * Also requires `dtm_result: SUCCESS`, because a server that is no coordinator can return 200.
   */
  async #expectSuccess(call: RouteCall): Promise<void> {
    const text = await this.#text(call);
    if (jsonOf(text)?.['dtm_result'] === 'SUCCESS') return;
    throw malformed(`no dtm_result in the response to ${call.route}: ${text.slice(0, 200)}`);
  }

  async #json(call: RouteCall): Promise<JsonObject> {
    const text = await this.#text(call);
    const value = jsonOf(text);
    if (value === undefined)
      throw malformed(`no JSON object in the response to ${call.route}: ${text.slice(0, 200)}`);
    checkRecordGid(askedGid(call.route, call.body), value);
    return value;
  }

  #text(call: RouteCall): Promise<string> {
    const { method, body, hasStoredData = false } = call;
    let { route } = call;
    const gid = askedGid(route, body);
    const gidHeader = gidHeaderOf(gid);
    const given = withToken(this.#headers, this.#token);
    const headers = gidHeader === '' ? given : { [GID_HEADER]: gidHeader, ...given };
    return this.failover.run(
      async ({ endpoint, signal, earlierOutcome }) => {
        const url = route.startsWith('/')
          ? endpoint.slice(0, -PREFIX.length) + route
          : `${endpoint}/${route}`;
        route = call.retryRoute ?? route;
        const response = await sendHttp(
          {
            method,
            url,
            body: body === undefined ? undefined : JSON.stringify(body),
            headers,
            agent: this.#agent,
            avoidsFetch: call.avoidsFetch,
            signal,
          },
          this.#transport,
        );
        checkEchoedGid(gid, response.gid);
        call.onResponse?.(response);
        if (hasStoredData && response.status === 200) return response.text;
        return successText(response, `${method} ${url}`, earlierOutcome);
      },
      {
        signal: call.signal,
        attemptTimeoutMs: call.attemptTimeoutMs,
        releasesSignal: call.avoidsFetch,
      },
    );
  }
}

function malformed(message: string): CoordinatorError {
  return new CoordinatorError(message, 200, 'unknown');
}
