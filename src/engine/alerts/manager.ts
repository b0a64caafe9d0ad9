// The leader's alert manager: opens, updates, resolves and replicates alerts, and sends
// notifications.
//
// Guarantees
//   AM1. No transaction waits for an alert.
//   AM2. A notification is committed to the log before it is sent, and the outcome of its delivery
//        is committed afterwards. So the next leader opens no alert a second time, and resends what
//        may not have arrived.
//   AM3. A leader neither updates nor resolves an alert before its recovery scan has seen all
//        unfinished transactions.

import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { ALERTS, type Alert, recordAlerts } from '../admin/index.ts';
import { CLUSTER_ACTOR } from '../commands/index.ts';
import { isConnectFailure } from '../descriptions/index.ts';
import type { Admin } from '../operations/index.ts';
import type { TargetThrottle } from '../targets/index.ts';
import type { Transaction } from '../transaction/index.ts';
import {
  advancedConditionAlert,
  type Condition,
  isAlertOf,
  openedConditionAlert,
} from './conditions.ts';
import { advancedAlert, openedAlert } from './lifecycle.ts';
import { Notifier } from './notifier.ts';
import { type Group, Tally } from './tally.ts';
import type { AlertOutcome, AlertSender, AlertStats, AlertsConfig } from './types.ts';

const EVALUATION_INTERVAL_MS = 250;
const ALERTS_PER_COMMAND_MAX = 16;
/**
 * A target service that is down for this long raises an alert. Calls to it are throttled, so they
 * may never fail often enough to raise one.
 */
const DOWN_MS_MAX = 60_000;

interface AlertManagerDeps {
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly logger: Pick<Logger, 'debug' | 'warn'>;
  /** The sender is undefined if no webhook is configured. */
  readonly sender: AlertSender | undefined;
  readonly admin: Pick<Admin, 'state' | 'propose' | 'watch'>;
  readonly scheduler: () => {
    readonly throttle: TargetThrottle;
    readonly isRecoveryScanComplete: boolean;
  };
}

export class AlertManager {
  readonly #deps: AlertManagerDeps;
  readonly #config: AlertsConfig;
  readonly #tally: Tally;
  readonly #notifier: Notifier | undefined;
  /** This leader's alerts by id, the oldest first. */
  readonly #alerts = new Map<string, Alert>();
  /** The ids of the alerts whose last change is not yet committed to the log. */
  readonly #unrecorded = new Set<string>();
  /** A cache of the replicated alerts, or undefined if they must be read again. */
  #recorded: readonly Alert[] | undefined;
  #term: number | undefined;
  #openedCount = 0;
  #isRecording = false;
  #cancelEvaluation: Cancel | undefined;

  constructor(deps: AlertManagerDeps, config: AlertsConfig) {
    const { clock, sender } = deps;
    this.#deps = deps;
    this.#config = config;
    this.#tally = new Tally(config);
    const ended = (alert: Alert, outcome: AlertOutcome): void =>
      this.#onDeliveryEnded(alert, outcome);
    this.#notifier =
      sender === undefined ? undefined : new Notifier({ clock, sender, ended }, config);
    deps.admin.watch(ALERTS, () => {
      this.#recorded = undefined;
    });
  }

  /** Lists the alerts on any node, oldest first. */
  list(): readonly Alert[] {
    return this.#readRecorded();
  }

