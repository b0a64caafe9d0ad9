// Keeps one delivery running for each web hook while this node leads, and deletes the outboxes of removed hooks.
//
// The deliveries share nothing, so no receiver can hold up another. None begins during a quarantine.

import { asError } from '../../base/errors.ts';
import type { Cancel, Fatal } from '../../base/ports.ts';
import { CLUSTER_ACTOR } from '../../engine/machine/index.ts';
import type { Directives } from '../../engine/operations/index.ts';
import { ABANDONED_OUTBOXES } from './commands.ts';
import { Delivery, type DeliveryPorts, type WebhookReceiver } from './delivery.ts';
import { WEBHOOKS, type Webhook } from './outbox.ts';

interface DispatcherPorts extends Omit<DeliveryPorts, 'fail'> {
  readonly directives: Pick<Directives, 'state' | 'give' | 'watch' | 'areKnown'>;
  /** Undefined: events only gather. */
  readonly receiverOf: ((hook: Webhook) => WebhookReceiver) | undefined;
  readonly isQuarantined: () => boolean;
  readonly fatal: Fatal;
}

const SWEEP_MS = 100;

export class WebhookDispatcher {
  readonly #ports: DispatcherPorts & DeliveryPorts;
  #deliveries: readonly Delivery[] = [];
  #isLeading = false;
  #isClosed = false;
  #mustReadHooks = false;
  #cancelSweep: Cancel | undefined;

  constructor(ports: DispatcherPorts) {
    const fail = (error: unknown): void =>
      ports.fatal(asError(error), {
        component: 'webhooks',
      });
    this.#ports = { ...ports, fail };
    for (const catalog of [WEBHOOKS, ABANDONED_OUTBOXES]) {
      ports.directives.watch(catalog, () => {
        this.#mustReadHooks = this.#isLeading;
      });
    }
  }

  /** The first entry of this node's own term has been applied. */
  lead(): void {
    this.#isLeading = !this.#isClosed;
    this.#mustReadHooks = this.#isLeading && this.#ports.directives.areKnown;
    this.look();
  }

  /** To be called after each applied entry. */
  look(): void {
    if (this.#mustReadHooks && !this.#ports.isQuarantined()) this.#readHooks();
    for (const delivery of this.#deliveries) delivery.wake();
  }

  stopLeading(): void {
    this.#isLeading = false;
    this.#mustReadHooks = false;
    this.#keepOnly([]);
    this.#sweep(undefined);
  }

  close(): void {
    this.#isClosed = true;
    this.stopLeading();
  }

  #readHooks(): void {
    const { directives, receiverOf } = this.#ports;
    this.#mustReadHooks = false;
    this.#sweep(ABANDONED_OUTBOXES.names(directives.state)[0]);
    if (receiverOf === undefined) return;
    const deliveries = WEBHOOKS.all(directives.state).map((hook) => {
      const known = this.#deliveries.find((one) => one.hook.id === hook.id);
      if (known !== undefined) known.hook = hook;
      return known ?? new Delivery(this.#ports, hook, receiverOf(hook));
    });
    this.#keepOnly(deliveries);
  }

  #keepOnly(deliveries: readonly Delivery[]): void {
    for (const former of this.#deliveries) if (!deliveries.includes(former)) former.stop();
    this.#deliveries = deliveries;
  }

  /** It goes on with this outbox until it is called again, which happens when the outbox is gone. */
  #sweep(id: string | undefined): void {
    const { clock, directives, fail } = this.#ports;
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
    if (id === undefined) return;
    const cancel = clock.after(SWEEP_MS, () => {
      directives.give('sweepOutbox', id, { actor: CLUSTER_ACTOR }).then(() => {
        if (this.#cancelSweep === cancel) this.#sweep(id);
      }, fail);
    });
    this.#cancelSweep = cancel;
  }
}
