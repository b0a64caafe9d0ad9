// Keeps this node registered in a service registry (etcd, Consul or Nacos) while it is ready.
//
// Invariants: `stop` also removes a registration whose write is still in flight. Nothing here
// throws, and only `stop` waits for the registry.

import { messageOf } from '../../base/errors.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import type { OwnRegistry } from '../../server/config/index.ts';
import type { DiscoveryMetrics } from './metrics.ts';
import type { RegistryEntry } from './registry.ts';

interface RegistrationDeps {
  readonly ownEntry: RegistryEntry;
  readonly own: OwnRegistry;
  readonly isReady: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: DiscoveryMetrics;
}

const PRODUCTS = { etcd: 'etcd', consul: 'Consul', nacos: 'Nacos' } as const;
const RENEW_EVERY_MS = 2_000;
const UNREADY_POLL_MS = 200;
const DEREGISTER_MS_MAX = 3_000;

export class Registration {
  readonly #deps: RegistrationDeps;
  readonly #product: string;
  #step: Promise<void> = Promise.resolve();
  #problem: string | undefined;
  #cancelTick: Cancel | undefined;
  #isStopped = false;

  constructor(deps: RegistrationDeps) {
    this.#deps = deps;
    this.#product = PRODUCTS[deps.own.kind];
  }

  start(): void {
    void this.#tick();
  }

  stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancelTick?.();
    return new Promise((resolve) => {
      const cancel = this.#deps.clock.after(DEREGISTER_MS_MAX, resolve);
      const again = Promise.all([this.#deregister(), this.#step]).then(() => this.#deregister());
      void again.then(cancel).then(resolve);
    });
  }

  async #tick(): Promise<void> {
    const isReady = this.#deps.isReady();
    this.#step = isReady ? this.#keepRegistered() : this.#deregister();
    await this.#step;
    if (this.#isStopped) return;
    const delayMs = isReady ? RENEW_EVERY_MS : UNREADY_POLL_MS;
    this.#cancelTick = this.#deps.clock.after(delayMs, () => void this.#tick());
  }

  async #keepRegistered(): Promise<void> {
    const { ownEntry, own, logger, metrics } = this.#deps;
    const before = this.#problem;
    let hasWritten = false;
    try {
      hasWritten = await ownEntry.renewOrRegister(() => !this.#isStopped);
      this.#problem = undefined;
    } catch (error) {
      this.#problem = messageOf(error);
    }
    if (this.#isStopped) return;
    const reason = this.#problem;
    metrics.countRequest('register', reason === undefined);
    metrics.registered(reason === undefined);
    if (reason === before && !hasWritten) return;
    if (reason === undefined) {
      const fields = { key: own.service, address: own.endpoint };
      logger.info(fields, `this node is registered in ${this.#product}`);
    } else {
      logger.warn({ reason }, `this node cannot register in ${this.#product}, and keeps retrying`);
    }
  }

  async #deregister(): Promise<void> {
    const { ownEntry, logger, metrics } = this.#deps;
    metrics.registered(false);
    try {
      if (await ownEntry.deregister())
        logger.info({}, `this node has deregistered from ${this.#product}`);
    } catch (error) {
      const reason = messageOf(error);
      logger.warn({ reason }, `this node stays in ${this.#product} until its entry expires`);
    }
  }
}
