// Runs one attempt of a workflow step, or of a compensation that is a function. It never throws:
// the outcome is returned as an event for the cluster.

import { createHash } from 'node:crypto';
import { READ_RESPONSE_LENGTH_MAX } from '../../../shared/responses/body-rules.ts';
import { DENIED_SUCCESS, NO_RECEIPT_KIND } from '../../../shared/responses/receipts.ts';
import { retryAfterMsOf } from '../../../shared/responses/retry-after.ts';
import { AMBIGUOUS_REFUSAL, NO_RECEIPT } from '../../../shared/responses/step-response.ts';
import { EMPTY_RECEIPT, hintsFrom, isReceipt, receiptOf } from '../../barrier/evidence.ts';
import { Branch } from '../../branches/branch.ts';
import type { Context } from '../../context.ts';
import { AttemptError } from '../../coordinator/failover.ts';
import { messageOf, OngoingError, refusalIn, wrappedFailureIn } from '../../core/errors.ts';
import { isError } from '../../core/realms.ts';
import { CredentialsError } from '../../credentials/credential.ts';
import type { Refusal } from '../errors.ts';
import { recordOfBody, recordOfValue, whyUnrecorded } from '../steps/results.ts';
import type { Code, HttpCall, Retries, Work } from '../steps/steps.ts';
import { toJson } from '../wire.ts';
import type { AttemptEvent, IssuedIdempotencyKey, ResultEvent } from '../wire-types.ts';
import { exchange } from './exchange.ts';
import {
  isSuccessDenied,
  isUnprovenSuccess,
  lacksReceipt,
  type ServiceResponse,
  verdictOf,
} from './response.ts';
import { type TraceFields, traceOf } from './stack-trace.ts';
import { checkNotInDoubt, idempotencyKeyOf, type KeyedTask } from './step-key.ts';

/** The event that reports the outcome of one attempt to the cluster. */
export type AttemptEnd =
  | ResultEvent
  | AttemptEvent
  | { readonly type: 'compensated'; readonly name: string; readonly receipt?: string };

/** One attempt to run: of a step's action, or of its compensation. */
export interface Task extends KeyedTask {
  /** The W3C trace headers. */
  readonly trace: Readonly<Record<string, string>> | undefined;
  readonly name: string;
  /** Set for a cleanup step. Its `op` is rollback, but a barrier sees it as an action. */
  readonly isCleanup?: boolean;
  /** The attempt's number, from 1. */
  readonly number: number;
  readonly action: HttpCall | Code;
  readonly work: Work;
  readonly keepsBody: boolean;
  /** Says why a response does not fit the step's schema. */
  readonly misfitOf?: ((data: string) => Promise<string | undefined>) | undefined;
  readonly barrierHints?: Readonly<Record<string, string>> | undefined;
  readonly hasCompensation?: boolean;
  readonly isPivot?: boolean;
  /** The time since the request that fetched the idempotency key `key` was sent. */
  readonly waitedMs: number;
  /** The step is in `changedSteps`, so its method and URL may differ from the recorded ones. */
  readonly isListedAsChanged?: boolean;
}

/** Whether a rollback must learn the attempt's outcome first: that of a keyed call or a pivot. */
export function needsResult({ key, isPivot }: Pick<Task, 'key' | 'isPivot'>): boolean {
  return key !== undefined || isPivot === true;
}

type Outcome =
  | { readonly kind: 'done'; readonly data: string }
  | { readonly kind: 'refused'; readonly refusal: Refusal }
  | {
      readonly kind: 'unknown' | 'ongoing';
      readonly detail: string;
      readonly retryAfter?: string | undefined;
      readonly errorKind?: string;
      /** Default: sent. */
      readonly delivery?: AttemptEvent['delivery'];
      readonly trace?: TraceFields;
    };

/** `receipt` lists the barrier calls that the attempt has recorded. */
type Reported = Outcome & { readonly receipt?: string | undefined };

