// A route's HTTP response: the mapping of replies to statuses and JSON text.
//
// Source: docs/internals/protocol.md §1.2.

import { ERROR_CODES, type ErrorCode } from '../listener/errors.ts';
import {
  type FailureReply,
  type OngoingReply,
  OUTCOME_HEADER,
  RETRY_LATER,
  type Reply,
} from '../listener/reply.ts';
import { type Subcode, type SubcodeOf, subcodeOfTransaction } from '../listener/subcodes.ts';
import { jsonText, jsonTextWithEscapedKeywords } from './json-text.ts';
import type { ChunkedText } from './long-json.ts';
import type { Stream } from './stream.ts';

export interface ApiResponse {
  readonly status: number;
  /** JSON text, in chunks if it may be long. */
  readonly body: string | ChunkedText;
  /** If present, the stream is sent instead of the body. */
  readonly stream?: Stream;
  readonly headers?: Readonly<Record<string, string>>;
  /** Undefined: JSON. */
  readonly contentType?: string;
  /** Undefined: the response is a success or a transaction's outcome. */
  readonly code: ErrorCode | undefined;
  /** The message that goes with `code`. */
  readonly message?: string;
  readonly retryAfterMs: number | undefined;
}

const SUCCESS: ApiResponse = {
  status: 200,
  body: '{"dtm_result":"SUCCESS"}',
  code: undefined,
  retryAfterMs: undefined,
};

/**
 * Escapes FAILURE and ONGOING, because dtm's clients treat a 200 that contains either as an error
 * (docs/internals/protocol.md §1.2, §10.6).
 */
export function valueResponse(value: unknown): ApiResponse {
  const body = jsonTextWithEscapedKeywords(value);
  return { status: 200, body, code: undefined, retryAfterMs: undefined };
}

/** `body` is JSON text in which FAILURE and ONGOING are already escaped. */
export function textResponse(body: ChunkedText): ApiResponse {
  return { status: 200, body, code: undefined, retryAfterMs: undefined };
}

export function streamResponse(contentType: string, stream: Stream): ApiResponse {
  return { status: 200, body: '', stream, contentType, code: undefined, retryAfterMs: undefined };
}

/**
 * A transaction's outcome. Clients search the whole body for `keyword`, so FAILURE and ONGOING are
 * escaped in `detail`.
 */
function outcomeResponse(
  status: 409 | 425,
  keyword: 'FAILURE' | 'ONGOING',
  { message, detail, outcome }: FailureReply | OngoingReply,
  code?: Subcode,
): ApiResponse {
  const fields = jsonText({ dtm_result: keyword, message, code, outcome });
  const body =
    detail === undefined
      ? fields
      : `${fields.slice(0, -1)},"detail":${jsonTextWithEscapedKeywords(detail)}}`;
  return { status, body, code: undefined, retryAfterMs: undefined };
}

/** dtm's plain error: 500 and a message. */
function plainErrorResponse(
  message: string,
  code: ErrorCode | undefined,
  more: { readonly detail?: string | undefined; readonly code?: Subcode | undefined } = {},
): ApiResponse {
  const body = jsonTextWithEscapedKeywords({ message, code: more.code, detail: more.detail });
  return { status: ERROR_CODES.INVALID_REQUEST.http, body, code, message, retryAfterMs: undefined };
}

export function invalidResponse(message: string): ApiResponse {
  return plainErrorResponse(message, 'INVALID_REQUEST');
}

/**
 * For a registerBranch body that is not a flat object of strings. Like dtm, it returns JSON as
 * text/plain (docs/internals/protocol.md §1.2).
 */
export function unreadableBodyResponse(message: string): ApiResponse {
  const response = invalidResponse(message);
  return { ...response, status: 400, contentType: 'text/plain; charset=utf-8' };
}

export function errorResponse(
  code: ErrorCode,
  message: string,
  more: {
    readonly gid?: string | undefined;
    readonly retryAfterMs?: number | undefined;
    /** Further fields of the body. */
    readonly details?: object;
  } = {},
): ApiResponse & { readonly body: string } {
  const fields = {
    code,
    ...(more.gid === undefined ? {} : { gid: more.gid }),
    message,
    ...more.details,
  };
  return {
    status: ERROR_CODES[code].http,
    body: jsonTextWithEscapedKeywords(fields),
    code,
    message,
    retryAfterMs: more.retryAfterMs,
  };
}

export function overloadedResponse(message: string): ApiResponse {
  return errorResponse('OVERLOADED', message, RETRY_LATER);
}

/** `view` builds the response to a success. The default has no data. */
export function replyResponse<T>(
  reply: Reply<T>,
  view?: (value: T) => ApiResponse,
  subcodeOf: SubcodeOf = subcodeOfTransaction,
): ApiResponse {
  switch (reply.kind) {
    case 'success':
      if (view !== undefined) return view(reply.value);
      // The body of a success stays exactly dtm's.
      return reply.outcome === undefined
        ? SUCCESS
        : { ...SUCCESS, headers: { [OUTCOME_HEADER]: reply.outcome } };
    case 'failure':
      return outcomeResponse(409, 'FAILURE', reply, subcodeOf(reply));
    case 'ongoing':
      return outcomeResponse(425, 'ONGOING', reply);
    case 'error': {
      const { code, message, detail } = reply;
      if (code === undefined || code === 'INVALID_REQUEST') {
        return plainErrorResponse(message, code, { detail, code: subcodeOf(reply) });
      }
      return errorResponse(code, message, reply);
    }
  }
}

/**
 * dtm's Go client ignores the status of `prepareWorkflow`, and panics if the body parses without a
 * transaction. A string in that field makes it return an error, which quotes the string.
 */
export function bodyFor(
  url: string | undefined,
  { status, code, body }: ApiResponse,
): ApiResponse['body'] {
  if (status === 200 || typeof body !== 'string' || !body.endsWith('}')) return body;
  return url?.includes('/prepareWorkflow') === true
    ? withErrorAsTransaction(body, code ?? status)
    : body;
}

/** Also for the errors that precede the parsing of a request's route. */
export function withErrorAsTransaction(json: string, code: string | number): string {
  return `${json.slice(0, -1)},"transaction":"error ${code}"}`;
}
