// One HTTP call, including its redirects.
//
// Invariants: only the first `settle` has an effect. After each `dispatch`, `slotFreed` is called
// exactly once. The outcome is `notSent` only if no byte was written, even before a redirect.

import { errors } from 'undici';
import {
  type CallOutcome,
  EGRESS_REJECTION,
  type EgressPolicy,
  type MayWrite,
  NOT_SENT,
} from '../../../engine/targets/index.ts';
import {
  deniesSuccess,
  type HttpMethod,
  RECEIPT_HEADER,
  readsBody,
  receiptIn,
  statusByRule,
  VERDICT_HEADER,
} from '../../../engine/transaction/index.ts';
import {
  codingHeaderOf,
  codingsIn,
  type Decompressor,
  isStillCompressed,
} from '../../../shared/compression/decompressor.ts';
import type { Redirection } from '../../../shared/responses/gateway-pages.ts';
import { isSameRoute } from '../../../shared/signature/token.ts';
import {
  badAnswer,
  networkFailure,
  noResponseWithin,
  type Problem,
  requestName,
  unknownOutcome,
  unreadableResponse,
} from '../call-error.ts';
import type { Deadline } from '../deadlines.ts';
import type { HealthObservation } from '../discovery/endpoint.ts';
import type { CallCredentials, CallWithCredentials, Sign } from '../grant.ts';
import type { QueuedCall, Target } from '../target.ts';
import { type NotSent, QUEUE_FULL, type Reachability } from '../target-table.ts';
import { virtualHostIn, withHeaders, withSignature } from './call-headers.ts';
import { DISCOVERY_PROTOCOL } from './call-url.ts';
import type { HttpBody, HttpCallFormat, HttpRequest } from './form.ts';
import type { RequestController, ResponseHeaders, Route, RoutedCall, Routes } from './ports.ts';
import { type ResponseBody, type ResponseMemory, ResponseText } from './response-text.ts';
import { type VerdictSettings, verdictOf } from './verdict.ts';

export type HttpTarget = Target<Routes, HttpCall>;

export interface HttpCallOwner extends VerdictSettings {
  readonly egress: EgressPolicy;
  readonly responseBytesMax: number;
  readonly responseMemory: ResponseMemory;
  readonly decoder: Decompressor;
  readonly sign: Sign | undefined;
  nowMs(): number;
  /** The call's timeout starts. */
  started(call: HttpCall): void;
  /** The connection is established, and the current request is about to be written. */
  connected(call: HttpCall): void;
  /**
   * The call's current request no longer occupies a connection. `reachability`: what it showed
   * about the target.
   */
  slotFreed(call: HttpCall, reachability: Reachability): void;
  /** The response is a redirect. */
  redirected(call: HttpCall, status: number, location: string): void;
  settled(call: HttpCall, outcome: CallOutcome): void;
}

/** The error with which this node aborts its own request. Unrelated to gRPC's status ABORTED. */
export const ABORTED = new Error('given up');

export class HttpCall implements RoutedCall, QueuedCall {
  readonly call: CallWithCredentials;
  readonly mayWrite: MayWrite;
  readonly done: (outcome: CallOutcome) => void;
  readonly #owner: HttpCallOwner;
  readonly #format: HttpCallFormat;

  /** The target of the current hop. */
  target: HttpTarget;
  url: URL;
  path: string;
  method: HttpMethod;
  /** The headers without credentials and signature, which are decided for each hop. */
  ownHeaders: string[];
  headers: string[];
  /** The call's credentials. Once a redirect has left their scope, no later one restores them. */
  credentials: CallCredentials | undefined;
  body: HttpBody;
  route: Route | undefined;
  redirectCount = 0;

  isConnecting = false;
  deadline: Deadline | undefined;
  isSettled = false;

  #startedAtMs: number | undefined;
  #controller: RequestController | undefined;
  /** Something of this call may have reached a service, perhaps before a redirect. */
  #anythingWritten = false;
  #hopWritten = false;
  #leaseEnded = false;
  #status = 0;
  #location: string | undefined;
  #encoding = '';
  #retryAfter: string | undefined;
  #receipt: string | undefined;
  #isSuccessDenied = false;
  #response: ResponseText | undefined;
  #responseBytes = 0;
  #redirection: Redirection | undefined;
  /**
   * A redirect has led to another origin or path, so no further hop is signed. Otherwise a service
   * could get calls signed for another one by redirecting them.
   */
  #isRedirectedElsewhere = false;

