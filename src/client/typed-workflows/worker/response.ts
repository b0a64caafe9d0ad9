// Classifies a service's HTTP response to a workflow step. Pure.
//
// The cluster classifies a compensation's response by the same rules (docs/protocol.md §4.4). This
// package imports no server code, so test/unit/client/typed-workflows/responses.test.ts keeps both alike.

import { isSignatureRejection } from '../../../shared/signature/token.ts';
import { keywordInError } from '../../branches/branch-outcome.ts';
import type { ProviderRefusal } from '../../transactions/idempotency.ts';
import type { FieldRule } from '../../transactions/outcome-rule.ts';
import { matchesRefusal, verdictByField } from './body-rules.ts';

export type Verdict = 'success' | 'failure' | 'ongoing' | 'unknown';

/** The redirect that a call followed to the address that responded. */
export interface Redirection {
  readonly from: URL;
  readonly to: URL;
  /** The redirect has turned the request into a GET. */
  readonly lostBody: boolean;
}

export interface ServiceResponse {
  readonly status: number;
  /** The decoded body. Undefined if it is too large, or cannot be decompressed. */
  readonly text: string | undefined;
  readonly retryAfter: string | undefined;
  /** The barrier calls that the service says it has recorded. */
  readonly receipt?: string | undefined;
  readonly redirection: Redirection | undefined;
}

export interface ResponseRule {
  /** The responses that count as a business failure. */
  readonly refusedBy: readonly ProviderRefusal[];
  /** Lets an HTML page or a redirected response, which may be a login page, decide the step. */
  readonly trustAnyPage: boolean;
  /**
   * The service is a provider: a third-party API, as for payments, with idempotency keys. Its 409
   * means that the key is in use, and dtm's keywords FAILURE and ONGOING in its body mean nothing.
   */
  readonly isProvider?: true;
  /**
   * `field` and `firstAttemptOnly` apply only to a provider. `field` is the JSON field that decides
   * what a 2xx means. `firstAttemptOnly` has the statuses that count as a refusal only on a first
   * attempt, because the retry of a successful call can get them too.
   */
  readonly field?: FieldRule | undefined;
  readonly firstAttemptOnly?: readonly number[];
}

const DTM_RESULT_ONGOING = /"dtm_result\\?"\s*:\s*\\?"ONGOING\\?"/;
const DTM_RESULT_FAILURE = /"dtm_result\\?"\s*:\s*\\?"FAILURE\\?"/;
const DTM_RESULT = /^\{.*?"dtm_result"\s*:\s*"(?:SUCCESS|FAILURE|ONGOING)"/s;
/**
 * Matches the result as a JSON field. Inside a string, such as echoed user text, the quotes are
 * escaped.
 */
const DTM_RESULT_FIELD = /(?<!\\)"dtm_result"\s*:\s*"(FAILURE|ONGOING)"/;
const TRAILING_KEYWORD = /(?:^"?|[\s:])(FAILURE|ONGOING)"?$/;
const HTML_PAGE = /^(?=<)(?:.*<(?:!doctype html|html)|<(?:head|body|meta|script|form))[\s>]/is;
const SEARCHED_LENGTH_MAX = 4_096;
/** Caps Retry-After, so that one wrong response does not delay a step for days. */
const RETRY_AFTER_MS_MAX = 3_600_000;

export function verdictOf(response: ServiceResponse, rule: ResponseRule): Verdict {
  if (rule.isProvider === true) return verdictOfProvider(response, rule);
  const isRejected = isSignatureRejection(response.status, response.text?.trim() ?? '');
  return isRejected ? 'unknown' : verdictOfService(response, rule);
}

function verdictOfService(response: ServiceResponse, rule: ResponseRule): Verdict {
  const { status, redirection } = response;
  const text = response.text?.trim();
  const isRefusal = status === 409 || rule.refusedBy.includes(status);
  // An unreadable body might have contained FAILURE.
  if (text === undefined && !isRefusal && status !== 425) return 'unknown';
  const body = text ?? '';
  if (redirection !== undefined && !rule.trustAnyPage && !isFromService(redirection, body))
    return 'unknown';
  const isOk = status >= 200 && status < 300;
  const keyword = isOk || isRefusal ? resultKeywordIn(body) : keywordInError(status, body);
  if (keyword === 'ONGOING') return 'ongoing';
  if (isRefusal) return 'failure';
  if (status === 425) return 'ongoing';
  if (keyword === 'FAILURE') return 'failure';
  return isOk && (rule.trustAnyPage || !isHtmlPage(body)) ? 'success' : 'unknown';
}

function verdictOfProvider(response: ServiceResponse, { refusedBy, field }: ResponseRule): Verdict {
  const { status, text, redirection } = response;
  if (redirection?.lostBody === true) return 'unknown';
  if (refusedBy.some((one) => matchesRefusal(one, status, text ?? ''))) return 'failure';
  const isOk = status >= 200 && status < 300;
  if (!isOk || text === undefined || isHtmlPage(text.trim())) return 'unknown';
  return field === undefined ? 'success' : (verdictByField(field, text) ?? 'unknown');
}

/**
 * Finds dtm's keyword FAILURE or ONGOING. It counts only as a `dtm_result` field or as the last
 * word of plain text, because a successful response can contain the same word as data.
 */
function resultKeywordIn(body: string): string | undefined {
  if (!body.includes('FAILURE') && !body.includes('ONGOING')) return undefined;
  const json = objectIn(body);
  const topLevel = json?.['dtm_result'];
  if (topLevel === 'SUCCESS') return undefined;
  if (topLevel === 'FAILURE' || topLevel === 'ONGOING') return topLevel;
  if (json !== undefined) return DTM_RESULT_FIELD.exec(body)?.[1];
  if (DTM_RESULT_ONGOING.test(body)) return 'ONGOING';
  return DTM_RESULT_FAILURE.test(body) ? 'FAILURE' : TRAILING_KEYWORD.exec(body)?.[1];
}

function objectIn(body: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return /^\s*[[{]/.test(body) ? (JSON.parse(body) as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

function isHtmlPage(body: string): boolean {
  return HTML_PAGE.test(body.slice(0, SEARCHED_LENGTH_MAX));
}

/** Whether the response after a redirect is the service's, and not a login page. */
function isFromService({ from, to, lostBody }: Redirection, body: string): boolean {
  if (DTM_RESULT.test(body.slice(0, SEARCHED_LENGTH_MAX))) return true;
  if (lostBody || body.startsWith('<')) return false;
  const keptIds = ['gid', 'branch_id', 'op'].every(
    (id) => from.searchParams.get(id) === to.searchParams.get(id),
  );
  if (keptIds && from.pathname.replace(/\/$/, '') === to.pathname.replace(/\/$/, '')) return true;
  return /^(?:$|[{[]|(?:null|SUCCESS|FAILURE|ONGOING)$)/.test(body);
}

/** Reads Retry-After (RFC 9110 §10.2.3). Zero if it is missing or cannot be read. */
export function retryAfterMsOf(header: string | undefined, wallMs: number): number {
  const text = header?.trim() ?? '';
  // One of HTTP's three date formats (asctime) has no time zone, and means GMT.
  const date = /^[A-Z][a-z]{2}/.test(text) ? text.replace(/( GMT)?$/, ' GMT') : '';
  const waitMs = /^\d+$/.test(text) ? 1_000 * Number(text) : Date.parse(date) - wallMs;
  return waitMs > 0 ? Math.min(Math.ceil(waitMs), RETRY_AFTER_MS_MAX) : 0;
}
