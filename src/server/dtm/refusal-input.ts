// Validates `refused_by` of a step with an idempotency key (docs/reference/extensions.md §15): the responses
// that mean that the provider, such as a payment API, has refused the step for good. A refusal ends
// the step without a compensation, so it must prove that no earlier attempt has succeeded either.

import { firstOnlyRefusalsOf } from '../../engine/patterns/index.ts';
import type { ProviderRefusal, UnlistedErrors } from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { type JsonObject, objectOf, wrongType } from './json-body.ts';
import { fieldValuesOf, pointerOf } from './outcome-input.ts';

const REFUSALS_MAX = 32;
/** A provider can send these statuses before it has checked the idempotency key. */
const INCONCLUSIVE_STATUSES: readonly unknown[] = [401, 407, 408, 409, 425, 429];
const ERRORS = `400 to 499, except ${INCONCLUSIVE_STATUSES.join(', ')}`;
const RULE = `a list of at most ${REFUSALS_MAX} statuses from ${ERRORS}, which say nothing about an earlier attempt, or a 5xx with values`;

/** A gateway can send any 5xx, so only the provider's own code makes one a refusal. @throws InvalidRequestError */
export function refusalsOf(raw: unknown, field: string): readonly ProviderRefusal[] {
  return responsesOf(
    raw,
    field,
    RULE,
    (status, hasValues) => isConclusive(status) || (hasValues && /^5\d\d$/.test(String(status))),
  );
}

/** @throws InvalidRequestError */
export function unlistedErrorsOf(raw: unknown, field: string): UnlistedErrors | undefined {
  if (raw === undefined || raw === null) return undefined;
  const { path, except } = objectOf(raw, field, ['path', 'except']);
  return {
    path: pointerOf(path, `${field}.path`),
    except: fieldValuesOf(except, `${field}.except`),
  };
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

/** The other lists of this form, each with its rule and a test for a status. */
const LISTS = {
  found: ['200 to 299', isOk],
  not_found: [`200 to 299 or ${ERRORS}`, (status) => isOk(status) || isConclusive(status)],
  // A 409 may also mean that the key is in use, so only its body can tell.
  already_undone: [
    `${ERRORS} (but 409 with values)`,
    (status, hasValues) => isConclusive(status) || (status === 409 && hasValues),
  ],
} satisfies Record<string, readonly [string, StatusTest]>;

/** `path` is that of `holder`. @throws InvalidRequestError */
export function responseListOf(
  holder: JsonObject,
  name: keyof typeof LISTS,
  path: string,
): readonly ProviderRefusal[] | undefined {
  const raw = holder[name] ?? undefined;
  const [range, isAllowed] = LISTS[name];
  const rule = `a list of at most ${REFUSALS_MAX} statuses from ${range}`;
  return raw === undefined ? undefined : responsesOf(raw, `${path}.${name}`, rule, isAllowed);
}

type StatusTest = (status: number, hasValues: boolean) => boolean;

function responsesOf(
  raw: unknown,
  field: string,
  rule: string,
  isAllowed: StatusTest,
): readonly ProviderRefusal[] {
  if (!Array.isArray(raw) || raw.length > REFUSALS_MAX) throw wrongType(field, rule, raw);
  return raw.map((entry: unknown, at) => {
    const isObject = typeof entry === 'object' && entry !== null;
    const status: unknown = isObject ? Reflect.get(entry, 'status') : entry;
    if (typeof status !== 'number' || !isAllowed(status, isObject && 'values' in entry))
      throw wrongType(field, rule, raw);
    return isObject ? conditionOf(entry, status, `${field}[${at}]`) : status;
  });
}

function isOk(status: number): boolean {
  return /^2\d\d$/.test(String(status));
}

function isConclusive(status: number): boolean {
  return /^4\d\d$/.test(String(status)) && !INCONCLUSIVE_STATUSES.includes(status);
}

function conditionOf(entry: object, status: number, field: string): ProviderRefusal {
  const raw = objectOf(entry, field, ['status', 'path', 'values', 'except']);
  const [list, another] = (['values', 'except'] as const).filter((name) => name in raw);
  if (list === undefined && !('path' in raw)) return { status };
  if (list === undefined || another !== undefined)
    throw new InvalidRequestError(`${field} must have either values or except`);
  const path = pointerOf(raw['path'], `${field}.path`);
  return { status, path, [list]: fieldValuesOf(raw[list], `${field}.${list}`) };
}
