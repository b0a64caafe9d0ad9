// What a route answers over HTTP: the mapping of replies to statuses and JSON text.
//
// Source: docs/protocol.md §1.2.

import { ERROR_CODES, type ErrorCode } from '../listener/errors.ts';
import { RETRY_LATER, type Reply } from '../listener/reply.ts';
import { type Case, type CaseOf, caseOfTransaction } from './cases.ts';
import { jsonText, jsonTextWithoutReservedWords } from './json-text.ts';
import type { PartedText } from './long-json.ts';
import type { Stream } from './stream.ts';

export interface Answer {
  readonly status: number;
  /** JSON text; in parts where it may be long. */
  readonly body: string | PartedText;
  /** It is sent in place of the body. */
  readonly stream?: Stream;
  readonly headers?: Readonly<Record<string, string>>;
  /** Undefined: JSON. */
  readonly contentType?: string;
  /** Undefined: a response of the log. */
  readonly code: ErrorCode | undefined;
  readonly retryAfterMs: number | undefined;
}

const SUCCESS: Answer = {
  status: 200,
  body: '{"dtm_result":"SUCCESS"}',
  code: undefined,
  retryAfterMs: undefined,
};

/** Escapes the words that make clients read a 200 as an error (docs/protocol.md §1.2, §10.6). */
export function valueAnswer(value: unknown): Answer {
  const body = jsonTextWithoutReservedWords(value);
  return { status: 200, body, code: undefined, retryAfterMs: undefined };
}

/** `body`: JSON text, already without those words. */
export function textAnswer(body: PartedText): Answer {
  return { status: 200, body, code: undefined, retryAfterMs: undefined };
}

export function streamAnswer(contentType: string, stream: Stream): Answer {
  return { status: 200, body: '', stream, contentType, code: undefined, retryAfterMs: undefined };
}

/** A response about the transaction: the text says which, and `detail` must not say otherwise. */
function businessAnswer(
  status: 409 | 425,
  word: 'FAILURE' | 'ONGOING',
  { message, detail }: { readonly message: string; readonly detail?: string },
  code?: Case,
): Answer {
  const fields = jsonText({ dtm_result: word, message, code });
  const body =
    detail === undefined
      ? fields
      : `${fields.slice(0, -1)},"detail":${jsonTextWithoutReservedWords(detail)}}`;
  return { status, body, code: undefined, retryAfterMs: undefined };
}

/** dtm's plain error: 500 and a message. */
function plainErrorAnswer(
  message: string,
  code: ErrorCode | undefined,
  more: { readonly detail?: string | undefined; readonly code?: Case | undefined } = {},
): Answer {
  const body = jsonTextWithoutReservedWords({ message, code: more.code, detail: more.detail });
  return { status: ERROR_CODES.INVALID_REQUEST.http, body, code, retryAfterMs: undefined };
}

export function invalidAnswer(message: string): Answer {
  return plainErrorAnswer(message, 'INVALID_REQUEST');
}

/** For a non-flat registerBranch: JSON as text/plain, like dtm (docs/protocol.md §1.2). */
export function unreadableAnswer(message: string): Answer {
  const answer = invalidAnswer(message);
  return { ...answer, status: 400, contentType: 'text/plain; charset=utf-8' };
}

export function errorAnswer(
  code: ErrorCode,
  message: string,
  more: {
    readonly gid?: string | undefined;
    readonly retryAfterMs?: number | undefined;
    /** Further fields of the body. */
    readonly details?: object;
  } = {},
): Answer & { readonly body: string } {
  const fields = {
    code,
    ...(more.gid === undefined ? {} : { gid: more.gid }),
    message,
    ...more.details,
  };
  return {
    status: ERROR_CODES[code].http,
    body: jsonTextWithoutReservedWords(fields),
    code,
    retryAfterMs: more.retryAfterMs,
  };
}

export function overloadedAnswer(message: string): Answer {
  return errorAnswer('OVERLOADED', message, RETRY_LATER);
}

/** `view`: the response of a success; without it, that of a success with nothing to return. */
export function replyAnswer<T>(
  reply: Reply<T>,
  view?: (value: T) => Answer,
  caseOf: CaseOf = caseOfTransaction,
): Answer {
  switch (reply.kind) {
    case 'success':
      return view === undefined ? SUCCESS : view(reply.value);
    case 'failure':
      return businessAnswer(409, 'FAILURE', reply, caseOf(reply));
    case 'ongoing':
      return businessAnswer(425, 'ONGOING', reply);
    case 'error': {
      const { code, message, detail } = reply;
      if (code === undefined || code === 'INVALID_REQUEST') {
        return plainErrorAnswer(message, code, { detail, code: caseOf(reply) });
      }
      return errorAnswer(code, message, reply);
    }
  }
}
