// The client of the coordinator's gRPC service dtmgimp.Dtm, with failover between endpoints.
//
// Source: docs/internals/protocol.md §3. Status codes: §3.3 and docs/reference/errors.md.

import {
  CoordinatorError,
  combineOutcomes,
  type DtmError,
  InvalidRequestError,
  KeyHeldError,
  OngoingError,
  type Outcome,
  RefusedError,
  type Remains,
  statedOutcome,
  UsageError,
} from '../core/errors.ts';
import { POSITIONAL_GID_EXISTS, PositionalGidError } from '../core/positional-gids.ts';
import type { BranchRegistration, TransactionRequest } from '../transactions/transaction.ts';
import { checkNamedGid } from './asked-gid.ts';
import {
  type AttemptOptions,
  type CallOptions,
  Coordinator,
  type Subscription,
  type WorkflowRecord,
} from './coordinator.ts';
import {
  AttemptError,
  Failover,
  type FailoverDeps,
  type FailoverOptions,
  OverloadError,
} from './failover.ts';
import type { GrpcChannels, GrpcResponse } from './grpc-channels.ts';
import {
  parseGid,
  parseWorkflowReply,
  registrationMessage,
  topicMessage,
  transactionMessage,
} from './grpc-messages.ts';
import { GrpcStatus, saysNotSent } from './grpc-status.ts';
import { type HeaderSource, type Token, withToken } from './identity.ts';
import {
  gidTakenIn,
  gidUsedBefore,
  type Mutation,
  provesGidReuse,
  refusedOutcome,
} from './refusal.ts';

const EMPTY = new Uint8Array();

/** Statuses that trigger failover. */
const FAILOVER_STATUSES: ReadonlySet<number> = new Set([
  GrpcStatus.unavailable,
  GrpcStatus.deadlineExceeded,
  GrpcStatus.cancelled,
]);
/** Statuses that mean the request was rejected without effect. */
const NO_EFFECT_STATUSES: ReadonlySet<number> = new Set([
  GrpcStatus.invalidArgument,
  GrpcStatus.unimplemented,
  GrpcStatus.permissionDenied,
  GrpcStatus.unauthenticated,
]);

/** Error codes with an unknown outcome (docs/reference/errors.md). */
const OUTCOME_UNKNOWN: ReadonlySet<string> = new Set(['OUTCOME_UNKNOWN', 'INTERNAL']);

/** Error codes for a request that every node would reject. */
const INVALID: ReadonlySet<string> = new Set(['INVALID_REQUEST', 'BODY_TOO_LARGE']);
const HTTP_PORT_HINT = 'Is this the HTTP port? gRPC has another one. ';
/** The messages of grpc-js and grpc-go for an oversized request. */
const TOO_LONG = /^(grpc: )?received message larger than max/i;

type Refusal = Exclude<GrpcResponse, { readonly kind: 'ok' }>;

/**
 * Whether a failed request may have taken effect. UNAVAILABLE without an Assent error code may
 * follow a request that was sent. With `wait_result`, a rejection proves nothing either:
 * dtm forwards a branch's status while the transaction continues (docs/internals/protocol.md §3.3).
 */
function outcomeOf({ code, details, assentCode }: Refusal, waitsForResult: boolean): Outcome {
  if (assentCode !== undefined) return OUTCOME_UNKNOWN.has(assentCode) ? 'unknown' : 'none';
  if (saysNotSent({ code, details })) return 'none';
  return (NO_EFFECT_STATUSES.has(code) && !waitsForResult) || TOO_LONG.test(details)
    ? 'none'
    : 'unknown';
}

/** Whether the request was rejected as invalid or too large. */
function isInvalid({ code, details, assentCode }: Refusal, waitsForResult: boolean): boolean {
  if (assentCode !== undefined) return INVALID.has(assentCode);
  return (code === GrpcStatus.invalidArgument && !waitsForResult) || TOO_LONG.test(details);
}

const METHODS = {
  prepare: 'Prepare',
  submit: 'Submit',
  abort: 'Abort',
} as const satisfies Readonly<Record<Mutation, string>>;

interface ErrorMapping {
  /** Whether the request waits for the transaction's result (`wait_result`). */
  readonly waitsForResult?: boolean;
  /** Builds the error for ABORTED. */
  readonly refused?: (refusal: Refusal, earlier: Outcome) => DtmError;
}

function statedRemains({ outcome, remains }: Exclude<GrpcResponse, Refusal>): Remains | undefined {
  return remains === 'uncompensated' ? remains : statedOutcome(outcome);
}

function refusedCall({ details, outcome }: Refusal): RefusedError {
  return new RefusedError(details, refusedOutcome(outcome));
}

