// Validates how a call follows its payment, and the further rules of a compensation
// (docs/reference/extensions.md §15.4).

import {
  type Fallback,
  type Follow,
  isProviderName,
  type OutcomeRule,
  PAYMENT_PLACEHOLDER,
  type ProviderCall,
  type StepValues,
} from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { type JsonObject, objectOf, wrongType } from './json-body.ts';
import { pointerOf } from './outcome-input.ts';
import { durationOf, fieldRuleOf, type Sibling, siblingUrlOf } from './provider-checks.ts';
import { refusalsOf, responseListOf } from './refusal-input.ts';

const FOLLOW_FIELDS = ['id', 'url', 'cancel_url', 'webhooks', 'overdue_ms'];
const FALLBACK_FIELDS = ['when', 'url', 'inputs', 'outcome', 'already_undone', 'follow', 'implied'];
export const PROVIDER_NAME_RULE = 'at most 128 letters, digits and _ . : = + @ -';

/** @throws InvalidRequestError */
export function followOf(holder: JsonObject, call: Sibling, path: string): Follow | undefined {
  const [raw, field] = [holder['follow'] ?? undefined, `${path}.follow`];
  if (raw === undefined) return undefined;
  const follow = objectOf(raw, field, FOLLOW_FIELDS);
  const sibling = { ...call, inputs: [...call.inputs, PAYMENT_PLACEHOLDER] };
  const urlOf = (name: string): string | undefined =>
    (follow[name] ?? undefined) === undefined
      ? undefined
      : siblingUrlOf(follow[name], sibling, `${field}.${name}`);
  const [url, cancelUrl, webhooks] = [
    urlOf('url'),
    urlOf('cancel_url'),
    follow['webhooks'] ?? undefined,
  ];
  if (webhooks !== undefined && !isProviderName(webhooks))
    throw wrongType(`${field}.webhooks`, PROVIDER_NAME_RULE, webhooks);
  if (url === undefined && webhooks === undefined)
    throw new InvalidRequestError(
      `${field} needs url or webhooks, or nothing could tell the result`,
    );
  if (cancelUrl !== undefined && call.name !== 'action')
    throw new InvalidRequestError(`${field}.cancel_url is only for an action`);
  const overdueMs = durationOf(follow['overdue_ms'], `${field}.overdue_ms`);
  return { id: pointerOf(follow['id'], `${field}.id`), url, cancelUrl, webhooks, overdueMs };
}

/** Checks that some response or webhook can be the call's success. @throws InvalidRequestError */
export function checkFollowedOutcome(
  { follow }: Pick<ProviderCall, 'follow'>,
  rule: OutcomeRule['field'],
  field: string,
): void {
  if (follow !== undefined && rule === undefined)
    throw new InvalidRequestError(`${field} needs a field, because its call has follow`);
  if (rule !== undefined && rule.success === undefined && follow?.webhooks === undefined)
    throw new InvalidRequestError(`${field}.field.success must list the values that mean success`);
}

/** Reads `idempotency.compensation`. @throws InvalidRequestError */
export function compensationRulesOf(
  idempotency: JsonObject,
  call: Sibling,
  path: string,
): Pick<ProviderCall, 'follow' | 'implied' | 'fallback'> {
  const field = `${path}.compensation`;
  const rules = objectOf(idempotency['compensation'] ?? {}, field, [
    'follow',
    'implied',
    'fallback',
  ]);
  const fallback = rules['fallback'] ?? undefined;
  return {
    follow: followOf(rules, call, field),
    implied: impliedOf(rules, field),
    fallback: fallback === undefined ? undefined : fallbackOf(fallback, call, `${field}.fallback`),
  };
}

function impliedOf(holder: JsonObject, path: string): ProviderCall['implied'] {
  const field = `${path}.implied`;
  const causes = Object.entries(objectOf(holder['implied'] ?? {}, field)).map(
    ([pointer, fields]): [string, StepValues] => [
      pointerOf(pointer, `a key of ${field}`),
      mapValues(objectOf(fields, `a value of ${field}`), (value) => JSON.stringify(value)),
    ],
  );
  return causes.length === 0 ? undefined : Object.fromEntries(causes);
}

function fallbackOf(raw: unknown, call: Sibling, field: string): Fallback {
  const fallback = objectOf(raw, field, FALLBACK_FIELDS);
  const listed = refusalsOf(fallback['when'], `${field}.when`);
  const when = listed.filter((one) => typeof one !== 'number' && 'path' in one);
  if (when.length === 0 || when.length < listed.length)
    throw new InvalidRequestError(`${field}.when must list responses, each with a path`);
  const inputs = mapValues(objectOf(fallback['inputs'] ?? {}, `${field}.inputs`), (pointer) =>
    pointerOf(pointer, `a value of ${field}.inputs`),
  );
  const sibling = { ...call, inputs: Object.keys(inputs) };
  const rules = {
    when,
    url: siblingUrlOf(fallback['url'], sibling, `${field}.url`),
    inputs,
    field: fieldRuleOf(fallback, field, true),
    follow: followOf(fallback, sibling, field),
    implied: impliedOf(fallback, field),
    alreadyUndone: responseListOf(fallback, 'already_undone', field),
  };
  if (rules.field === undefined) throw new InvalidRequestError(`${field}.outcome needs a field`);
  checkFollowedOutcome(rules, rules.field, `${field}.outcome`);
  return rules;
}

function mapValues(object: JsonObject, textOf: (value: unknown) => string): StepValues {
  return Object.fromEntries(Object.entries(object).map(([name, value]) => [name, textOf(value)]));
}