const RECEIPT_CHARS_MAX = 64;
const REFUSAL_CHARS_MAX = 4_096;
const DETAIL_CHARS_MAX = 1_024;
const JITTER = 0.1;
/**
 * Statuses that count as a refusal only on a first attempt, because the retry of a successful call
 * can get them too. The cluster omits them from `refused_by` for a retry.
 */
const FIRST_ATTEMPT_ONLY_STATUSES = [400, 403, 404, 405, 410, 412, 421, 422];
/**
 * These headers decide how a provider reads a request, so a retry sends only their recorded values.
 */
const API_VERSION_HEADERS = ['stripe-version', 'square-version'];
const ONLY_FIRST_ATTEMPT =
  ', which refuses only a first attempt, and this may be a retry (if the provider has declined it, record that with "assent txn resolve")';
const WRAPPED_REFUSAL = ' (to refuse the step, throw the FailureError itself, not as a cause)';
const KEY_EXPIRED = "was not sent, because its idempotency key has expired by this worker's clock";
const OTHER_ROUTE =
  'was not sent, because its idempotency key is on record with another method, origin or path than the code has. Deploy the earlier code, or list the step in changedSteps to retry the recorded call';

const NETWORK_ERRORS: readonly (readonly [RegExp, prefix: string, kind: string])[] = [
  [/ECONNREFUSED/, 'connection refused: ', 'connection_refused'],
  [/ENOTFOUND|EAI_AGAIN/, 'host name not found: ', 'dns'],
  [/EHOSTUNREACH|ENETUNREACH/, 'no route: ', 'unreachable'],
  [/certificate|TLS/i, 'TLS failed: ', 'tls'],
];

export async function attempt(
  context: Context,
  task: Task,
  abort: AbortController,
): Promise<AttemptEnd> {
  const { clock, caller } = context;
  const { name, op, action, work } = task;
  const startedMs = clock.nowMs();
  const timeoutMs = work.timeoutMs ?? caller.timeoutMs;
  const outcome = await new Promise<Reported>((resolve) => {
    const reason = whyNotSent(task);
    if (reason !== undefined) {
      resolve({ kind: 'unknown', detail: reason, errorKind: 'other', delivery: 'unsent' });
      return;
    }
    const cancel = clock.after(timeoutMs, () => {
      const detail = `did not answer within ${timeoutMs} ms`;
      resolve({ kind: 'unknown', detail, errorKind: 'timeout' });
      abort.abort(new Error(`step ${name} ${detail}`));
    });
    const running =
      typeof action === 'function'
        ? runCode(context, action, task, abort.signal)
        : call(
            context,
            withIdempotencyKey({ isPivot: task.isPivot === true, ...action }, task.key),
            task,
            abort.signal,
          );
    void running.then((ended) => {
      cancel();
      resolve(ended);
    });
  });
  const receipt = receiptFieldOf(outcome, task);
  if (outcome.kind === 'done')
    return op === 'rollback'
      ? { type: 'compensated', name, ...receipt }
      : { type: 'result', name, status: 'succeed', data: outcome.data, ...receipt };
  if (outcome.kind === 'refused')
    return { type: 'result', name, status: 'failed', data: toJson(outcome.refusal), ...receipt };
  const { errorKind, delivery = 'sent' } = outcome;
  return {
    type: 'attempt',
    name,
    op,
    outcome: outcome.kind,
    detail: outcome.detail.slice(0, DETAIL_CHARS_MAX),
    ...(isPendingPayment(outcome, task) && { response: outcome.detail }),
    duration_ms: Math.round(clock.nowMs() - startedMs),
    retry_in_ms: Math.max(
      backoffMs(work.retries, task),
      Math.ceil(retryAfterMsOf(outcome.retryAfter, clock.wallMs())),
    ),
    ...(needsResult(task) && delivery === 'unsent' && { not_sent: true }),
    ...(errorKind !== undefined && { error_kind: errorKind, delivery }),
    ...receipt,
    ...outcome.trace,
  };
}

