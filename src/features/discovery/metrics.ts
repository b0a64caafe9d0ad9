// Metrics of service discovery: whether this node is registered, and whether the service registries
// respond. The names say `etcd` for compatibility, but cover all registries.

import { Counter, Gauge, type Registry } from 'prom-client';

const PURPOSES = ['register', 'lookup'] as const;

export class DiscoveryMetrics {
  readonly #registered: Gauge;
  readonly #operations: Counter<'purpose' | 'outcome'>;

  constructor(registry: Registry) {
    this.#registered = new Gauge({
      name: 'assent_etcd_registered',
      help: '1 while this node is registered in etcd, Consul or Nacos.',
      registers: [registry],
    });
    this.#operations = new Counter({
      name: 'assent_etcd_operations_total',
      help: 'Requests to service registries. purpose is register or lookup, and outcome is ok or failed.',
      labelNames: ['purpose', 'outcome'],
      registers: [registry],
    });
    for (const purpose of PURPOSES) this.#operations.inc({ purpose, outcome: 'failed' }, 0);
  }

  registered(isRegistered: boolean): void {
    this.#registered.set(Number(isRegistered));
  }

  countRequest(purpose: (typeof PURPOSES)[number], hasWorked: boolean): void {
    this.#operations.inc({ purpose, outcome: hasWorked ? 'ok' : 'failed' });
  }
}
