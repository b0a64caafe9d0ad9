// Builds a participant's HTTP or gRPC response.
//
// Invariant: only the HTTP body of a failure or of an ongoing response contains FAILURE or ONGOING.
// As in dtm, the coordinator treats these keywords in a body as the call's outcome
// (docs/internals/protocol.md §4.4).

import { type HandlerVerdict, VERDICT_HEADER } from '../../shared/responses/receipts.ts';
import { RECEIPT_HEADER, receiptOf } from '../barrier/evidence.ts';
import { GrpcStatus } from '../coordinator/grpc-status.ts';
import {
  failureText,
  messageOf,
  OngoingError,
  refusalIn,
  SignatureError,
  warn,
} from '../core/errors.ts';
import type { MetadataSource, QuerySource } from './branch.ts';
import { Branch, branchFromMetadata, branchFromQuery } from './branch.ts';

export interface BranchHttpAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface BranchGrpcStatus {
  readonly code: number;
  readonly details: string;
}

const JSON_HEADERS = { 'content-type': 'application/json; charset=utf-8' } as const;
const CHALLENGE_HEADERS = { ...JSON_HEADERS, 'www-authenticate': 'Assent-Signature' } as const;

const VERDICTS: Readonly<Record<number, HandlerVerdict>> = {
  200: 'success',
  409: 'refusal',
  425: 'ongoing',
};

function withoutResultKeywords(text: string): string {
  return text.replaceAll('FAILURE', 'failure').replaceAll('ONGOING', 'ongoing');
}

/**
 * The HTTP response for a branch that threw `error`, or that succeeded if there is none. With the
 * `branch`, it has the receipt.
 */
export function httpAnswerOf(error?: unknown, branch?: Branch): BranchHttpAnswer {
  if (!(branch instanceof Branch)) return answerWithoutReceipt(error);
  const outcome = error === undefined ? branch.calls.refusal : error;
  return withReceipt(answerWithoutReceipt(outcome), branch.recorded);
}

function withReceipt(answer: BranchHttpAnswer, recorded: readonly string[]): BranchHttpAnswer {
  const proof = {
    [RECEIPT_HEADER]: receiptOf(recorded),
    [VERDICT_HEADER]: VERDICTS[answer.status] ?? 'error',
  };
  return { ...answer, headers: { ...proof, ...answer.headers } };
}

function answerWithoutReceipt(error: unknown): BranchHttpAnswer {
  const response = (status: number, body: object): BranchHttpAnswer => ({
    status,
    headers: JSON_HEADERS,
    body: JSON.stringify(body),
  });
  if (error === undefined) return response(200, { dtm_result: 'SUCCESS' });
  const failure = refusalIn(error);
  if (failure !== undefined) {
    return response(409, { dtm_result: 'FAILURE', message: withoutOngoing(failure.message) });
  }
  if (error instanceof OngoingError) {
    return response(425, { dtm_result: 'ONGOING', message: error.message });
  }
  if (error instanceof SignatureError) {
    const body = JSON.stringify({
      code: error.code,
      message: withoutResultKeywords(error.message),
    });
    return { status: 401, headers: CHALLENGE_HEADERS, body };
  }
  return response(500, { message: withoutResultKeywords(messageOf(error)) });
}

/** Escapes FAILURE and ONGOING, which would turn a success into another result. */
function successJson(value: unknown): string {
  return JSON.stringify(value)
    .replaceAll('FAILURE', '\\u0046AILURE')
    .replaceAll('ONGOING', '\\u004fNGOING');
}

/** For a failure's message: the coordinator reads a body with both keywords as ONGOING. */
function withoutOngoing(text: string): string {
  return text.replaceAll('ONGOING', 'ongoing');
}

export function grpcStatusOf(error: unknown): BranchGrpcStatus {
  const failure = refusalIn(error);
  if (failure !== undefined) {
    return { code: GrpcStatus.aborted, details: failureText(failure) };
  }
  if (error instanceof OngoingError) {
    return { code: GrpcStatus.failedPrecondition, details: `${error.message} ONGOING` };
  }
  const code = error instanceof SignatureError ? GrpcStatus.unauthenticated : GrpcStatus.unknown;
  return { code, details: messageOf(error) };
}

/** The default of an adapter whose framework has no logger. @internal */
export function logError(error: unknown): void {
  console.error('assent: a handler has failed, and its call will be retried:', error);
}

function report(error: unknown, onError: ((error: unknown) => void) | undefined): void {
  try {
    if (refusalIn(error) === undefined && !(error instanceof OngoingError)) onError?.(error);
  } catch (problem) {
    warn(problem, 'onError');
  }
}

/** Runs a branch handler, and sends its result as JSON. `onError` gets what causes a 500. */
export async function serveBranch(
  query: QuerySource,
  execute: (branch: Branch) => Promise<unknown>,
  onError?: (error: unknown) => void,
): Promise<BranchHttpAnswer> {
  let branch: Branch | undefined;
  let answer: BranchHttpAnswer;
  try {
    branch = branchFromQuery(query);
    answer = await successOf(branch, execute);
  } catch (error) {
    if (branch !== undefined) report(error, onError);
    answer = httpAnswerOf(error ?? new Error('rejected without a reason'));
  }
  return withReceipt(answer, branch?.recorded ?? []);
}

function runHandler<T>(branch: Branch, execute: () => Promise<T>): Promise<T> {
  return branch.calls.within(() => branch.attempt('handler', async () => await execute()));
}

async function successOf(
  branch: Branch,
  execute: (branch: Branch) => Promise<unknown>,
): Promise<BranchHttpAnswer> {
  const value = await runHandler(branch, () => execute(branch));
  if (value === undefined) return httpAnswerOf();
  return { status: 200, headers: JSON_HEADERS, body: successJson(value) };
}

interface GrpcServerCall {
  readonly metadata: MetadataSource;
  sendMetadata?(metadata: unknown): void;
}

/** The class comes from the request, because the server may have its own copy of grpc-js. */
function sendReceipt(call: GrpcServerCall, { recorded }: Branch, verdict: HandlerVerdict): void {
  if (call.sendMetadata === undefined || !('set' in call.metadata)) return;
  const Metadata = call.metadata.constructor as new () => { set(key: string, value: string): void };
  const metadata = new Metadata();
  metadata.set(RECEIPT_HEADER, receiptOf(recorded));
  metadata.set(VERDICT_HEADER, verdict);
  call.sendMetadata(metadata);
}

/** Wraps `execute` as a unary grpc-js handler. Its return value is the reply. */
export function grpcBranchHandler<Request, Reply>(
  execute: (branch: Branch, request: Request) => Promise<Reply>,
  { onError = logError }: { readonly onError?: (error: unknown) => void } = {},
) {
  return (
    call: { readonly metadata: MetadataSource; readonly request: Request },
    callback: (error: BranchGrpcStatus | null, reply?: Reply) => void,
  ): void => {
    const run = async () => {
      const branch = branchFromMetadata(call.metadata);
      let verdict: HandlerVerdict = 'success';
      try {
        return await runHandler(branch, () => execute(branch, call.request));
      } catch (error) {
        if (refusalIn(error) !== undefined) verdict = 'refusal';
        else verdict = error instanceof OngoingError ? 'ongoing' : 'error';
        report(error, onError);
        throw error;
      } finally {
        sendReceipt(call, branch, verdict);
      }
    };
    run().then(
      (reply) => callback(null, reply),
      (error: unknown) => callback(grpcStatusOf(error)),
    );
  };
}
