// The metrics of webhooks. The gauges are read from the replicated state, so every node shows the
// same.

import { Counter, Gauge, type Registry } from 'prom-client';
import type { LocalReplica } from '../../engine/replica/index.ts';
import { webhookView } from './commands.ts';
import { WEBHOOKS } from './outbox.ts';

type WebhookView = ReturnType<typeof webhookView>;

const GAUGES: readonly (readonly [
  name: string,
  help: string,
  read: (hook: WebhookView, nowMs: number) => number,
])[] = [
  ['assent_webhook_waiting_events', 'Pending events.', (hook) => hook.waiting],
  ['assent_webhook_paused', '1 while it is paused.', (hook) => Number(hook.paused !== null)],
  [
    'assent_webhook_events_max',
    'Capacity for pending events, and for dead letters.',
    (hook) => hook.eventsMax,
  ],
  [
    'assent_webhook_oldest_age_seconds',
    'Age of the oldest pending event.',
    ({ oldestMs }, nowMs) => Math.max(0, nowMs - (oldestMs ?? nowMs)) / 1_000,
  ],
  [
    'assent_webhook_dead_letters',
    'Events that have exhausted their attempts.',
    (hook) => hook.deadLetters,
  ],
  [
    'assent_webhook_dropped_events',
    'Events dropped because the webhook was full, since it was added.',
    (hook) => hook.dropped,
  ],
];

export class WebhookMetrics {
  /** Incremented by the senders. */
  readonly attempts = { delivered: 0, failed: 0 };
  readonly #replica: () => LocalReplica | undefined;

  constructor(registry: Registry, replica: () => LocalReplica | undefined) {
    this.#replica = replica;
    const registers = [registry];
    const attempts: Counter<'result'> = new Counter({
      name: 'assent_webhook_attempts_total',
      help: 'Delivery attempts by this node: delivered or failed.',
      labelNames: ['result'],
      registers,
      collect: () => {
        attempts.reset();
        for (const [result, count] of Object.entries(this.attempts))
          attempts.inc({ result }, count);
      },
    });
    for (const [name, help, read] of GAUGES) {
      const collect = (): void => {
        gauge.reset();
        const nowMs = this.#replica()?.raft.logTimeNowMs() ?? 0;
        for (const hook of this.#hooks()) gauge.set({ hook: hook.name }, read(hook, nowMs));
      };
      const gauge = new Gauge({ name, help, labelNames: ['hook'], registers, collect });
    }
  }

  #hooks(): readonly WebhookView[] {
    try {
      const state = this.#replica()?.admin.state;
      return state === undefined ? [] : WEBHOOKS.all(state).map((hook) => webhookView(state, hook));
    } catch {
      // The store is closed or damaged, and the other metrics must still be able to say so.
      return [];
    }
  }
}
