// The lifecycle of an alert about a problem other than failing calls, such as a kept concurrency
// key. Pure.

import type { Alert } from '../admin/index.ts';
import { truncateText } from '../transaction/index.ts';
import type { AlertsConfig } from './types.ts';

/** The entries of one kind on the list of problems. */
export interface Condition extends Pick<Alert, 'count' | 'summary' | 'gids'> {
  readonly area: string;
  readonly kind: string;
}

const SAMPLES_MAX = 5;
const SUMMARY_BYTES_MAX = 1_024;

export function isAlertOf({ area, kind }: Condition, alert: Alert): boolean {
  return alert.area === area && alert.errorKind === kind;
}

export function openedConditionAlert(id: string, condition: Condition, nowMs: number): Alert {
  const { area, kind, count } = condition;
  return {
    id,
    revision: 0,
    target: '',
    errorKind: kind,
    area,
    ...statsOf(condition, nowMs),
    countMax: count,
    oldestMs: nowMs,
    openedGid: condition.gids[0] ?? '',
    openedMs: nowMs,
    endedMs: null,
    message: { event: 'open', sequence: 1, timeMs: nowMs, count },
    delivery: 'pending',
  };
}

/** Returns undefined if nothing changes now. `condition` is undefined if it is over. */
export function advancedConditionAlert(
  alert: Alert,
  condition: Condition | undefined,
  nowMs: number,
  { quietMs, updateIntervalMs }: AlertsConfig,
): Alert | undefined {
  const { message, delivery } = alert;
  // As in lifecycle.ts, a message that is sent again must be identical.
  if (delivery === 'pending') return undefined;
  const withMessage = (event: 'update' | 'end', changed: Alert): Alert => ({
    ...changed,
    message: { event, sequence: message.sequence + 1, timeMs: nowMs, count: changed.count },
    delivery: 'pending',
  });
  if (condition === undefined) {
    const summary = `The problem ${alert.errorKind} is over; the highest count was ${alert.countMax}.`;
    if (alert.count > 0) return { ...alert, count: 0, gids: [], summary, updatedMs: nowMs };
    return nowMs - alert.updatedMs < quietMs
      ? undefined
      : withMessage('end', { ...alert, endedMs: nowMs });
  }
  const current = {
    ...alert,
    ...statsOf(condition, nowMs),
    countMax: Math.max(alert.countMax, condition.count),
  };
  const hasChanged = current.count !== alert.count || current.gids.join() !== alert.gids.join();
  const hasNews = hasChanged || alert.updatedMs > message.timeMs || delivery === 'failed';
  if (hasNews && nowMs - message.timeMs >= updateIntervalMs) return withMessage('update', current);
  return hasChanged ? current : undefined;
}

function statsOf(
  { count, summary, gids }: Condition,
  nowMs: number,
): Pick<Alert, 'count' | 'summary' | 'gids' | 'example' | 'updatedMs'> {
  return {
    count,
    summary: truncateText(summary, SUMMARY_BYTES_MAX),
    gids: gids.slice(0, SAMPLES_MAX),
    // dtm's fields of the notification. There is no call to quote.
    example: { gid: gids[0] ?? '', url: '', status: 'failed', detail: '', retryCount: 0 },
    updatedMs: nowMs,
  };
}
