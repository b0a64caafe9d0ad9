// Classifies a service's HTTP response to a workflow step. Pure.
//
// The cluster classifies a compensation's response by the same rules, which are in shared/responses.

import {
  isRefusedByBody,
  verdictByErrorCode,
  verdictByField,
} from '../../../shared/responses/body-rules.ts';
import {
  isHtmlPage,
  isResponseToCall,
  type Redirection,
} from '../../../shared/responses/gateway-pages.ts';
import { deniesSuccess } from '../../../shared/responses/receipts.ts';
import {
  explicitResultIn,
  readStepResponse,
  type Verdict,
} from '../../../shared/responses/step-response.ts';
import { isSignatureRejection } from '../../../shared/signature/token.ts';
import { isReceipt } from '../../barrier/evidence.ts';
import type { ProviderRefusal, UnlistedErrors } from '../../transactions/idempotency.ts';
import type { FieldRule } from '../../transactions/outcome-rule.ts';

export interface ServiceResponse {
  readonly status: number;
  /** The decoded body. Undefined if it is too large, or cannot be decompressed. */
  readonly text: string | undefined;
  readonly retryAfter: string | undefined;
  /** The barrier calls that the service says it has recorded. */
  readonly receipt?: string | undefined;
  /** What the handler says that it gave. */
  readonly verdict?: string | undefined;
  readonly redirection: Redirection | undefined;
}

export interface ResponseRule {
  /** The responses that count as a business failure. */
  readonly refusedBy: readonly ProviderRefusal[];
  /** Lets an HTML page or a redirected response, which may be a login page, decide the step. */
  readonly trustAnyPage: boolean;
  readonly isPivot?: boolean;
  readonly requireReceipt?: boolean;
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
  /** The cluster sends it only for a first attempt. */
  readonly unlistedErrors?: UnlistedErrors | undefined;
}

export function verdictOf(response: ServiceResponse, rule: ResponseRule): Verdict {
  if (rule.isProvider === true) return verdictOfProvider(response, rule);
  const isRejected = isSignatureRejection(response.status, response.text?.trim() ?? '');
  const verdict = isRejected ? 'unknown' : verdictOfService(response, rule);
  if (verdict === 'success' && isSuccessDenied(response, rule)) return 'unknown';
  return verdict !== 'ongoing' && lacksReceipt(response, rule) ? 'unknown' : verdict;
}

export function lacksReceipt({ receipt }: ServiceResponse, rule: ResponseRule): boolean {
  return rule.requireReceipt === true && !isReceipt(receipt);
}

export function isSuccessDenied({ status, verdict }: ServiceResponse, rule: ResponseRule): boolean {
  return rule.requireReceipt === true && status < 300 && deniesSuccess(verdict);
}

/** Whether only the missing receipt keeps the response from being a success. */
export function isUnprovenSuccess(response: ServiceResponse, rule: ResponseRule): boolean {
  return lacksReceipt(response, rule) && verdictOfService(response, rule) === 'success';
}

function verdictOfService(response: ServiceResponse, rule: ResponseRule): Verdict {
  const { status, redirection } = response;
  const text = response.text?.trim();
  const isRefusal = status === 409 || rule.refusedBy.includes(status);
  // An unreadable body might have contained FAILURE or ONGOING.
  if (text === undefined && (isRefusal || status !== 425)) return 'unknown';
  const body = text ?? '';
  if (redirection !== undefined && !rule.trustAnyPage && !isResponseToCall(redirection, body))
    return 'unknown';
  if (isRefusal) return readStepResponse(409, body, rule.trustAnyPage);
  const isOk = status >= 200 && status < 300;
  return isOk ? verdictOfOk(body, rule) : readStepResponse(status, body, rule.trustAnyPage);
}

function verdictOfOk(body: string, { trustAnyPage, isPivot }: ResponseRule): Verdict {
  const verdict = readStepResponse(200, body, trustAnyPage);
  const isAmbiguous =
    isPivot === true && verdict === 'failure' && explicitResultIn(body) === undefined;
  return isAmbiguous ? 'unknown' : verdict;
}

function verdictOfProvider(
  response: ServiceResponse,
  { refusedBy, unlistedErrors, field }: ResponseRule,
): Verdict {
  const { status, text, redirection } = response;
  if (text === undefined || redirection?.lostBody === true) return 'unknown';
  const refusals = refusedBy.filter((one) => matchesRefusal(one, status, text));
  if (refusals.some((one) => typeof one !== 'number')) return 'failure';
  const byCode = verdictByErrorCode(unlistedErrors, status, text.trim());
  if (byCode !== undefined) return byCode;
  if (refusals.length > 0) return 'failure';
  const isOk = status >= 200 && status < 300;
  if (!isOk || isHtmlPage(text.trim())) return 'unknown';
  return field === undefined
    ? 'success'
    : (verdictByField(field, text.trim(), Infinity) ?? 'unknown');
}

function matchesRefusal(refusal: ProviderRefusal, status: number, body: string): boolean {
  if (typeof refusal === 'number') return refusal === status;
  if (refusal.status !== status) return false;
  return !('path' in refusal) || isRefusedByBody(refusal, body.trim(), Infinity);
}
