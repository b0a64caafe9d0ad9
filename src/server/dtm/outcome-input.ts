// Validates an outcome rule: which responses of a service mean success, failure or "ongoing"
// (docs/reference/extensions.md §13.3). Unknown keys are rejected, because a misspelt one would turn a business
// failure into a retry, or into a success.

import type { FieldValue, OutcomeRule } from '../../engine/transaction/index.ts';
import { isJsonPointer } from '../../engine/transaction/index.ts';
import { InvalidRequestError } from '../listener/errors.ts';
import { type JsonObject, objectOf, wrongType } from './json-body.ts';
import { shownValue } from './validation.ts';

const VERDICTS = ['success', 'failure', 'ongoing'] as const;
const LISTED_MAX = 32;
const TEXT_LENGTH_MAX = 256;

type Verdict = (typeof VERDICTS)[number];
type Lists<T> = Partial<Record<Verdict, readonly T[]>>;

interface ItemRule<T> {
  readonly wanted: (verdict: Verdict) => string;
  readonly fits: (value: unknown, verdict: Verdict) => value is T;
}

const STATUS_CLASSES: Partial<Record<Verdict, string>> = { success: '2xx', failure: '4xx' };

const STATUS: ItemRule<number | string> = {
  wanted: (verdict) =>
    `statuses from 200 to 599 other than 3xx${verdict in STATUS_CLASSES ? `, or "${STATUS_CLASSES[verdict]}"` : ''}`,
  fits: (value, verdict): value is number | string =>
    typeof value === 'number'
      ? /^[245]\d\d$/.test(String(value))
      : value === STATUS_CLASSES[verdict],
};

const VALUE: ItemRule<FieldValue> = {
  wanted: () => `strings of up to ${TEXT_LENGTH_MAX} characters, integers, booleans or null`,
  fits: (value): value is FieldValue =>
    value === null ||
    typeof value === 'boolean' ||
    Number.isSafeInteger(value) ||
    (typeof value === 'string' && value.length <= TEXT_LENGTH_MAX),
};

/**
 * `ignore_words` turns off dtm's search of the response body for FAILURE and ONGOING. `isFollowed`:
 * the call has `follow`, so perhaps only a webhook reports its success.
 * @throws InvalidRequestError
 */
export function outcomeRuleOf(raw: JsonObject, name: string, isFollowed = false): OutcomeRule {
  const rule = objectOf(raw, name, [...VERDICTS, 'ignore_words', 'field']);
  const ignoresWords = rule['ignore_words'] ?? false;
  if (typeof ignoresWords !== 'boolean')
    throw wrongType(`${name}.ignore_words`, 'true or false', ignoresWords);
  const field = rule['field'] ?? undefined;
  return {
    ...listsOf(rule, name, STATUS),
    ...(ignoresWords || field !== undefined ? { ignoresWords: true } : {}),
    ...(field === undefined ? {} : { field: fieldOf(field, `${name}.field`, isFollowed) }),
  };
}

function fieldOf(
  raw: unknown,
  name: string,
  isFollowed: boolean,
): NonNullable<OutcomeRule['field']> {
  const field = objectOf(raw, name, ['path', ...VERDICTS]);
  const path = pointerOf(field['path'], `${name}.path`);
  const lists = listsOf(field, name, VALUE);
  if (lists.success !== undefined || (isFollowed && lists.ongoing !== undefined))
    return { path, ...lists };
  throw new InvalidRequestError(`${name}.success must list the values that mean success`);
}

/** @throws InvalidRequestError */
export function pointerOf(path: unknown, name: string): string {
  if (typeof path === 'string' && path.length <= TEXT_LENGTH_MAX && isJsonPointer(path))
    return path;
  throw wrongType(name, 'a JSON Pointer such as "/status"', path ?? null);
}

/** @throws InvalidRequestError */
export function fieldValuesOf(raw: unknown, name: string): readonly FieldValue[] {
  const list: readonly unknown[] = Array.isArray(raw) ? raw : [];
  const fits = (item: unknown): item is FieldValue => VALUE.fits(item, 'failure');
  if (list.length > 0 && list.length <= LISTED_MAX && list.every(fits)) return list;
  throw wrongType(name, `an array of 1 to ${LISTED_MAX} ${VALUE.wanted('failure')}`, raw);
}

function listsOf<T>(raw: JsonObject, name: string, { wanted, fits }: ItemRule<T>): Lists<T> {
  const lists: Lists<T> = {};
  const seen = new Set<T>();
  for (const verdict of VERDICTS) {
    const value = raw[verdict] ?? [];
    const list: readonly unknown[] | undefined = Array.isArray(value) ? value : undefined;
    if (!list?.every((item) => fits(item, verdict)) || list.length > LISTED_MAX) {
      const allowed = `an array of at most ${LISTED_MAX} ${wanted(verdict)}`;
      throw wrongType(`${name}.${verdict}`, allowed, value);
    }
    const twice = list.find((item) => seen.has(item));
    if (twice !== undefined)
      throw new InvalidRequestError(`${name} gives ${shownValue(twice)} two meanings`);
    for (const item of list) seen.add(item);
    if (list.length > 0) lists[verdict] = list;
  }
  return lists;
}
