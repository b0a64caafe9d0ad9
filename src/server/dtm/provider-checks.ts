// The checks that all options of a call to a provider share (provider-input.ts, follow-input.ts).

import {
  isHttpUrl,
  type OutcomeRule,
  PLACEHOLDERS,
  placeholdersIn,
} from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { type JsonObject, objectOf, wrongType } from './json-body.ts';
import { outcomeRuleOf } from './outcome-input.ts';
import { checkBranchUrl } from './validation.ts';

const DURATION_MS_MIN = 1_000;
const DURATION_MS_MAX = 3_650 * 86_400_000;

/**
 * Rejects an outcome rule that lists statuses: it may only name a field of the response body.
 * @throws InvalidRequestError
 */
export function checkRuleHasNoStatuses(rule: OutcomeRule | undefined, field: string): void {
  if ((rule?.success ?? rule?.failure ?? rule?.ongoing) === undefined) return;
  throw new InvalidRequestError(
    `${field} can only have a field: its step has an idempotency key, so refused_by lists its statuses`,
  );
}

export function fieldRuleOf(
  holder: JsonObject,
  path: string,
  isFollowed = false,
): OutcomeRule['field'] {
  const [raw, field] = [holder['outcome'] ?? {}, `${path}.outcome`];
  const rule = outcomeRuleOf(objectOf(raw, field), field, isFollowed);
  checkRuleHasNoStatuses(rule, field);
  return rule.field;
}

export function durationOf(value: unknown, field: string): number | undefined {
  if (value === undefined || value === null) return undefined;
  const isInteger = typeof value === 'number' && Number.isInteger(value);
  if (isInteger && value >= DURATION_MS_MIN && value <= DURATION_MS_MAX) return value;
  throw wrongType(field, `an integer from ${DURATION_MS_MIN} to ${DURATION_MS_MAX}`, value);
}

/** `inputs`: the names that its placeholders can have. @throws InvalidRequestError */
export function checkProviderUrl(url: string, inputs: readonly string[], field: string): void {
  const [origin = ''] = /^https?:\/\/[^/?#]*/.exec(url) ?? [];
  if (!isHttpUrl(url) || /[{}]/.test(origin) || !URL.canParse(url.replace(PLACEHOLDERS, 'x'))) {
    throw new InvalidRequestError(
      `${field} must be an HTTP URL without a placeholder in its host, because its step has an idempotency key`,
    );
  }
  const unknown = placeholdersIn(url).find((name) => !inputs.includes(name));
  if (unknown === undefined) return;
  const known = inputs.length === 0 ? 'it has no inputs' : `it can have ${inputs.join(', ')}`;
  throw new InvalidRequestError(`${field} has the placeholder {${unknown.slice(0, 60)}}; ${known}`);
}

/** The call that a further request belongs to. */
export interface Sibling {
  readonly url: string;
  readonly name: 'action' | 'compensation';
  /** The names that the request's placeholders can have. */
  readonly inputs: readonly string[];
}

/**
 * A further request shares its call's rate and concurrency limits, pauses and egress check, so it
 * must have the same origin. @throws InvalidRequestError
 */
export function siblingUrlOf(url: unknown, sibling: Sibling, field: string): string {
  if (typeof url !== 'string') throw wrongType(field, 'a URL', url);
  checkBranchUrl(url, 'http', field);
  checkProviderUrl(url, sibling.inputs, field);
  if (new URL(url).origin === new URL(sibling.url).origin) return url;
  throw new InvalidRequestError(
    `${field} must have the scheme, host and port of its ${sibling.name}`,
  );
}