  becomeLeader(term: number): void {
    this.#term = term;
    for (const alert of this.#readRecorded()) {
      this.#alerts.set(alert.id, alert);
      if (alert.endedMs === null && alert.area === undefined)
        this.#tally.groupOf(alert, alert.id).lastFiringMs = this.#deps.nowMs();
      if (alert.delivery === 'pending' && this.#notifier === undefined) this.#put(alert);
    }
    if (this.#alerts.size > 0) this.#scheduleEvaluation();
  }

  stopLeading(): void {
    this.#term = undefined;
    this.#cancelEvaluation?.();
    this.#cancelEvaluation = undefined;
    this.#tally.clear();
    for (const id of this.#alerts.keys()) this.#forget(id);
  }

  /** Call on the leader with the newest state of each transaction that changed or was read. */
  observe(transaction: Transaction): void {
    this.#tally.observe(transaction);
    if (!this.#tally.isEmpty) this.#scheduleEvaluation();
  }

  /** Call regularly on the leader, with all conditions that hold. No alert of `unknownAreas` is resolved. */
  report(conditions: readonly Condition[], unknownAreas: readonly string[] = []): void {
    if (this.#term === undefined) return;
    const nowMs = Math.round(this.#deps.nowMs());
    const open = [...this.#alerts.values()].filter(
      ({ area, endedMs }) => area !== undefined && endedMs === null,
    );
    for (const before of open) {
      const condition = conditions.find((one) => isAlertOf(one, before));
      if (condition === undefined && unknownAreas.includes(before.area ?? '')) continue;
      const alert = advancedConditionAlert(before, condition, nowMs, this.#config);
      if (alert !== undefined) this.#change(before, alert);
    }
    for (const condition of conditions.filter(
      (one) => !open.some((alert) => isAlertOf(one, alert)),
    ))
      this.#change(undefined, openedConditionAlert(this.#newId(nowMs), condition, nowMs));
    if (this.#unrecorded.size > 0) this.#scheduleEvaluation();
  }

  stats(): AlertStats {
    const openCount = [...this.#alerts.values()].filter(({ endedMs }) => endedMs === null).length;
    return {
      openCount,
      queuedCount: 0,
      inflightCount: 0,
      sentCount: 0,
      failedCount: 0,
      ...this.#notifier?.stats(),
    };
  }

  #readRecorded(): readonly Alert[] {
    this.#recorded ??= ALERTS.all(this.#deps.admin.state);
    return this.#recorded;
  }

  #scheduleEvaluation(): void {
    this.#cancelEvaluation ??= this.#deps.clock.after(EVALUATION_INTERVAL_MS, () => {
      this.#cancelEvaluation = undefined;
      const nowMs = Math.round(this.#deps.nowMs());
      for (const group of this.#tally.groups()) this.#evaluate(group, nowMs);
      this.#deliver();
      void this.#record();
      if (!this.#tally.isEmpty || this.#unrecorded.size > 0) this.#scheduleEvaluation();
    });
  }

  #evaluate(group: Group, nowMs: number): void {
    const { throttle, isRecoveryScanComplete } = this.#deps.scheduler();
    const isConnectionError =
      isConnectFailure(group.errorKind) || group.errorKind === 'connection_lost';
    const queue = isConnectionError ? throttle.queues.get(group.target) : undefined;
    const isDown = queue?.isDown === true;
    const count = Math.max(group.members.size, isDown ? queue.waitingCount : 0);
    const isDownForLong = isDown && count > 0 && nowMs - queue.reachability.sinceMs >= DOWN_MS_MAX;
    const isFiring = group.persistent.size > 0 || isDownForLong;
    if (isFiring || !isRecoveryScanComplete) group.lastFiringMs = nowMs;
    const before = this.#alerts.get(group.alertId ?? '');
    let alert: Alert | undefined;
    if (before !== undefined) {
      if (isRecoveryScanComplete) alert = advancedAlert(before, group, count, nowMs, this.#config);
    } else if (isFiring) {
      alert = openedAlert(this.#newId(nowMs), group, count, nowMs);
    }
    if (alert === undefined) return;
    group.alertId = alert.endedMs === null ? alert.id : undefined;
    this.#change(before, alert);
  }

  #newId(nowMs: number): string {
    this.#openedCount += 1;
    return `${nowMs.toString(36)}-${this.#openedCount}`;
  }

  #change(before: Alert | undefined, alert: Alert): void {
    const { id, summary, endedMs } = alert;
    if (before?.endedMs !== endedMs) {
      this.#deps.logger.warn(
        { alert: id, summary },
        endedMs === null ? 'an alert has opened' : 'an alert has ended',
      );
    }
    this.#put(alert);
  }

  #put(alert: Alert): void {
    const hasNoWebHook = alert.delivery === 'pending' && this.#notifier === undefined;
    const delivery = hasNoWebHook ? 'noWebHook' : alert.delivery;
    this.#alerts.set(alert.id, { ...alert, revision: alert.revision + 1, delivery });
    this.#unrecorded.add(alert.id);
    this.#deps.logger.debug(
      { alert: alert.id, target: alert.target, count: alert.count, state: delivery },
      'an alert or its delivery has changed',
    );
    if (this.#alerts.size <= ALERTS.countMax) return;
    const ended = [...this.#alerts.values()].filter(({ endedMs }) => endedMs !== null);
    const evicted =
      ended.find((one) => one.delivery !== 'pending' && !this.#unrecorded.has(one.id)) ?? ended[0];
    if (evicted !== undefined) this.#forget(evicted.id);
  }

  #forget(id: string): void {
    this.#alerts.delete(id);
    this.#unrecorded.delete(id);
    this.#notifier?.forget(id);
  }

  #deliver(): void {
    for (const alert of this.#alerts.values()) {
      if (alert.delivery === 'pending' && !this.#unrecorded.has(alert.id))
        this.#notifier?.deliver(alert);
    }
  }

  #onDeliveryEnded(alert: Alert, outcome: AlertOutcome): void {
    if (!outcome.delivered) {
      this.#deps.logger.warn(
        { alert: alert.id, reason: outcome.reason },
        'an alert could not be delivered',
      );
    }
    this.#put({ ...alert, delivery: outcome.delivered ? 'delivered' : 'failed' });
    void this.#record();
    this.#scheduleEvaluation();
  }

  async #record(): Promise<void> {
    const { admin } = this.#deps;
    const term = this.#term;
    if (term === undefined || this.#isRecording || this.#unrecorded.size === 0) return;
    const ids = [...this.#unrecorded].slice(0, ALERTS_PER_COMMAND_MAX);
    const alerts = ids.flatMap((id) => this.#alerts.get(id) ?? []);
    this.#isRecording = true;
    const { kind } = await admin.propose(recordAlerts, { term, alerts }, { actor: CLUSTER_ACTOR });
    this.#isRecording = false;
    if (kind !== 'done' || term !== this.#term) return;
    for (const alert of alerts) {
      if (this.#alerts.get(alert.id) === alert) this.#unrecorded.delete(alert.id);
    }
    this.#deliver();
  }
}
