// Applies a client's rule for which HTTP responses of a service mean success, failure or "ongoing"
// (docs/protocol.md §13.3).

import { jsonValueAt } from './json-pointer.ts';
import type { Attempt, BodyRefusal, OutcomeRule } from './types.ts';

type Verdict = Exclude<Attempt['outcome'], 'unknown'>;

/** The longest response body that is kept in memory. */
export const READ_RESPONSE_LENGTH_MAX = 64 * 1024;

const VERDICTS = ['success', 'failure', 'ongoing'] as const satisfies readonly Verdict[];
const DTM_STATUSES = { success: 200, failure: 409, ongoing: 425 } as const;
const UNKNOWN_OUTCOME_STATUS = 500;
/** These statuses ask for a retry, so the class `4xx` leaves them out. */
const TRANSIENT: ReadonlySet<number> = new Set([408, 429]);

/**
 * Translates `status` by the rule into dtm's 200, 409 or 425, or else returns it unchanged. A
 * status that the rule lists counts first, then dtm's own three, and then a class such as `4xx`.
 */
export function statusByRule(rule: OutcomeRule, status: number): number {
  if (rule.isOfProvider === true) return statusOfProvider(rule, status);
  const listed = VERDICTS.find((verdict) => rule[verdict]?.includes(status));
  if (listed !== undefined) return DTM_STATUSES[listed];
  if (isDtmStatus(status) || TRANSIENT.has(status)) return status;
  const statusClass = `${Math.floor(status / 100)}xx`;
  const classVerdict = VERDICTS.find((verdict) => rule[verdict]?.includes(statusClass));
  return classVerdict === undefined ? status : DTM_STATUSES[classVerdict];
}

/**
 * dtm's statuses do not apply to a payment provider, whose 409 means that the idempotency key is in
 * use.
 */
function statusOfProvider({ failure = [] }: OutcomeRule, status: number): number {
  if (failure.includes(status)) return DTM_STATUSES.failure;
  return status >= 200 && status < 300 ? DTM_STATUSES.success : UNKNOWN_OUTCOME_STATUS;
}

/** Whether the rule needs the whole response body, and not only its beginning. */
export function readsBody(rule: OutcomeRule | undefined): boolean {
  if (rule === undefined) return false;
  const { field, bodyRefusals = [], isOfTypedWorkflow, lookup, alreadyUndone } = rule;
  return (
    (field ?? lookup ?? alreadyUndone) !== undefined ||
    bodyRefusals.length > 0 ||
    isOfTypedWorkflow === true
  );
}

export function isDtmStatus(status: number): boolean {
  return status === 200 || status === 409 || status === 425;
}

/** Undefined: the body is not JSON, lacks the field, or has a value that is not listed. */
export function verdictByField(
  field: NonNullable<OutcomeRule['field']>,
  body: string,
): Verdict | undefined {
  const value = parsedValueAt(body, field.path);
  return VERDICTS.find((verdict) => field[verdict]?.some((listed) => listed === value));
}

/**
 * Whether the body shows a business failure. False if in doubt: `except: [704]` also excludes
 * "704", and a missing value proves nothing.
 */
export function isRefusedByBody(refusal: BodyRefusal, body: string): boolean {
  const value = parsedValueAt(body, refusal.path);
  if (refusal.values !== undefined) return refusal.values.some((one) => one === value);
  const isScalar =
    typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
  return isScalar && refusal.except?.every((one) => String(one) !== String(value)) === true;
}

/** Undefined: the body is not JSON, or lacks the value. */
export function parsedValueAt(body: string, path: string): unknown {
  const text = isReadableJson(body) ? jsonValueAt(body, path) : undefined;
  return text === undefined ? undefined : JSON.parse(text);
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