  constructor(
    callbacks: {
      readonly call: CallWithCredentials;
      readonly mayWrite: MayWrite;
      readonly done: (outcome: CallOutcome) => void;
      readonly format: HttpCallFormat;
    },
    owner: HttpCallOwner,
    at: HttpRequest & {
      readonly target: HttpTarget;
      readonly url: URL;
      readonly headers: string[];
    },
  ) {
    this.call = callbacks.call;
    this.mayWrite = callbacks.mayWrite;
    this.done = callbacks.done;
    this.#format = callbacks.format;
    this.#owner = owner;
    this.target = at.target;
    this.url = at.url;
    this.path = at.path;
    this.method = at.method;
    this.body = at.body;
    this.ownHeaders = at.headers;
    this.headers = at.headers;
    this.credentials = callbacks.call.credentials;
  }

  get gid(): string {
    return this.call.gid;
  }

  /** The URL path without its ids, for fair queueing. Unrelated to `route`. */
  get routeName(): string | undefined {
    return this.call.route;
  }

  /** Hands the current hop to a connection; from now on it reports to this call. */
  dispatch(): void {
    if (this.#startedAtMs === undefined) {
      this.#startedAtMs = this.#owner.nowMs();
      this.#owner.started(this);
    }
    const { credentials, ownHeaders } = this;
    const { sign } = this.#owner;
    const headers =
      credentials === undefined ? ownHeaders : withHeaders(ownHeaders, credentials.headers);
    this.headers = sign === undefined ? headers : withSignature(headers, this.#signature(sign));
    this.target.connections.dispatch(this);
  }

  #signature(sign: Sign): string | undefined {
    if (this.#isRedirectedElsewhere) return undefined;
    const { call, body } = this;
    return sign({
      principals: call.principals,
      origin: this.target.name,
      method: this.method,
      path: this.path,
      gid: call.gid,
      transactionType: call.type,
      branchId: call.branchId,
      op: call.op,
      body: body === null || body instanceof Uint8Array ? (body ?? '') : Buffer.concat(body),
    });
  }

  /** Prepares the next hop; the owner queues it on its target. */
  follow(hop: {
    readonly target: HttpTarget;
    readonly url: URL;
    readonly headers: string[];
    readonly keepBody: boolean;
    readonly credentials: CallCredentials | undefined;
  }): void {
    const before = this.#redirection;
    this.#redirection = {
      from: before?.from ?? new URL(this.url.origin + this.path),
      to: hop.url,
      lostBody: before?.lostBody === true || (!hop.keepBody && this.method !== 'GET'),
      isRepeated: before?.isRepeated !== false && hop.keepBody,
    };
    this.#isRedirectedElsewhere ||=
      hop.target.name !== this.target.name || !isSameRoute(this.url, hop.url);
    this.credentials = hop.credentials;
    this.target = hop.target;
    this.url = hop.url;
    this.path = hop.url.pathname + hop.url.search;
    this.ownHeaders = hop.headers;
    if (!hop.keepBody) {
      this.method = 'GET';
      this.body = null;
    }
    this.redirectCount += 1;
    this.#hopWritten = false;
    this.#controller = undefined;
    this.#status = 0;
    this.#location = undefined;
    this.#encoding = '';
    this.#retryAfter = undefined;
    this.#dropResponse();
    this.#responseBytes = 0;
  }

  /**
   * Ends the call because the leader's lease to call services has ended, or the call is withdrawn.
   * Only valid before any byte of the current request is sent.
   */
  rejectWrite(): void {
    this.settle(
      this.#anythingWritten
        ? this.unknown({
            kind: 'other',
            text: 'was redirected, and calling ended before the redirect was followed',
          })
        : { kind: 'notSent', reason: 'lease' },
    );
  }

  reject(outcome: NotSent): void {
    if (this.redirectCount === 0) {
      this.settle(outcome);
      return;
    }
    const text = 'is where a redirect leads, and was not called: this node is busy';
    this.settle(this.unknown({ kind: 'other', text }));
  }

  unknown({ kind, text }: Problem, cause = ''): CallOutcome {
    return this.#failed(kind, `${requestName(this.method, this.path)} ${text}`, cause);
  }

  #failed(kind: string, reason: string, cause = ''): CallOutcome {
    const direct = this.#anythingWritten ? 'sent' : 'unsent';
    const delivery = this.redirectCount > 0 ? 'indirect' : direct;
    return unknownOutcome({ kind, delivery }, reason, cause, this.#durationMs());
  }

  /** Part of the response has arrived in time, and waits to be read. */
  get hasUnread(): boolean {
    return this.#controller?.hasUnread === true;
  }

