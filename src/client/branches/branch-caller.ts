// Branch calls that the initiating application makes itself: TCC tries, XA actions and workflow steps.
//
// Source: docs/internals/protocol.md §10.4 (parameters), §3.4 (metadata), §4.1 (which protocol).

import {
  DENIED_SUCCESS,
  deniesSuccess,
  NO_RECEIPT_FIXES,
} from '../../shared/responses/receipts.ts';
import { NO_RECEIPT } from '../../shared/responses/step-response.ts';
import { isSameRoute } from '../../shared/signature/token.ts';
import { isReceipt } from '../barrier/evidence.ts';
import { AttemptError } from '../coordinator/failover.ts';
import type { GrpcCall, GrpcChannels, GrpcResponse } from '../coordinator/grpc-channels.ts';
import { saysNotSent } from '../coordinator/grpc-status.ts';
import { type HttpRequest, sendHttp } from '../coordinator/http-request.ts';
import type { HttpResponse } from '../coordinator/http-response.ts';
import { BranchError, CancelledError, FailureError, messageOf } from '../core/errors.ts';
import { guardRedacted } from '../core/guarded-values.ts';
import type { Targets } from '../credentials/targets.ts';
import type { ClientDeps } from '../deps.ts';
import type { WorkerSigner } from '../signature/worker-signer.ts';
import { grpcBranchError, httpBranchError, httpStepError, httpTryError } from './branch-outcome.ts';
import { isHttpUrl, splitGrpcUrl } from './branch-url.ts';
import { ReceiptRoutes } from './receipt-routes.ts';

export const NO_GRPC = 'gRPC is not available in a test cluster';

export interface BranchCall {
  /** The service does not speak dtm's protocol, so no query is added. */
  readonly isPlain?: boolean;
  readonly url: string;
  readonly gid: string;
  readonly transactionType: string;
  readonly branchId: string;
  readonly op: string;
  /** The coordinator's address. Not sent if undefined. */
  readonly dtm?: string | undefined;
  readonly phase2Url?: string | undefined;
  /** The cluster's parameters for the service's barrier. */
  readonly barrierHints?: Readonly<Record<string, string>> | undefined;
  /** Default: POST. */
  readonly method?: string | undefined;
  readonly payload?: Uint8Array | undefined;
  readonly headers?: Readonly<Record<string, string>> | undefined;
  readonly signal?: AbortSignal | undefined;
  /**
   * What decides the outcome: the HTTP status alone, for workflow steps, or by default also the
   * words FAILURE and ONGOING in the body.
   */
  readonly reading?: 'status' | 'status-and-text';
  readonly requireReceipt?: boolean | undefined;
  /** Gets the header Assent-Verdict of the response. */
  readonly onVerdict?: (verdict: string | undefined) => void;
}

/** A branch's successful response. */
export class BranchReply {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }

  get text(): string {
    return Buffer.from(this.bytes).toString();
  }

  json(): unknown {
    const text = this.text.replace(/^\uFEFF/, '');
    return guardRedacted(JSON.parse(text), text, 'the response');
  }
}

function parameters(call: BranchCall): [string, string][] {
  const { gid, transactionType, branchId, op, dtm, phase2Url } = call;
  const known: [string, string | undefined][] = [
    ...Object.entries(call.barrierHints ?? {}),
    ['branch_id', branchId],
    ['dtm', dtm],
    ['gid', gid],
    ['op', op],
    ['phase2_url', phase2Url],
    ['trans_type', transactionType],
  ];
  return known.flatMap(([key, value]) => (value === undefined ? [] : [[key, value]]));
}

export function branchUrl(call: BranchCall): string {
  if (call.isPlain === true) return call.url;
  const query = new URLSearchParams(parameters(call));
  return `${call.url}${call.url.includes('?') ? '&' : '?'}${query.toString()}`;
}

/** The request has provably not left this process. */
export class UnsentCallError extends BranchError {}

/** Without a required receipt, neither a success nor a refusal counts. Nor does a denied success. */
function checkReceipt(
  { url, requireReceipt }: BranchCall,
  { receipt, verdict }: Pick<HttpResponse, 'receipt' | 'verdict'>,
  error: unknown,
): void {
  if (requireReceipt !== true) return;
  if (isReceipt(receipt)) {
    if (error === undefined && deniesSuccess(verdict))
      throw new BranchError(`${url} answered${DENIED_SUCCESS}`);
  } else if (error === undefined)
    throw new BranchError(`${url} answered${NO_RECEIPT}. ${NO_RECEIPT_FIXES}`);
  else if (error instanceof FailureError) throw new BranchError(`${url} answered${NO_RECEIPT}`);
}

/** The status must be the channel's own, because a service can pass on that of its own call. */
function isUnsent(response: GrpcResponse): boolean {
  return response.kind === 'status' && response.isLocal === true && saysNotSent(response);
}

interface CallSecrets {
  readonly sign?: WorkerSigner | undefined;
  readonly targets?: Targets | undefined;
}

/** Calls participant services from this process, rather than through the coordinator. */
export class BranchCaller {
  readonly #channels: GrpcChannels;
  readonly timeoutMs: number;
  readonly receiptRoutes = new ReceiptRoutes();
  readonly #deps: ClientDeps;
  readonly #sign: WorkerSigner | undefined;
  readonly #targets: Targets | undefined;

