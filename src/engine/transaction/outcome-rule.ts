// A client's rule for what a response over HTTP means (docs/protocol.md §13.3).

import { jsonValueAt } from './json-pointer.ts';
import type { Attempt, OutcomeRule } from './types.ts';

type Verdict = Exclude<Attempt['outcome'], 'unknown'>;

/** No more of a response is kept in memory. */
export const READ_RESPONSE_LENGTH_MAX = 64 * 1024;

const VERDICTS = ['success', 'failure', 'ongoing'] as const satisfies readonly Verdict[];
const DTM_STATUSES = { success: 200, failure: 409, ongoing: 425 } as const;
const NO_RESULT = 500;
/** They ask for a retry, so the class `4xx` leaves them out. */
const TRANSIENT: ReadonlySet<number> = new Set([408, 429]);

/**
 * The status of dtm's protocol that means what `status` means under the rule, or else `status`. A
 * listed status counts first, then dtm's own three, and then a class.
 */
export function statusByRule(rule: OutcomeRule, status: number): number {
  if (rule.isOfProvider === true) return statusOfProvider(rule, status);
  const listed = VERDICTS.find((verdict) => rule[verdict]?.includes(status));
  if (listed !== undefined) return DTM_STATUSES[listed];
  if (isDtmStatus(status) || TRANSIENT.has(status)) return status;
  const family = `${Math.floor(status / 100)}xx`;
  const ofFamily = VERDICTS.find((verdict) => rule[verdict]?.includes(family));
  return ofFamily === undefined ? status : DTM_STATUSES[ofFamily];
}

/** A provider's 409 means that the key is in use, so dtm's statuses mean nothing there. */
function statusOfProvider({ failure = [] }: OutcomeRule, status: number): number {
  if (failure.includes(status)) return DTM_STATUSES.failure;
  return status >= 200 && status < 300 ? DTM_STATUSES.success : NO_RESULT;
}

export function isDtmStatus(status: number): boolean {
  return status === 200 || status === 409 || status === 425;
}

/** Undefined: the body is not JSON, lacks the field, or has a value that is not listed. */
export function verdictByField(
  field: NonNullable<OutcomeRule['field']>,
  body: string,
): Verdict | undefined {
  const text = isReadableJson(body) ? jsonValueAt(body, field.path) : undefined;
  if (text === undefined) return undefined;
  const value: unknown = JSON.parse(text);
  return VERDICTS.find((verdict) => field[verdict]?.some((listed) => listed === value));
}

export function isReadableJson(body: string): boolean {
  if (body.length > READ_RESPONSE_LENGTH_MAX) return false;
  try {
    JSON.parse(body);
    return true;
  } catch {
    return false;
  }
}