/** Checks an endpoint of the form `host:36790`. */
export function grpcEndpoint(endpoint: string): string {
  if (endpoint.includes('/') || !/.:\d{1,5}$/.test(endpoint)) {
    throw new UsageError(`"${endpoint}" is no gRPC endpoint, such as 127.0.0.1:36790`);
  }
  return endpoint;
}

export class GrpcCoordinator extends Coordinator {
  readonly protocol = 'grpc';
  readonly #channels: GrpcChannels;
  readonly #metadata: HeaderSource;
  readonly #token: Token | undefined;

  constructor(
    options: FailoverOptions & {
      readonly channels: GrpcChannels;
      readonly token?: Token | undefined;
      readonly metadata?: HeaderSource;
    },
    deps: FailoverDeps,
  ) {
    super(new Failover({ ...options, endpoints: options.endpoints.map(grpcEndpoint) }, deps));
    this.#channels = options.channels;
    this.#metadata = options.metadata ?? {};
    this.#token = options.token;
  }

  async newGid(options: CallOptions = {}): Promise<string> {
    return await parseGid((await this.#call('NewGid', EMPTY, options)).message);
  }

  async registerBranch(
    registration: BranchRegistration,
    options: AttemptOptions = {},
  ): Promise<void> {
    await this.#call('RegisterBranch', await registrationMessage(registration), options);
  }

  async prepareWorkflow(
    request: TransactionRequest,
    options: CallOptions = {},
  ): Promise<WorkflowRecord> {
    const message = await transactionMessage(request);
    const reply = await this.#call('PrepareWorkflow', message, options);
    const { gid, record } = await parseWorkflowReply(reply.message);
    checkNamedGid(request.gid, gid);
    return { ...record, outcome: statedRemains(reply) };
  }

  async subscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    await this.#call('Subscribe', await topicMessage(subscription), options);
  }

  async unsubscribe(subscription: Subscription, options: CallOptions = {}): Promise<void> {
    await this.#call('Unsubscribe', await topicMessage(subscription), options);
  }

  async deleteTopic(topic: string, options: CallOptions = {}): Promise<void> {
    await this.#call('DeleteTopic', await topicMessage({ topic, url: '' }), options);
  }

  close(): void {
    this.#channels.close();
  }

  protected async mutate(
    mutation: Mutation,
    request: TransactionRequest,
    options: CallOptions,
  ): Promise<Remains | undefined> {
    const { gid, transactionType } = request;
    const waitsForResult = mutation === 'submit' && request.options.waitResult === true;
    const refused = (refusal: Refusal, earlier: Outcome) =>
      gidTakenIn(gid, refusal.details, refusal.subcode) ??
      (provesGidReuse(mutation, transactionType, refusal.details, earlier)
        ? gidUsedBefore(gid, refusal.details)
        : refusedCall(refusal));
    const message = await transactionMessage(request);
    const reply = await this.#call(METHODS[mutation], message, options, {
      waitsForResult,
      refused,
    });
    return statedRemains(reply);
  }

  #call(
    name: string,
    message: Uint8Array,
    options: AttemptOptions,
    { waitsForResult = false, refused = refusedCall }: ErrorMapping = {},
  ): Promise<Exclude<GrpcResponse, Refusal>> {
    const metadata = withToken(this.#metadata, this.#token);
    return this.failover.run(
      async ({ endpoint, signal, earlierOutcome }) => {
        const method = `/dtmgimp.Dtm/${name}`;
        const call = { target: endpoint, method, message, metadata, signal };
        const result = await this.#channels.call(call);
        if (result.kind === 'ok') return result;
        const { code, details } = result;
        if (result.assentCode === POSITIONAL_GID_EXISTS)
          throw new PositionalGidError(details, code);
        if (code === GrpcStatus.failedPrecondition) throw new OngoingError(details);
        if (code === GrpcStatus.aborted) throw refused(result, earlierOutcome);
        if (result.assentCode === 'KEY_HELD') throw new KeyHeldError(details, code, earlierOutcome);
        const outcome = outcomeOf(result, waitsForResult);
        if (FAILOVER_STATUSES.has(code) || result.assentCode === 'RATE_LIMITED') {
          const hint = details.includes('Protocol error') ? HTTP_PORT_HINT : '';
          const isResponse = result.assentCode !== undefined;
          const message = `${endpoint} ${name}: ${hint}${details}`;
          if (result.assentCode === 'OVERLOADED') throw new OverloadError(message, outcome);
          throw new AttemptError(message, outcome, undefined, isResponse);
        }
        if (isInvalid(result, waitsForResult))
          throw new InvalidRequestError(details, earlierOutcome);
        throw new CoordinatorError(details, code, combineOutcomes(earlierOutcome, outcome));
      },
      { signal: options.signal, attemptTimeoutMs: options.attemptTimeoutMs },
    );
  }
}
