// Reading what the coordinator answers over HTTP. Pure.
//
// Source: docs/protocol.md §1.2; which conditions another node may answer differently: docs/errors.md.

import {
  CoordinatorError,
  InvalidRequestError,
  joined,
  OngoingError,
  type Outcome,
  RefusedError,
} from '../errors.ts';
import { isJsonObject } from '../transaction-record.ts';
import { AttemptError } from './failover.ts';

export interface HttpAnswer {
  readonly status: number;
  /** The header assent-code: of Assent's catalogue of errors. dtm sends none. */
  readonly assentCode: string | undefined;
  readonly bytes: Uint8Array;
  readonly text: string;
}

/** With this dtm begins what a branch answered, or why it gave no result. */
const RESULT_HINT = 'your http/grpc result should be specified as in:';

/** Refused for what the request says, or for its length. */
const INVALID_STATUSES: ReadonlySet<number> = new Set([400, 413, 431]);

/**
 * Of Assent's catalogue: refusals before anything was done (docs/errors.md). Older nodes say them in the
 * body alone, where the answer of a proxy may have a `code` of its own.
 */
const NOT_DONE_CODES: ReadonlySet<unknown> = new Set([
  'RECEIVE_TIMEOUT',
  'NO_LEADER',
  'OVERLOADED',
  'NO_SPACE',
  'DRAINING',
  'STARTING',
  'RECOVERING',
  'QUARANTINED',
  'READ_TIMEOUT',
]);

/** The JSON object of an answer. Undefined: it has none, such as a proxy's page. */
export function jsonOf(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function messageOf(
  json: Readonly<Record<string, unknown>> | undefined,
  { status, text }: HttpAnswer,
  request: string,
): string {
  const message = json?.['message'];
  const detail = json?.['detail'];
  if (typeof message === 'string') {
    if (typeof detail !== 'string') return message;
    // These words of dtm say nothing, or what is in the detail.
    return message === 'ONGOING' || message.startsWith(RESULT_HINT)
      ? detail
      : `${message} (${detail})`;
  }
  const what = text === '' ? '' : `: ${text.slice(0, 300)}`;
  return `${request} answered ${status}${what}`;
}

/** With a code of Assent it is a refusal before anything was done; without one it may be any proxy's. */
function retryableOutcome(status: number, code: unknown): Outcome | undefined {
  switch (status) {
    case 429:
      return 'none';
    case 408:
    case 503:
      return NOT_DONE_CODES.has(code) ? 'none' : 'unknown';
    case 502:
    case 504:
      return 'unknown';
    default:
      return undefined;
  }
}

/**
 * The text of a success. Throws an error for every other answer, as docs/errors.md and docs/protocol.md say.
 */
export function successText(answer: HttpAnswer, request: string, earlier: Outcome): string {
  const { status, text } = answer;
  // Every client takes a 200 for an error if it contains the word FAILURE (docs/protocol.md §1.2).
  if (status === 200 && !text.includes('FAILURE')) return text;
  const json = jsonOf(text);
  const message = messageOf(json, answer, request);
  // In the body stand all codes but that of an invalid request, which looks like dtm's.
  const code = answer.assentCode ?? json?.['code'];
  if (status === 425) throw new OngoingError(message);
  if (status === 409 || status === 200) throw new RefusedError(message, earlier);
  const outcome = retryableOutcome(status, code);
  if (outcome !== undefined) {
    throw new AttemptError(`${status}: ${message}`, outcome, undefined, true);
  }
  if (INVALID_STATUSES.has(status) || code === 'INVALID_REQUEST') {
    throw new InvalidRequestError(message, earlier);
  }
  throw new CoordinatorError(message, status, joined(earlier, status < 500 ? 'none' : 'unknown'));
}
