// Delivers alert notifications with bounded concurrency, retrying with exponential backoff.

import { backoffMs } from '../../base/backoff.ts';
import type { Cancel, Clock } from '../../base/ports.ts';
import type { Alert } from '../admin/index.ts';
import type { AlertOutcome, AlertSender, AlertStats, AlertsConfig } from './types.ts';

/** Upper limit of the exponential backoff. */
const BACKOFF_MS_MAX = 60_000;

interface NotifierDeps {
  readonly clock: Clock;
  readonly sender: AlertSender;
  /** Called when a notification was delivered, or its last attempt has failed. */
  readonly ended: (alert: Alert, outcome: AlertOutcome) => void;
}

interface Delivery {
  readonly alert: Alert;
  attemptCount: number;
  isReady: boolean;
  cancelRetry?: Cancel;
}

export class Notifier {
  readonly #deps: NotifierDeps;
  readonly #config: AlertsConfig;
  /** The pending deliveries by alert id, in order of arrival. */
  readonly #deliveries = new Map<string, Delivery>();
  #inflightCount = 0;
  #sentCount = 0;
  #failedCount = 0;

  constructor(deps: NotifierDeps, config: AlertsConfig) {
    this.#deps = deps;
    this.#config = config;
  }

  /** Does nothing while a notification of this alert is pending. */
  deliver(alert: Alert): void {
    if (this.#deliveries.has(alert.id)) return;
    this.#deliveries.set(alert.id, { alert, attemptCount: 0, isReady: true });
    this.#sendNext();
  }

  /** An attempt in flight is not cancelled, but its result is ignored. */
  forget(id: string): void {
    this.#deliveries.get(id)?.cancelRetry?.();
    this.#deliveries.delete(id);
  }

  stats(): Omit<AlertStats, 'openCount'> {
    return {
      queuedCount: Math.max(0, this.#deliveries.size - this.#inflightCount),
      inflightCount: this.#inflightCount,
      sentCount: this.#sentCount,
      failedCount: this.#failedCount,
    };
  }

  #sendNext(): void {
    for (const delivery of this.#deliveries.values()) {
      if (this.#inflightCount >= this.#config.inflightMax) return;
      if (!delivery.isReady) continue;
      delivery.isReady = false;
      delivery.attemptCount += 1;
      this.#inflightCount += 1;
      this.#deps.sender.send(delivery.alert, (outcome) => {
        this.#inflightCount -= 1;
        if (this.#deliveries.get(delivery.alert.id) === delivery)
          this.#attempted(delivery, outcome);
        this.#sendNext();
      });
    }
  }

  #attempted(delivery: Delivery, outcome: AlertOutcome): void {
    const { alert, attemptCount } = delivery;
    const { attemptsMax, retryDelayMs } = this.#config;
    if (!outcome.delivered && attemptCount < attemptsMax) {
      const doubledMs = backoffMs(attemptCount - 1, retryDelayMs, BACKOFF_MS_MAX);
      delivery.cancelRetry = this.#deps.clock.after(Math.max(retryDelayMs, doubledMs), () => {
        delivery.isReady = true;
        this.#sendNext();
      });
      return;
    }
    if (outcome.delivered) this.#sentCount += 1;
    else this.#failedCount += 1;
    this.#deliveries.delete(alert.id);
    this.#deps.ended(alert, outcome);
  }
}
