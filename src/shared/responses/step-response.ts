// Classifies a service's response to a typed workflow's step, or to its compensation
// (docs/internals/protocol.md §4.4). Pure.

import { dtmResultInError, isHtmlPage } from './gateway-pages.ts';

export type Verdict = 'success' | 'failure' | 'ongoing' | 'unknown';

const STATED_ONGOING = /"dtm_result\\?"\s*:\s*\\?"ONGOING\\?"/;
const STATED_FAILURE = /"dtm_result\\?"\s*:\s*\\?"FAILURE\\?"/;
/**
 * Matches only a real field: in a string, such as an echoed user's text, the quotes are escaped.
 */
const STATED_IN_OBJECT = /(?<!\\)"dtm_result"\s*:\s*"(FAILURE|ONGOING)"/;
const TRAILING_KEYWORD = /(?:^"?|[\s:])(FAILURE|ONGOING)"?$/;

/** Any 2xx is passed in as 200, and any status that refuses the step as 409. */
export function readStepResponse(status: number, body: string, trustAnyPage: boolean): Verdict {
  const keyword =
    status === 200 || status === 409 ? statedIn(body) : dtmResultInError(status, body);
  if (status === 425 || keyword === 'ONGOING') return 'ongoing';
  if (status === 409 || keyword === 'FAILURE') return 'failure';
  return status === 200 && (trustAnyPage || !isHtmlPage(body)) ? 'success' : 'unknown';
}

/** Follows the status in the error of such a response. The Go SDK has the same text. */
export const AMBIGUOUS_REFUSAL =
  ' with the word FAILURE outside of dtm_result, which does not refuse a pivot';

/**
 * The result in a top-level `dtm_result`, or in a body that is only that word. Nothing else in a 2xx
 * response refuses a pivot, because it may be a customer's text beside a payment that stands.
 */
export function explicitResultIn(body: string): 'SUCCESS' | 'FAILURE' | 'ONGOING' | undefined {
  const stated = objectIn(body)?.['dtm_result'] ?? /^("?)(\w{7})\1$/.exec(body)?.[2];
  return stated === 'SUCCESS' || stated === 'FAILURE' || stated === 'ONGOING' ? stated : undefined;
}

/**
 * The keyword that the body states as its result: in `dtm_result`, or as the last word of
 * plain text. Elsewhere it is ordinary data, and is ignored.
 */
function statedIn(body: string): string | undefined {
  if (!body.includes('FAILURE') && !body.includes('ONGOING')) return undefined;
  const json = objectIn(body);
  const topLevel = json?.['dtm_result'];
  if (topLevel === 'SUCCESS') return undefined;
  if (topLevel === 'FAILURE' || topLevel === 'ONGOING') return topLevel;
  if (json !== undefined) return STATED_IN_OBJECT.exec(body)?.[1];
  if (STATED_ONGOING.test(body)) return 'ONGOING';
  return STATED_FAILURE.test(body) ? 'FAILURE' : TRAILING_KEYWORD.exec(body)?.[1];
}

function objectIn(body: string): Readonly<Record<string, unknown>> | undefined {
  try {
    return /^\s*[[{]/.test(body) ? (JSON.parse(body) as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

/** Ends the description of a response that lacks a required receipt. */
export const NO_RECEIPT =
  ' without the required receipt (the header Assent-Barrier), so it may come from an error handler or a login page';
