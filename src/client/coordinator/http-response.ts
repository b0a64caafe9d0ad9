// Interprets the coordinator's HTTP responses. Pure.
//
// Source: docs/internals/protocol.md §1.2, and docs/reference/errors.md for what is retryable.

import { codingHeaderOf } from '../../shared/compression/decompressor.ts';
import type { Echo } from '../../shared/credentials/redaction.ts';
import {
  AlreadyEndedError,
  CoordinatorError,
  combineOutcomes,
  InvalidRequestError,
  KeyHeldError,
  OngoingError,
  type Outcome,
  RefusedError,
} from '../core/errors.ts';
import { POSITIONAL_GID_EXISTS, PositionalGidError } from '../core/positional-gids.ts';
import { isJsonObject, type JsonObject } from '../core/realms.ts';
import { AttemptError, OverloadError } from './failover.ts';

export interface HttpResponse {
  readonly status: number;
  /** The header assent-code. dtm sends none. */
  readonly assentCode: string | undefined;
  /** The header assent-outcome. */
  readonly outcome?: string | undefined;
  /** The header Assent-Gid. */
  readonly gid?: string | undefined;
  /** A service's header Assent-Barrier. */
  readonly receipt?: string | undefined;
  /** The header Retry-After. Absent with fetch. */
  readonly retryAfter?: string | undefined;
  /** The header Assent-Verdict. */
  readonly verdict?: string | undefined;
  readonly bytes: Uint8Array;
  readonly text: string;
  /** Set for a request with `rawBytesMax`. `text` is then empty. */
  readonly raw?: RawParts | undefined;
}

/** What a caller needs to interpret a body that was read as raw bytes. */
export interface RawParts {
  /** The content codings, then the transfer codings that are still to be undone. */
  readonly coding: string;
  readonly location: string | undefined;
  readonly retryAfter: string | undefined;
  /** The header WWW-Authenticate. */
  readonly challenge?: string | undefined;
  /** The header Assent-Barrier (barrier/evidence.ts). */
  readonly receipt?: string | undefined;
  /** The header Assent-Verdict. */
  readonly verdict?: string | undefined;
  /** The body exceeded `rawBytesMax`, and was dropped. */
  readonly isCut: boolean;
  /** Secrets that must be redacted from the decoded body. */
  readonly echoes?: readonly Echo[];
}

export function rawPartsOf(
  headers: Readonly<Record<string, string | string[] | undefined>>,
  isCut = false,
): RawParts {
  const header = (name: string): string | undefined => headers[name]?.toString();
  const transfer = header('transfer-encoding')?.replace(/chunked\s*$/i, '') ?? '';
  const coding = codingHeaderOf(
    header('content-type') ?? '',
    `${header('content-encoding') ?? ''},${transfer}`,
  );
  const [retryAfter, receipt] = [header('retry-after'), header('assent-barrier')];
  return {
    coding,
    location: header('location'),
    retryAfter,
    challenge: header('www-authenticate'),
    receipt,
    verdict: header('assent-verdict'),
    isCut,
  };
}

/** dtm's prefix for a branch's response or error. */
const RESULT_HINT = 'your http/grpc result should be specified as in:';

/** By the `code` of the response (docs/reference/errors.md). */
const ENDINGS: ReadonlyMap<unknown, AlreadyEndedError['ending']> = new Map([
  ['ALREADY_SUCCEEDED', 'succeeded'],
  ['ALREADY_ROLLED_BACK', 'rolled-back'],
  ['ALREADY_FAILED', 'failed'],
]);

/** A proxy has got no response from a node. Cloudflare says so with 520 to 524. */
const GATEWAY_STATUSES: ReadonlySet<number> = new Set([502, 504, 520, 521, 522, 523, 524]);

/** The request is invalid or too large. */
const INVALID_STATUSES: ReadonlySet<number> = new Set([400, 413, 431]);

/**
 * Error codes with the outcome `none` (docs/reference/errors.md).
 * A proxy's response may have a `code` of its own.
 */
const NO_EFFECT_CODES: ReadonlySet<unknown> = new Set([
  'RECEIVE_TIMEOUT',
  'NO_LEADER',
  'OVERLOADED',
  'NO_SPACE',
  'DRAINING',
  'STARTING',
  'RECOVERING',
  'QUARANTINED',
  'READ_TIMEOUT',
  'START_PENDING',
]);

/** The body as a JSON object, or undefined for anything else, such as a proxy's page. */
export function jsonOf(text: string): JsonObject | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return isJsonObject(value) ? value : undefined;
  } catch {
    return undefined;
  }
}

function messageOf(
  json: JsonObject | undefined,
  { status, text }: HttpResponse,
  request: string,
): string {
  const message = json?.['message'];
  const detail = json?.['detail'];
  if (typeof message === 'string') {
    if (typeof detail !== 'string') return message;
    // These dtm messages add nothing to the detail.
    return message === 'ONGOING' || message.startsWith(RESULT_HINT)
      ? detail
      : `${message} (${detail})`;
  }
  const what = text === '' ? '' : `: ${text.slice(0, 300)}`;
  return `${request} answered ${status}${what}`;
}

/**
 * Whether a retryable request may have taken effect. Undefined: the status is not retryable. One of
 * `NO_EFFECT_CODES` proves that nothing was done. Without one, the response may be a proxy's.
 */
function retryableOutcome(status: number, code: unknown): Outcome | undefined {
  switch (status) {
    case 429:
      return 'none';
    case 408:
    case 503:
      return NO_EFFECT_CODES.has(code) ? 'none' : 'unknown';
    default:
      return GATEWAY_STATUSES.has(status) ? 'unknown' : undefined;
  }
}

/**
 * Returns the body of a success, and throws for any other response. `earlier` says whether earlier
 * attempts of this request may have taken effect.
 */
export function successText(response: HttpResponse, request: string, earlier: Outcome): string {
  const { status, text } = response;
  // dtm's clients treat a 200 that contains FAILURE as an error (docs/internals/protocol.md §1.2).
  if (status === 200 && !text.includes('FAILURE')) return text;
  const json = jsonOf(text);
  const message = messageOf(json, response, request);
  // The body has every code except INVALID_REQUEST, whose body is dtm's.
  const code = response.assentCode ?? json?.['code'];
  if (status === 425) throw new OngoingError(message);
  if (status === 409 || status === 200) throw new RefusedError(message, earlier);
  const outcome = retryableOutcome(status, code);
  if (outcome !== undefined) {
    if (code === 'OVERLOADED') throw new OverloadError(`${status}: ${message}`, outcome);
    throw new AttemptError(`${status}: ${message}`, outcome, undefined, true);
  }
  if (code === POSITIONAL_GID_EXISTS) throw new PositionalGidError(message, status);
  if (code === 'KEY_HELD') throw new KeyHeldError(message, status, earlier);
  const ending = status === 500 ? ENDINGS.get(code) : undefined;
  if (ending !== undefined) throw new AlreadyEndedError(message, status, ending);
  if (INVALID_STATUSES.has(status) || code === 'INVALID_REQUEST')
    throw new InvalidRequestError(message, earlier);
  throw new CoordinatorError(
    message,
    status,
    combineOutcomes(earlier, status < 500 ? 'none' : 'unknown'),
  );
}