  /** Aborts the request at its deadline. `isDelayedLocally`: this node caused the delay. */
  timedOut(isDelayedLocally: boolean): void {
    const { timeoutMs } = this.call;
    if (isDelayedLocally && !this.#anythingWritten) this.reject(QUEUE_FULL);
    else this.settle(this.unknown(noResponseWithin(timeoutMs, this.#anythingWritten)));
    this.#controller?.abort(ABORTED);
  }

  settle(outcome: CallOutcome): void {
    if (!this.isSettled) {
      this.isSettled = true;
      this.#dropResponse();
      this.#owner.settled(this, this.#withHeaders(outcome));
    }
  }

  #withHeaders(bare: CallOutcome): CallOutcome {
    if (bare.kind === 'notSent') return bare;
    const retryAfter = this.#retryAfter;
    const outcome = this.#receipt === undefined ? bare : { receipt: this.#receipt, ...bare };
    if (this.#isSuccessDenied && outcome.kind === 'success' && this.#status < 300)
      return { isSuccessDenied: true, ...outcome };
    const isPlain = retryAfter === undefined || outcome.kind === 'success';
    return isPlain ? outcome : { ...outcome, status: this.#status, retryAfter };
  }

  // Runs right before the request is written to its connection.
  onRequestStart(controller: RequestController): void {
    const rejection = this.#rejection();
    if (rejection !== undefined) this.settle(this.#failed('egress_denied', rejection));
    if (this.isSettled) {
      controller.abort(ABORTED);
      return;
    }
    if (!this.mayWrite()) {
      this.#leaseEnded = true;
      controller.abort(ABORTED);
      return;
    }
    this.#controller = controller;
    this.#anythingWritten = true;
    this.#hopWritten = true;
    this.#owner.connected(this);
  }

  onResponseStart(_controller: RequestController, status: number, headers: ResponseHeaders): void {
    this.#status = status;
    if (status === 401) this.credentials?.rejected();
    else if (status === 403)
      this.credentials?.forbidden?.(String(headers['www-authenticate'] ?? ''));
    const location = firstOf(headers['location']);
    this.#location = location;
    // A redirect is relative to the instance that sends it.
    if (
      location !== undefined &&
      this.url.protocol === DISCOVERY_PROTOCOL &&
      this.route !== undefined
    )
      this.url = new URL(this.route.endpoint.url.origin + this.path);
    this.#encoding = codingHeaderOf(
      String(headers['content-type'] ?? ''),
      String(headers['content-encoding'] ?? ''),
    );
    this.#receipt = receiptIn(firstOf(headers[RECEIPT_HEADER]));
    this.#isSuccessDenied = deniesSuccess(firstOf(headers[VERDICT_HEADER]));
    this.#retryAfter = firstOf(headers['retry-after']);
  }

  onResponseData(controller: RequestController, chunk: Buffer): void {
    const { responseBytesMax, responseMemory, detailBytesMax } = this.#owner;
    this.#responseBytes += chunk.length;
    this.#response ??= new ResponseText(
      responseMemory,
      detailBytesMax,
      this.#format.needsWholeBody ||
        this.call.isSource === true ||
        readsBody(this.call.outcomeRule) ||
        codingsIn(this.#encoding).length > 0,
    );
    const isTooLarge = this.#responseBytes > responseBytesMax;
    if (this.#response.add(chunk) && !isTooLarge) return;
    const why = isTooLarge
      ? `too large to read: over ${responseBytesMax} bytes`
      : 'for which this node has no room at the moment';
    this.settle(this.#byStatus(badAnswer(why)));
    controller.abort(ABORTED);
  }

  onResponseEnd(): void {
    this.#controller = undefined;
    this.#leaveRoute(this.#status >= 500 ? 'failed' : 'worked');
    this.#owner.slotFreed(this, 'answered');
    if (this.isSettled) {
      return;
    }
    const location = this.#location;
    if (location !== undefined && location !== '' && isRedirect(this.#status)) {
      this.#owner.redirected(this, this.#status, location);
    } else if (this.#response === undefined || this.#isPlain()) {
      this.settle(this.#outcomeOf(this.#response ?? ''));
    } else {
      void this.#readEncoded(this.#response.bytes());
    }
  }

  onResponseError(_controller: RequestController | undefined, error: Error): void {
    this.#controller = undefined;
    const { route } = this;
    const reachability = this.#reachabilityAfter(error);
    if (reachability === 'notConnected' && route !== undefined) {
      this.#leaveRoute('unreachable');
      this.target.connections.failOver(this, route, error);
      return;
    }
    const isUnsent = error.message.startsWith(NOT_SENT);
    this.#leaveRoute(this.#hopWritten && !isUnsent ? 'failed' : undefined);
    this.#owner.slotFreed(this, reachability);
    if (this.#leaseEnded) {
      this.rejectWrite();
    } else if (isUnsent) {
      this.reject(QUEUE_FULL);
    } else if (codeOf(error) === 'UND_ERR_INVALID_ARG') {
      this.settle(this.unknown({ kind: 'invalid_call', text: 'cannot be sent' }, error.message));
    } else if (isMalformed(error)) {
      this.settle(this.unknown(unreadableResponse(this.#status), error.message));
    } else if (error.message.startsWith(EGRESS_REJECTION)) {
      this.settle(this.#failed('egress_denied', error.message));
    } else {
      const text = errorText(error);
      this.settle(this.unknown(networkFailure(text, this.#status), text));
    }
  }

  #leaveRoute(observation: HealthObservation | undefined): void {
    this.route?.ended(observation);
    this.route = undefined;
  }

  #rejection(): string | undefined {
    if (this.route === undefined) throw new Error('a request is written without a route');
    const { url, resolved } = this.route.endpoint;
    const { isFromDirectory } = this.target.connections.endpoints;
    const { egress } = this.#owner;
    const rejection = egress.rejection(
      isFromDirectory ? url : this.url,
      resolved.address,
      this.call.isRemote,
    );
    const host = virtualHostIn(this.headers);
    if (rejection !== undefined || host === undefined) return rejection;
    // A gateway routes by the Host header, so that host must pass the egress policy too: by itself,
    // and with the address that is dialled.
    const named = new URL(url.origin);
    named.host = host;
    const asDialled = new URL(`${url.protocol}//${named.hostname}:${resolved.port}`);
    return egress.rejection(named) ?? egress.rejection(asDialled, resolved.address);
  }

  #isPlain(): boolean {
    const encoding = this.#encoding;
    if (encoding === '') return true;
    const bytes = this.#response?.bytes();
    return codingsIn(encoding).length === 0 && !(bytes && isStillCompressed(bytes, encoding));
  }

  async #readEncoded(coded: Buffer): Promise<void> {
    const bytes = await this.#owner.decoder.decode(coded, this.#encoding, () => !this.isSettled);
    this.settle(
      bytes === undefined
        ? this.#byStatus(
            unreadableResponse(this.#status),
            `encoded as ${codingsIn(this.#encoding).join(', ') || 'gzip'}`,
          )
        : this.#outcomeOf(bytes.toString('utf8').trim()),
    );
  }

  /**
   * The outcome by status alone, for a body that cannot be read in full. The body may contain
   * FAILURE, so a 200 is no success. One that is still encoded may say ONGOING, so its 409 is no refusal.
   */
  #byStatus(what: Problem, cause = ''): CallOutcome {
    const status = this.#dtmStatus();
    const isPlain = this.#isPlain();
    if (status !== 425 && !(status === 409 && isPlain)) return this.unknown(what, cause);
    return this.#outcomeOf(isPlain ? (this.#response ?? '') : '');
  }

  #outcomeOf(body: ResponseBody): CallOutcome {
    const status = this.#status;
    const response = { status, body, redirection: this.#redirection };
    const verdict = verdictOf(this.call, this.#format, response, this.#owner);
    const { kind, detail } = verdict;
    if (kind === 'unknown') return this.unknown(verdict.problem, detail);
    const durationMs = this.#durationMs();
    return kind === 'failure' ? { kind, detail, durationMs, status } : { kind, detail, durationMs };
  }

  #dtmStatus(): number {
    const rule = this.call.outcomeRule;
    return rule === undefined ? this.#status : statusByRule(rule, this.#status);
  }

  #dropResponse(): void {
    this.#response?.drop();
    this.#response = undefined;
  }

  #reachabilityAfter(error: Error): Reachability {
    if (this.#status !== 0) {
      return 'answered';
    }
    if (error === ABORTED && this.#hopWritten) {
      return 'silent';
    }
    // A broken connection says nothing about the target: it may just be restarting.
    return this.#hopWritten || isLocalAbort(error) ? 'nothing' : 'notConnected';
  }

  #durationMs(): number {
    return this.#startedAtMs === undefined ? 0 : this.#owner.nowMs() - this.#startedAtMs;
  }
}

/** This node has ended the request, so the error says nothing of the address. */
export function isLocalAbort(error: Error): boolean {
  return (
    error === ABORTED ||
    error.message.startsWith(NOT_SENT) ||
    error.message.startsWith(EGRESS_REJECTION) ||
    codeOf(error) === 'UND_ERR_INVALID_ARG'
  );
}

function firstOf(header: ResponseHeaders[string]): string | undefined {
  return (Array.isArray(header) ? header[0] : header)?.trim();
}

function isMalformed(error: Error): boolean {
  return error instanceof errors.HTTPParserError || error instanceof errors.HeadersOverflowError;
}

function isRedirect(status: number): boolean {
  return status === 301 || status === 302 || status === 303 || status === 307 || status === 308;
}

function codeOf(error: Error): string {
  return 'code' in error && typeof error.code === 'string' ? error.code : '';
}

function errorText(error: Error): string {
  const text = error.message !== '' ? error.message : codeOf(error);
  return text !== '' ? text : error.name;
}
