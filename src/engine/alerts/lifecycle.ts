// The lifecycle of an alert about transactions that are stuck on one target service with one kind
// of error (a `Group`): its notifications when it opens, updates and resolves. Pure.

import type { Alert } from '../admin/index.ts';
import { spanText } from '../queries/index.ts';
import { type Group, OVERFLOW_KIND } from './tally.ts';
import type { AlertsConfig } from './types.ts';

const SAMPLES_MAX = 5;
/** Changed statistics are recorded at this interval, even when no message is due. */
const REFRESH_MS = 10_000;

/**
 * `count` can exceed the group's size, because transactions that are queued for a target that is
 * down have made no failed attempt.
 */
export function openedAlert(id: string, group: Group, count: number, nowMs: number): Alert {
  const { target, errorKind } = group;
  return {
    id,
    revision: 0,
    target,
    errorKind,
    ...statsOf(group, count, nowMs),
    countMax: count,
    openedGid: group.example.gid,
    openedMs: nowMs,
    endedMs: null,
    message: { event: 'open', sequence: 1, timeMs: nowMs, count },
    delivery: 'pending',
  };
}

/** Returns the next state of an open alert, or undefined if nothing changes now. */
export function advancedAlert(
  alert: Alert,
  group: Group,
  count: number,
  nowMs: number,
  { quietMs, updateIntervalMs }: AlertsConfig,
): Alert | undefined {
  const { message, delivery } = alert;
  // Changes nothing while the last message is being sent. That keeps an alert's messages in order,
  // and a resent message identical.
  if (delivery === 'pending') return undefined;
  const withMessage = (event: 'update' | 'end', changed: Alert): Alert => ({
    ...changed,
    message: { event, sequence: message.sequence + 1, timeMs: nowMs, count: changed.count },
    delivery: 'pending',
  });
  const cleared = { ...alert, count: 0, gids: [], updatedMs: nowMs, summary: endSummary(alert) };
  if (nowMs - group.lastFiringMs >= quietMs)
    return withMessage('end', { ...cleared, endedMs: nowMs });
  const isStale = count !== alert.count && nowMs - alert.updatedMs >= REFRESH_MS;
  if (count === 0) return isStale ? cleared : undefined;
  const hasChanged = count !== message.count || delivery === 'failed';
  const isDue = hasChanged && nowMs - message.timeMs >= updateIntervalMs;
  if (!isDue && !isStale) return undefined;
  const countMax = Math.max(alert.countMax, count);
  const current = { ...alert, ...statsOf(group, count, nowMs), countMax };
  return isDue ? withMessage('update', current) : current;
}

function statsOf(group: Group, count: number, nowMs: number) {
  let oldestMs = nowMs;
  const gids: string[] = [];
  for (const [gid, createTimeMs] of group.members) {
    oldestMs = Math.min(oldestMs, createTimeMs);
    if (gids.length < SAMPLES_MAX) gids.push(gid);
  }
  const [who, oldest] =
    count === 1 ? ['1 transaction is', 'it'] : [`${count} transactions are`, 'the oldest'];
  const summary = `${who} ${problemTextOf(group)}; ${oldest} began ${spanText(nowMs - oldestMs)} ago.`;
  return { count, oldestMs, gids, summary, example: group.example, updatedMs: nowMs };
}

function endSummary(alert: Alert): string {
  return `No transaction is ${problemTextOf(alert)} any more; the highest count was ${alert.countMax}.`;
}

/** A "parked" transaction is suspended: by its retry limit, an internal error or a restore. */
function problemTextOf({ target, errorKind }: Pick<Alert, 'target' | 'errorKind'>): string {
  if (errorKind === OVERFLOW_KIND) return 'stuck on targets that are too many for an alert each';
  if (errorKind !== 'parked') return `stuck on ${target} with ${errorKind}`;
  return target === '' ? 'parked' : `parked at ${target}`;
}