function isPendingPayment({ kind, ...rest }: Outcome, { key }: Task): boolean {
  const isReadable = 'detail' in rest && rest.detail.length <= READ_RESPONSE_LENGTH_MAX;
  return kind === 'ongoing' && key?.follows === true && isReadable;
}

/**
 * A call's receipt is always reported, because the cluster learns from it that the route sends
 * receipts. A step in code has no route, so its empty receipt is reported only if a later call can
 * need it: a compensation, the next poll of an ongoing step, or the repeat of a pivot.
 */
function receiptFieldOf({ kind, receipt }: Reported, task: Task): { receipt: string } | undefined {
  const isUseful =
    receipt !== EMPTY_RECEIPT ||
    typeof task.action !== 'function' ||
    task.hasCompensation === true ||
    task.isPivot === true ||
    kind === 'ongoing';
  return receipt !== undefined && isUseful
    ? { receipt: receipt.slice(0, RECEIPT_CHARS_MAX) }
    : undefined;
}

async function runCode(
  context: Context,
  code: Code,
  task: Task,
  signal: AbortSignal,
): Promise<Reported> {
  const { gid, branchId, isCleanup, barrierHints } = task;
  const op = isCleanup ? 'action' : task.op;
  const branch = new Branch({ gid, transactionType: 'workflow', branchId, op });
  branch.hints = hintsFrom((name) => barrierHints?.[name]);
  const outcome = await outcomeOfCode(context, code, task, branch, signal);
  return { receipt: receiptOf(branch.recorded), ...outcome };
}

async function outcomeOfCode(
  { clock }: Context,
  code: Code,
  task: Task,
  branch: Branch,
  signal: AbortSignal,
): Promise<Outcome> {
  const { op, number } = task;
  try {
    checkNotInDoubt(task);
    const stepContext = {
      attempt: number,
      signal,
      get idempotencyKey(): string {
        return idempotencyKeyOf(task);
      },
      traceHeaders: task.trace ?? {},
    };
    const execute = (): Promise<unknown> =>
      branch.attempt(`${op} in ${task.workflow}`, async () => await code(branch, stepContext));
    const value = await clock.working(() => branch.calls.within(execute), branch);
    return { kind: 'done', data: op === 'action' ? recordOfValue(value) : '' };
  } catch (error) {
    const failure = refusalIn(error);
    const message = messageOf(failure ?? error);
    // A compensation must succeed, so it is retried after a refusal too.
    if (failure !== undefined && op === 'action')
      return { kind: 'refused', refusal: { body: message.slice(0, REFUSAL_CHARS_MAX) } };
    if (error instanceof OngoingError) return { kind: 'ongoing', detail: message };
    return {
      kind: 'unknown',
      errorKind: 'exception',
      detail: `${thrownText(error)}${wrappedFailureIn(error) ? WRAPPED_REFUSAL : ''}`,
      trace: traceOf(error),
    };
  }
}

export function thrownText(error: unknown): string {
  return `threw ${isError(error) ? `${error.name}: ` : ''}${messageOf(error)}`;
}

/** Why a call with an idempotency key must not be sent, or undefined. */
function whyNotSent(task: Task): string | undefined {
  const { key, action, isListedAsChanged, waitedMs } = task;
  if (key === undefined) return undefined;
  if (waitedMs >= key.expires_in_ms) return KEY_EXPIRED;
  if (key.request === undefined || typeof action === 'function' || isListedAsChanged === true)
    return undefined;
  // Refuses a recorded request whose route differs from the code's. Any client of the cluster can
  // record one, but only the code may decide where this worker's credentials and signature go.
  return routeOf(key.request) === routeOf(action) ? undefined : OTHER_ROUTE;
}

