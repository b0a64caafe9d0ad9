// The list's filter as encoded in the URL. Pure.
//
// Invalid parts are reported, never ignored: a filter with a part missing matches more
// transactions.

import type { ResponseOf } from '../../../../src/contract/index.ts';

export type Filter = ResponseOf<'GET /v1/jobs/{id}'>['filter'];

export const UNFINISHED = ['prepared', 'submitted', 'aborting'] as const;
/** What a typed workflow is shown as while it is prepared. */
const ACTIVITIES = ['running', 'sleeping', 'waiting'] as const;
export const STATUSES = [
  ...UNFINISHED,
  ...ACTIVITIES,
  'succeed',
  'failed',
  'cancelled',
  'continued',
] as const;
export const FAILURE_KINDS = [
  'failed',
  'refused',
  'exhausted',
  'cancelled',
  'timeout',
  'stopped',
] as const;
export const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'] as const;

const text = (word: string) => (word === '' ? undefined : word);
const whole = (word: string) => (/^\d{1,14}$/.test(word) ? Number(word) : undefined);

const READERS: { readonly [K in keyof Required<Filter>]: (word: string) => Filter[K] } = {
  gidPrefix: text,
  name: text,
  labels: (word) => text(word)?.split(','),
  statuses(word) {
    const named = new Set(word.split(','));
    const known = STATUSES.filter((status) => named.has(status));
    return known.length === named.size ? known : undefined;
  },
  type: (word) => TYPES.find((type) => type === word),
  stuck: (word) => [true, false].find((flag) => String(flag) === word),
  outcome: (word) => (['none', 'unknown'] as const).find((outcome) => outcome === word),
  failureKind: (word) => FAILURE_KINDS.find((kind) => kind === word),
  failureText: text,
  target: text,
  path: text,
  errorKind: text,
  attemptsMin: whole,
  createdFromMs: whole,
  createdToMs: whole,
};

const FIELDS = Object.keys(READERS) as (keyof Filter)[];

export function readFilter(params: URLSearchParams): { filter: Filter; unreadable: string[] } {
  const filter: Record<string, unknown> = {};
  const unreadable: string[] = [];
  for (const [name, word] of params) {
    const field = FIELDS.find((one) => one === name);
    const value = field === undefined || field in filter ? undefined : READERS[field](word);
    if (value === undefined) unreadable.push(`${name}=${word}`);
    else filter[name] = value;
  }
  return { filter, unreadable };
}

export function fieldsOf(filter: Filter): (keyof Filter)[] {
  return FIELDS.filter((field) => filter[field] !== undefined);
}

export function isUnfinished(status: string): boolean {
  return [...UNFINISHED, ...ACTIVITIES].some((one) => one === status);
}

/** A job takes only unfinished transactions. Returns undefined if the filter matches none. */
export function jobFilterOf(filter: Filter): Filter | undefined {
  const statuses = filter.statuses?.filter(isUnfinished);
  return statuses?.length === 0 || filter.outcome !== undefined
    ? undefined
    : { ...filter, statuses };
}

/** A restart takes only failed workflows. Returns undefined unless the filter asks for failures. */
export function restartFilterOf(filter: Filter): Filter | undefined {
  const { statuses, outcome, failureKind, failureText, type = 'workflow' } = filter;
  const asksForFailures =
    statuses?.includes('failed') ?? (outcome ?? failureKind ?? failureText) !== undefined;
  return asksForFailures && type === 'workflow' ? { ...filter, statuses: ['failed'] } : undefined;
}

/** Whether the nodes list these by gid, and not the newest first (docs/reference/api.md). */
export function isByGid({ gidPrefix, stuck, errorKind, statuses = STATUSES }: Filter): boolean {
  const mayBeFinished = stuck !== true && errorKind === undefined && !statuses.every(isUnfinished);
  return gidPrefix !== undefined && mayBeFinished;
}

export function inputOf(filter: Filter) {
  return { ...filter, statuses: filter.statuses?.slice(), labels: filter.labels?.slice() };
}

export function createdUntil(filter: Filter, ms: number): Filter {
  return { ...filter, createdToMs: Math.floor(Math.min(filter.createdToMs ?? ms, ms)) };
}

/** The same filter as CLI flags. */
export function optionsOf(filter: Filter) {
  const moment = (ms: number | undefined) =>
    ms === undefined ? undefined : new Date(ms).toISOString();
  return {
    all: fieldsOf(filter).length === 0,
    stuck: filter.stuck === true,
    'not-stuck': filter.stuck === false,
    target: filter.target,
    path: filter.path,
    error: filter.errorKind,
    status: filter.statuses?.join(','),
    type: filter.type,
    'gid-prefix': filter.gidPrefix,
    name: filter.name,
    label: filter.labels?.join(','),
    outcome: filter.outcome,
    failure: filter.failureKind,
    'failure-text': filter.failureText,
    attempts: filter.attemptsMin,
    'created-from': moment(filter.createdFromMs),
    'created-to': moment(filter.createdToMs),
  };
}

/** Whether the filter excludes any unfinished transaction. */
export function isNarrowing({ statuses = STATUSES, ...others }: Filter): boolean {
  return fieldsOf(others).length > 0 || !UNFINISHED.every((status) => statuses.includes(status));
}

/** The labels that the filter asks for come first. */
export function labelsInOrder(
  labels: Readonly<Record<string, string>>,
  filter: Filter,
): [key: string, value: string][] {
  const sought = new Set(filter.labels?.map((label) => label.split('=', 1)[0]));
  return Object.entries(labels).toSorted(
    ([one], [other]) => Number(sought.has(other)) - Number(sought.has(one)),
  );
}

/** Reads labels as people type them, with spaces around the commas and the equals signs. */
export function labelsIn(text: string): string[] {
  return text
    .split(',')
    .map((label) => label.trim().replace(/\s*=\s*/, '='))
    .filter(Boolean);
}

/** As in src/contract/filter.ts, from which the console imports only types. */
export function isLabel(label: string): boolean {
  return /^[A-Za-z0-9][\w./-]{0,62}(=[^,]{0,128})?$/.test(label);
}
