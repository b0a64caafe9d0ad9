// The replicated alerts, open and recently resolved. An alert reports that calls to a target
// service keep failing, or another problem. engine/alerts decides what is recorded.

import type { AdminOutcome } from '../commands/index.ts';
import type { AdminContext } from '../execution/index.ts';
import { Catalog } from '../state/index.ts';
import type { TransactionStatus } from '../transaction/index.ts';
import { adminCommand } from './command.ts';
import { addTargetEvent, OTHER_TERM } from './targets.ts';

/** One of the failing calls, as in dtm's alerts. Only the webhook sees it. */
export interface AlertExample {
  readonly gid: string;
  readonly url: string;
  readonly status: TransactionStatus;
  readonly detail: string;
  readonly retryCount: number;
}

export interface Alert {
  readonly id: string;
  /** Grows with every change. */
  readonly revision: number;
  readonly target: string;
  readonly errorKind: string;
  /** Set if it is about entries of the list of problems. `errorKind` is then their kind. */
  readonly area?: string;
  readonly summary: string;
  /** The number of failing transactions, and its peak. */
  readonly count: number;
  readonly countMax: number;
  /** When the oldest of them was created. */
  readonly oldestMs: number;
  /** A sample of them. */
  readonly gids: readonly string[];
  readonly example: AlertExample;
  /** The gid of its first message. Alerts from before 1.0.0-rc.4 lack it. */
  readonly openedGid?: string;
  readonly openedMs: number;
  readonly updatedMs: number;
  readonly endedMs: number | null;
  /** The newest message for the webhook, and the count that it reports. */
  readonly message: {
    readonly event: 'open' | 'update' | 'end';
    readonly sequence: number;
    readonly timeMs: number;
    readonly count: number;
  };
  readonly delivery: 'pending' | 'delivered' | 'failed' | 'noWebHook';
}

/** The capacity exceeds the number of alerts that can be open. */
export const ALERTS = new Catalog<Alert>('alerts', 500);

/** Replicates the leader's changes to alerts. When full, it evicts a resolved alert. */
export const recordAlerts = adminCommand({
  name: 'recordAlerts',
  needs: 'cluster:admin',
  run(
    context: AdminContext,
    { term, alerts }: { readonly term: number; readonly alerts: readonly Alert[] },
  ): AdminOutcome<null> {
    if (term !== context.term) return OTHER_TERM;
    const { state } = context;
    for (const alert of alerts) {
      const { id, target, endedMs, summary } = alert;
      const before = ALERTS.get(state, id);
      if (before !== undefined && before.revision >= alert.revision) continue;
      if (!ALERTS.put(state, id, alert)) {
        const ended = ALERTS.names(state).find((old) => ALERTS.get(state, old)?.endedMs !== null);
        if (ended !== undefined) ALERTS.delete(state, ended);
        ALERTS.put(state, id, alert);
      }
      if (target !== '' && before?.endedMs !== endedMs) {
        addTargetEvent(context, target, endedMs === null ? 'failing' : 'recovered', summary);
      }
    }
    return { kind: 'done', result: null };
  },
});
