// The CLI's options for filtering transactions, in lists and in bulk repairs by an operator.

import type { InputOf } from '../../contract/index.ts';
import { usageFailure } from '../failure.ts';
import {
  choice,
  duration,
  flag,
  integer,
  list,
  optional,
  text,
  timestamp,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';

export const STATUSES = ['prepared', 'submitted', 'aborting', 'succeed', 'failed'] as const;
export const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'] as const;

export const GID = text('gid', 'Transaction id.');

export const FILTER_OPTIONS = {
  stuck: flag('Only stuck transactions.'),
  notStuck: flag('Exclude stuck transactions.'),
  target: optional(
    text('name', 'Only transactions that wait for this target, or that called it and finished.'),
  ),
  path: optional(text('prefix', 'With --target: only calls under this path prefix.')),
  error: optional(text('kind', 'Filter by error kind, as shown by "assent stuck".')),
  status: optional(
    list(
      choice(
        'status',
        'Filter by status. A workflow that is running, sleeping or waiting is also prepared.',
        [...STATUSES, 'running', 'sleeping', 'waiting', 'cancelled', 'continued'],
      ),
    ),
  ),
  outcome: optional(
    choice('outcome', 'Only failed transactions. With unknown, steps of them were not undone.', [
      'none',
      'unknown',
    ]),
  ),
  failure: optional(
    choice('kind', 'Only transactions that are rolling back or have failed for this cause.', [
      'failed',
      'refused',
      'exhausted',
      'cancelled',
      'timeout',
      'stopped',
    ]),
  ),
  failureText: optional(text('text', 'Only those whose reason of failure contains this text.')),
  type: optional(choice('type', 'Filter by pattern.', TYPES)),
  gidPrefix: optional(text('prefix', 'Filter by gid prefix.')),
  name: optional(text('name', 'Filter by the name of the transaction or workflow.')),
  label: optional(list(text('key=value', 'Only transactions with all these labels.'))),
  attempts: optional(
    integer('Only transactions with a step that has at least this many attempts.'),
  ),
  olderThan: optional(duration('Minimum age.')),
  newerThan: optional(duration('Maximum age.')),
  createdFrom: optional(timestamp('Earliest creation time, such as 2026-12-17T09:30:00Z.')),
  createdTo: optional(timestamp('Latest creation time.')),
};

type FilterOptions = Values<typeof FILTER_OPTIONS>;

export function hasFilter(options: FilterOptions): boolean {
  return (Object.keys(FILTER_OPTIONS) as (keyof FilterOptions)[]).some(
    (key) => (options[key] ?? false) !== false,
  );
}

function tighterBound(pick: typeof Math.min, one?: number, other?: number): number | undefined {
  return one === undefined || other === undefined ? (one ?? other) : pick(one, other);
}

export async function filterOf(
  options: FilterOptions,
  { cluster }: Session,
): Promise<Omit<InputOf<'GET /v1/transactions'>, 'cursor' | 'limit'>> {
  const { status, type, gidPrefix, target, error, stuck, attempts, olderThan, newerThan } = options;
  if (stuck && options.notStuck) throw usageFailure('give --stuck or --not-stuck, but not both');
  // Ages count from the cluster's clock, so that local clock skew cannot select the wrong
  // transactions.
  const { nowMs } =
    (olderThan ?? newerThan) === undefined
      ? { nowMs: 0 }
      : await cluster.call('GET /v1/transactions', { limit: 1 });
  const ago = (ms: number | undefined) =>
    ms === undefined ? undefined : Math.max(0, Math.floor(nowMs - ms));
  return {
    statuses: status ?? (options.outcome && ['failed']),
    outcome: options.outcome,
    failureKind: options.failure,
    failureText: options.failureText,
    type,
    gidPrefix,
    name: options.name,
    labels: options.label,
    target,
    path: options.path,
    errorKind: error,
    stuck: options.notStuck ? false : stuck || undefined,
    attemptsMin: attempts,
    createdFromMs: tighterBound(Math.max, ago(newerThan), options.createdFrom),
    createdToMs: tighterBound(Math.min, ago(olderThan), options.createdTo),
  };
}

/** The target of a start on commit, which is no service. */
export const START_TARGET = 'assent://start';
