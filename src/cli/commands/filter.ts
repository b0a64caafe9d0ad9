// The options by which transactions are chosen, for lists and for changes of many.

import type { InputOf } from '../../contract/index.ts';
import { usageFailure } from '../failure.ts';
import {
  choice,
  duration,
  flag,
  integer,
  list,
  moment,
  optional,
  text,
  type Values,
} from '../parameters.ts';
import type { Session } from '../session.ts';

export const STATUSES = ['prepared', 'submitted', 'aborting', 'succeed', 'failed'] as const;
export const TYPES = ['saga', 'tcc', 'xa', 'msg', 'workflow'] as const;

export const GID = text('gid', 'The id of the transaction.');

export const FILTER_OPTIONS = {
  stuck: flag('Only those that are stuck.'),
  notStuck: flag('Only those that are not stuck.'),
  target: optional(
    text('name', 'Only those that wait for this target, or have finished with a call of it.'),
  ),
  error: optional(
    text('kind', 'Only those that are stuck on this error, as "assent stuck" names it.'),
  ),
  status: optional(list(choice('status', 'Only those with one of these.', STATUSES))),
  type: optional(choice('type', 'Only those of this pattern.', TYPES)),
  gidPrefix: optional(text('prefix', 'Only those whose gid begins so.')),
  attempts: optional(integer('Only those with a step that was called at least so often.')),
  olderThan: optional(duration('Only those that were created at least so long ago.')),
  newerThan: optional(duration('Only those that were created at most so long ago.')),
  createdFrom: optional(
    moment('Only those that were created then or later, such as 2026-12-17T09:30:00Z.'),
  ),
  createdTo: optional(moment('Only those that were created then or earlier.')),
};

type Given = Values<typeof FILTER_OPTIONS>;

export function hasFilter(given: Given): boolean {
  return (Object.keys(FILTER_OPTIONS) as (keyof Given)[]).some(
    (key) => (given[key] ?? false) !== false,
  );
}

function narrower(pick: typeof Math.min, one?: number, other?: number): number | undefined {
  return one === undefined || other === undefined ? (one ?? other) : pick(one, other);
}

export async function filterOf(
  given: Given,
  { cluster }: Session,
): Promise<Omit<InputOf<'GET /v1/transactions'>, 'cursor' | 'limit'>> {
  const { status, type, gidPrefix, target, error, stuck, attempts, olderThan, newerThan } = given;
  if (stuck && given.notStuck) throw usageFailure('give --stuck or --not-stuck, but not both');
  // Ages count by the clock of the cluster, so that a wrong clock here cannot choose other transactions.
  const { nowMs } =
    (olderThan ?? newerThan) === undefined
      ? { nowMs: 0 }
      : await cluster.call('GET /v1/transactions', { limit: 1 });
  const ago = (ms: number | undefined) =>
    ms === undefined ? undefined : Math.max(0, Math.floor(nowMs - ms));
  return {
    statuses: status,
    type,
    gidPrefix,
    target,
    errorKind: error,
    stuck: given.notStuck ? false : stuck || undefined,
    attemptsMin: attempts,
    createdFromMs: narrower(Math.max, ago(newerThan), given.createdFrom),
    createdToMs: narrower(Math.min, ago(olderThan), given.createdTo),
  };
}