function routeOf({ method, url }: Pick<HttpCall, 'url'> & { readonly method: string }): string {
  return `${method} ${originOf(url)}${URL.canParse(url) ? new URL(url).pathname : ''}`;
}

function originOf(url: string): string {
  return URL.canParse(url) ? new URL(url).origin : url;
}

/**
 * Returns the request that was recorded with the idempotency key. Only headers come from the
 * current code, because credentials rotate, and only if the code's URL has the same origin.
 */
function withIdempotencyKey(http: HttpCall, key: IssuedIdempotencyKey | undefined): HttpCall {
  if (key?.request === undefined) return http;
  const { request, header = '', refused_by: refusedBy = [] } = key;
  const fixed = [header.toLowerCase(), 'content-type', ...API_VERSION_HEADERS];
  const headers = new Map(
    Object.entries(request.headers).map((header) => [header[0].toLowerCase(), header]),
  );
  const current = originOf(request.url) === originOf(http.url) ? http.headers : undefined;
  for (const header of Object.entries(current ?? {}))
    if (!fixed.includes(header[0].toLowerCase())) headers.set(header[0].toLowerCase(), header);
  const sent = Object.fromEntries(headers.values());
  const field = key.outcome?.field;
  const firstAttemptOnly = FIRST_ATTEMPT_ONLY_STATUSES.filter(
    (status) => http.refusedBy.includes(status) && !refusedBy.includes(status),
  );
  const rule = {
    refusedBy,
    unlistedErrors: key.unlisted_errors,
    firstAttemptOnly,
    field,
    trustAnyPage: false,
    isProvider: true,
  } as const;
  return { ...request, headers: sent, ...rule };
}

async function call(
  { caller }: Context,
  http: HttpCall,
  task: Task,
  signal: AbortSignal,
): Promise<Reported> {
  const { url, method, body } = http;
  const headers = withTrace(http.headers, task.trace);
  const { gid, branchId, op } = task;
  let responses = 0;
  const send: typeof caller.send = async (request) => {
    const response = await caller.send(request);
    responses += 1;
    return response;
  };
  try {
    const payload = Buffer.from(body);
    const request = {
      url,
      method,
      payload,
      headers,
      signal,
      gid,
      transactionType: 'workflow',
      branchId,
      op,
      barrierHints: task.barrierHints,
      isPlain: http.isProvider === true,
    } as const;
    const response = await exchange(send, request);
    // A schema that an empty object fits proves nothing.
    const lacksProof = http.needsProof === true && (await task.misfitOf?.('{}')) === undefined;
    const rule = lacksProof ? { ...http, requireReceipt: true } : http;
    const outcome = outcomeOf(response, rule, task.keepsBody);
    const doubt = outcome.kind === 'done' && (await doubtOf(response, outcome.data, http, task));
    return { receipt: response.receipt, ...(doubt || outcome) };
  } catch (error) {
    return outcomeOfError(error, responses > 0);
  }
}

/**
 * Without a receipt or a field to check, only the schema tells a service's success from the 200 of
 * its gateway. A read and a call with a key are retried. Any other is parked, because the schema may
 * be what is wrong, and each retry would then repeat the effect.
 */
async function doubtOf(
  { status, text = '', receipt }: ServiceResponse,
  data: string,
  { isProvider, isReadOnly, field }: HttpCall,
  { misfitOf }: Task,
): Promise<Outcome | undefined> {
  const isRepeatable = isProvider === true || isReadOnly === true;
  if (field !== undefined || (!isRepeatable && isReceipt(receipt))) return undefined;
  const misfit = whyUnrecorded(data) === undefined ? await misfitOf?.(data) : undefined;
  if (misfit === undefined) return undefined;
  const detail = `answered ${status} with a body that does not fit the schema (${misfit}): ${text.trim()}`;
  return {
    kind: 'unknown',
    detail,
    errorKind: isRepeatable ? 'bad_answer' : NO_RECEIPT_KIND,
    delivery: 'sent',
  };
}

