// Keeps one delivery loop running for each webhook while this node leads, and deletes the outboxes
// (queues of undelivered events) of removed webhooks.
//
// The deliveries share nothing, so no receiver can hold up another.

import { asError } from '../../base/errors.ts';
import type { Cancel } from '../../base/ports.ts';
import { CLUSTER_ACTOR } from '../../engine/commands/index.ts';
import type { Leader, RunningTask } from '../../engine/replica/index.ts';
import { ABANDONED_OUTBOXES, sweepOutbox } from './commands.ts';
import { Delivery, type DeliveryDeps, type WebhookReceiver } from './delivery.ts';
import { WEBHOOKS, type Webhook } from './outbox.ts';

export type ReceiverOf = (hook: Webhook) => WebhookReceiver;

const SWEEP_MS = 100;

export class WebhookDispatcher implements RunningTask {
  readonly #deps: DeliveryDeps;
  readonly #receiverOf: ReceiverOf;
  #deliveries: readonly Delivery[] = [];
  #mustReadHooks = false;
  #cancelSweep: Cancel | undefined;

  constructor(leader: Leader, receiverOf: ReceiverOf) {
    const { clock, nowMs, admin, fatal } = leader;
    const fail = (error: unknown): void => fatal(asError(error), { component: 'webhooks' });
    this.#deps = { clock, nowMs, admin, logger: leader.loggerOf('webhooks'), fail };
    this.#receiverOf = receiverOf;
    for (const catalog of [WEBHOOKS, ABANDONED_OUTBOXES]) {
      leader.watch(catalog, () => {
        this.#mustReadHooks = true;
      });
    }
    this.applied();
  }

  applied(): void {
    if (this.#mustReadHooks) this.#readHooks();
    for (const delivery of this.#deliveries) delivery.wake();
  }

  stop(): void {
    this.#keepOnly([]);
    this.#sweep(undefined);
  }

  #readHooks(): void {
    const { admin } = this.#deps;
    this.#mustReadHooks = false;
    this.#sweep(ABANDONED_OUTBOXES.names(admin.state)[0]);
    const deliveries = WEBHOOKS.all(admin.state).map((hook) => {
      const known = this.#deliveries.find(
        (one) => one.hook.id === hook.id && one.hook.restartedMs === hook.restartedMs,
      );
      if (known !== undefined) known.hook = hook;
      return known ?? new Delivery(this.#deps, hook, this.#receiverOf(hook));
    });
    this.#keepOnly(deliveries);
  }

  #keepOnly(deliveries: readonly Delivery[]): void {
    for (const former of this.#deliveries) if (!deliveries.includes(former)) former.stop();
    this.#deliveries = deliveries;
  }

  /**
   * Deletes this outbox in batches until `#readHooks` calls again, as it does once the outbox is
   * gone. Undefined stops the deletion.
   */
  #sweep(id: string | undefined): void {
    const { clock, admin, fail } = this.#deps;
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
    if (id === undefined) return;
    const cancel = clock.after(SWEEP_MS, () => {
      admin.propose(sweepOutbox, id, { actor: CLUSTER_ACTOR }).then(() => {
        if (this.#cancelSweep === cancel) this.#sweep(id);
      }, fail);
    });
    this.#cancelSweep = cancel;
  }
}