  constructor(
    channels: GrpcChannels,
    timeoutMs: number,
    deps: ClientDeps,
    { sign, targets }: CallSecrets = {},
  ) {
    this.#sign = sign;
    this.#targets = targets;
    this.#deps = deps;
    this.#channels = channels;
    this.timeoutMs = timeoutMs;
  }

  /**
   * Throws a FailureError or an OngoingError as the service responds, a CancelledError if `signal`
   * fires, and a BranchError for any other unknown outcome.
   */
  async call(call: BranchCall): Promise<BranchReply> {
    // An empty URL is a success without a call (docs/internals/protocol.md §4.1).
    if (call.url === '') return new BranchReply(new Uint8Array());
    const controller = new AbortController();
    const stop = () => controller.abort(call.signal?.reason);
    const timeoutError = new Error(`no response within ${this.timeoutMs} ms`);
    const cancel = this.#deps.clock.after(this.timeoutMs, () => controller.abort(timeoutError));
    call.signal?.addEventListener('abort', stop, { once: true });
    if (call.signal?.aborted === true) stop();
    try {
      const limited = { ...call, signal: controller.signal };
      return isHttpUrl(call.url) ? await this.#callHttp(limited) : await this.#callGrpc(limited);
    } catch (error) {
      if (call.signal?.aborted === true) {
        throw new CancelledError(`the call of ${call.url} was given up`, 'unknown', error);
      }
      if (!(error instanceof AttemptError)) throw error;
      throw new (error.outcome === 'none' ? UnsentCallError : BranchError)(messageOf(error), error);
    } finally {
      cancel();
      call.signal?.removeEventListener('abort', stop);
    }
  }

  /** The response of an HTTP service, whatever its status. The caller sets the timeout. */
  readonly send = (request: HttpRequest): Promise<HttpResponse> =>
    this.#targets?.sendHttp(request, this.#sendSigned) ?? this.#sendSigned(request);

  readonly #sendSigned = (request: HttpRequest): Promise<HttpResponse> =>
    sendHttp(this.#signed(request), this.#deps.transport);

  /**
   * Signs the request, unless a redirect has led to another origin or path. Otherwise a service
   * could redirect a signed call to any other service.
   */
  #signed(request: HttpRequest): HttpRequest {
    const { branch, method, body = '' } = request;
    if (this.#sign === undefined || branch === undefined || request.hasLeftOrigin === true)
      return request;
    const url = new URL(request.url);
    if (!isSameRoute(new URL(branch.url ?? request.url), url)) return request;
    const { origin, pathname, search } = url;
    const { gid, transactionType, branchId, op } = branch;
    const path = pathname + search;
    const header = this.#sign({ origin, method, path, gid, transactionType, branchId, op, body });
    return { ...request, headers: { ...request.headers, ...header } };
  }

  #grpcSignature(call: BranchCall, isSecure: boolean): Record<string, string> | undefined {
    const { gid, transactionType, branchId, op, dtm, phase2Url, payload: body = '' } = call;
    const { target, method: path } = splitGrpcUrl(call.url);
    const origin = `${isSecure ? 'grpcs' : 'grpc'}://${target}`;
    return this.#sign?.({
      origin,
      method: 'POST',
      path,
      gid,
      transactionType,
      branchId,
      op,
      dtm,
      phase2Url,
      body,
    });
  }

  #noteEvidence(call: BranchCall, response: Pick<HttpResponse, 'receipt' | 'verdict'>): void {
    if (isReceipt(response.receipt)) this.receiptRoutes.add(call.url);
    call.onVerdict?.(response.verdict);
  }

  async #callHttp(call: BranchCall): Promise<BranchReply> {
    const { method = 'POST', payload: body, headers, signal } = call;
    const response = await this.send({
      method,
      url: branchUrl(call),
      body,
      headers,
      signal,
      branch: call,
    });
    const byWords = call.op === 'try' ? httpTryError : httpBranchError;
    const errorOf = call.reading === 'status' ? httpStepError : byWords;
    const error = errorOf(response, call.url);
    this.#noteEvidence(call, response);
    checkReceipt(call, response, error);
    if (error !== undefined) throw error;
    return new BranchReply(response.bytes);
  }

  async #callGrpc(call: BranchCall): Promise<BranchReply> {
    if (!this.#deps.hasGrpc) throw new BranchError(`${call.url}: ${NO_GRPC}`);
    const metadata = Object.fromEntries(
      parameters(call).map(([key, value]) => [`dtm-${key}`, value]),
    );
    const send = (grpcCall: GrpcCall, channels = this.#channels): Promise<GrpcResponse> => {
      const signature = this.#grpcSignature(call, channels.isSecure);
      return channels.call({ ...grpcCall, metadata: { ...grpcCall.metadata, ...signature } });
    };
    const request = {
      ...splitGrpcUrl(call.url),
      message: call.payload ?? new Uint8Array(),
      metadata: { ...metadata, ...call.headers },
      signal: call.signal,
    };
    const response = await (this.#targets?.sendGrpc(request, send) ?? send(request));
    const error = grpcBranchError(response);
    if (isUnsent(response)) throw new UnsentCallError(messageOf(error));
    this.#noteEvidence(call, response);
    checkReceipt(call, response, error);
    if (error !== undefined || response.kind !== 'ok')
      throw error ?? new BranchError('no response');
    return new BranchReply(response.message);
  }
}