/** A step's own `traceparent` is sent unchanged. */
function withTrace(headers: HttpCall['headers'], trace: Task['trace']): HttpCall['headers'] {
  if (trace === undefined) return headers;
  const hasOwn = Object.keys(headers ?? {}).some((name) => /^trace(parent|state)$/i.test(name));
  return hasOwn ? headers : { ...trace, ...headers };
}

function outcomeOfError(error: unknown, wasRedirected: boolean): Outcome {
  // Strips the URL from the message, because its query may hold a secret.
  const reason = messageOf(error).replace(/^[A-Z]+ \S+: /, '');
  const direct = error instanceof AttemptError && error.outcome === 'none' ? 'unsent' : 'sent';
  const delivery = wasRedirected ? 'indirect' : direct;
  if (error instanceof CredentialsError) {
    const errorKind = direct === 'unsent' ? 'no_access_token' : 'http_401';
    return { kind: 'unknown', detail: reason, errorKind, delivery };
  }
  const [, prefix = '', errorKind = 'connection_lost'] =
    NETWORK_ERRORS.find(([pattern]) => pattern.test(reason)) ?? [];
  return { kind: 'unknown', detail: `got no answer: ${prefix}${reason}`, errorKind, delivery };
}

function outcomeOf(response: ServiceResponse, http: HttpCall, keepsBody: boolean): Outcome {
  const { status, text = '', retryAfter } = response;
  switch (verdictOf(response, http)) {
    case 'success':
      return { kind: 'done', data: keepsBody ? recordOfBody(text) : '' };
    case 'failure':
      return {
        kind: 'refused',
        refusal: { status, body: text.trim().slice(0, REFUSAL_CHARS_MAX) },
      };
    case 'ongoing':
      return { kind: 'ongoing', detail: text, retryAfter };
    case 'unknown': {
      const body = text.trim() === '' ? '' : `: ${text.trim()}`;
      return {
        kind: 'unknown',
        detail: `answered ${status}${whyInconclusive(response, http)}${body}`,
        errorKind: errorKindOf(response, http),
        delivery: response.redirection === undefined ? 'sent' : 'indirect',
        retryAfter,
      };
    }
  }
}

function errorKindOf(response: ServiceResponse, http: HttpCall): string {
  if (isUnprovenSuccess(response, http))
    return http.isReadOnly === true ? 'bad_answer' : NO_RECEIPT_KIND;
  const { status } = response;
  return status === 200 || isSuccessDenied(response, http) ? 'bad_answer' : `http_${status}`;
}

/** Explains why a status that looks like a result does not count as one. */
function whyInconclusive(response: ServiceResponse, http: HttpCall): string {
  const { status, text, redirection } = response;
  const { field, firstAttemptOnly, isPivot } = http;
  if (status < 500 && lacksReceipt(response, http)) return NO_RECEIPT;
  if (isSuccessDenied(response, http)) return DENIED_SUCCESS;
  if (text === undefined) return ' with a body that is too large or cannot be decompressed';
  if (redirection !== undefined) return ' after a redirect';
  if (status >= 300) return firstAttemptOnly?.includes(status) === true ? ONLY_FIRST_ATTEMPT : '';
  if (isPivot === true && text.includes('FAILURE')) return AMBIGUOUS_REFUSAL;
  return field === undefined
    ? ' with an HTML page, like a login page'
    : ` without a listed value at ${field.path}`;
}

/** The jitter is a hash, so that a test replays exactly. */
function backoffMs(
  { initialMs, coefficient, maxMs }: Retries,
  { gid, name, number }: Task,
): number {
  const jitter =
    createHash('sha256').update(`${gid} ${name} ${number}`).digest().readUInt16BE() / 0xffff;
  const fullMs = Math.min(maxMs, initialMs * coefficient ** (number - 1));
  return Math.max(1, Math.round(fullMs * (1 - JITTER * jitter)));
}
