// What a provider's response to a lookup or a compensation proves (docs/protocol.md §15.2). Such
// calls are made during outages, when a gateway may respond in the provider's place. So a response
// that could be a gateway's leaves the outcome unknown, unless the step's rule vouches for it.

import { jsonValueAt } from './json-pointer.ts';
import { isReadableJson, isRefusedByBody, parsedValueAt, verdictByField } from './outcome-rule.ts';
import type { Attempt, LookupRule, ProviderRefusal } from './types.ts';

const NOT_FOUND = [404];
/** Where APIs put an error's code. Gateways send a sentence, or repeat the status. */
const CODE_POINTERS = [
  '/error/code',
  '/errors/0/code',
  '/code',
  '/errorCode',
  '/error_code',
  '/name',
  '/error',
];
const CODE = /^[a-z][\w.-]*$/i;
const GATEWAY_CODE =
  /^(?:not.?found|bad.?request|forbidden|gone)?.?(?:error|exception)?$|rout(?:e|ing)|path|url|endpoint|deployment|upstream|gateway|host|service/i;
/** The members in which searches have their matches, or the number of them. */
const MATCHES = /^(?:data|results?|found|exists|count|total.?(?:count|items|results|size))$/i;
const ID = /^id$/i;
const ENVELOPE_DEPTH_MAX = 3;

/** A plain error status matches only with an error code of the provider's own. */
export function isListedResponse(
  listed: readonly ProviderRefusal[],
  status: number,
  body: string,
): boolean {
  return listed.some((one) => {
    if (typeof one === 'number') return one === status && (status < 300 || hasErrorCode(body));
    return one.status === status && (!('path' in one) || isRefusedByBody(one, body));
  });
}

function hasErrorCode(body: string): boolean {
  if (!isReadableJson(body)) return false;
  const codes = CODE_POINTERS.map((pointer) => parsedValueAt(body, pointer));
  const code = codes.find((one) => typeof one === 'string');
  return code !== undefined && CODE.test(code) && !GATEWAY_CODE.test(code);
}

/** `failure`: the provider does not have the action, or has declined it. */
export function lookupVerdict(rule: LookupRule, status: number, body: string): Attempt['outcome'] {
  const { found, result, field } = rule;
  const isSearch = result?.endsWith('/0') === true;
  // A search reports a miss as an empty list, so its 404 is about the search itself.
  if (isListedResponse(rule.notFound ?? (isSearch ? [] : NOT_FOUND), status, body))
    return 'failure';
  if (status < 200 || status >= 300) return 'unknown';
  const matches = isSearch ? parsedValueAt(body, result.slice(0, -2)) : undefined;
  // Of several matches, the first may be a declined payment and the second a successful one.
  if (Array.isArray(matches) && matches.length !== 1)
    return matches.length === 0 && rule.notFound === undefined ? 'failure' : 'unknown';
  if (found !== undefined && !isListedResponse(found, status, body)) return 'unknown';
  if (field !== undefined) return verdictByField(field, lookupResult(rule, body)) ?? 'unknown';
  return hasResult(rule, body) ? 'success' : 'unknown';
}

/** The part of a lookup's response that stands for the action's. */
export function lookupResult({ result }: LookupRule, body: string): string {
  if (result === undefined) return body;
  return (isReadableJson(body) ? jsonValueAt(body, result) : undefined) ?? '';
}

function hasResult({ found, result }: LookupRule, body: string): boolean {
  const value = parsedValueAt(body, result ?? '');
  if (result !== undefined) return !isEmpty(value);
  return found !== undefined || (typeof value === 'object' && !mayBeEmptySearch(value, 0));
}

function isEmpty(value: unknown): boolean {
  return typeof value === 'object' ? Object.keys(value ?? {}).length === 0 : !value;
}

/** A resource may have empty lists too, but unlike the envelope of a search, it has an id. */
function mayBeEmptySearch(value: unknown, depth: number): boolean {
  if (isEmpty(value)) return true;
  if (typeof value !== 'object' || value === null) return false;
  if (Array.isArray(value) || depth > ENVELOPE_DEPTH_MAX) return false;
  const members = Object.entries(value);
  if (members.some(([name, one]) => MATCHES.test(name) && isEmpty(one))) return true;
  if (members.some(([name]) => ID.test(name))) return false;
  return members.some(([name, one]) =>
    typeof one === 'object' ? mayBeEmptySearch(one, depth + 1) : name === 'total' && one === 0,
  );
}
