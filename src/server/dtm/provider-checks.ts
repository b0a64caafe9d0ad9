// The checks that all options of a call to a provider share (provider-input.ts, follow-input.ts).

import { isConclusive } from '../../contract/outcome-rules.ts';
import { firstOnlyRefusalsOf } from '../../engine/patterns/index.ts';
import {
  isHttpUrl,
  type OutcomeRule,
  PLACEHOLDERS,
  placeholdersIn,
} from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { checkBranchUrl } from './validation.ts';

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

/**
 * The statuses that refuse a pivot with a barrier count on every attempt, so a gateway must not be
 * likely to send them for the repeat of a success.
 * @throws InvalidRequestError
 */
export function checkUnkeyedPivotRefusals(
  statuses: readonly (number | string)[],
  field: string,
): void {
  const isProof = (status: number): boolean =>
    status === 409 ||
    (isConclusive(status) && firstOnlyRefusalsOf({ refusedBy: [status] }).length === 0);
  const weak = statuses.find((status) => typeof status === 'string' || !isProof(status));
  if (weak !== undefined)
    throw new InvalidRequestError(
      `${field}: a pivot without an idempotency key cannot be refused by ${weak}, which says nothing about an earlier attempt. Let its service answer 409 or 402`,
    );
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
export function siblingUrlOf(url: string, sibling: Sibling, field: string): string {
  checkBranchUrl(url, 'http', field);
  checkProviderUrl(url, sibling.inputs, field);
  if (new URL(url).origin === new URL(sibling.url).origin) return url;
  throw new InvalidRequestError(
    `${field} must have the scheme, host and port of its ${sibling.name}`,
  );
}
