// The metrics of TLS: when certificates expire, whether their files can be used, and who was
// rejected.

import { Gauge, type Registry } from 'prom-client';
import { FastCounter } from './hot-path.ts';

export class TlsMetrics {
  readonly #expiry: Gauge<'use' | 'kind'>;
  readonly #usable: Gauge<'use'>;
  readonly #rejected: FastCounter<'port' | 'reason'>;

  constructor(registry: Registry) {
    this.#expiry = new Gauge({
      name: 'assent_tls_expiry_timestamp_seconds',
      help: 'Earliest expiry of the certificates or CAs in use. use is api, peer, participants, etcd or credentials, and kind is certificate or authority.',
      labelNames: ['use', 'kind'],
      registers: [registry],
    });
    this.#usable = new Gauge({
      name: 'assent_tls_files_usable',
      help: '0 while the files cannot be loaded, and the previous ones remain in use.',
      labelNames: ['use'],
      registers: [registry],
    });
    this.#rejected = new FastCounter(registry, {
      name: 'assent_tls_rejected_total',
      help: 'Connections rejected before or during the TLS handshake, by reason. port is http, grpc or peer.',
      labelNames: ['port', 'reason'],
    });
  }

  expires(use: string, kind: 'certificate' | 'authority', timesMs: readonly number[]): void {
    if (timesMs.length > 0) this.#expiry.set({ use, kind }, Math.min(...timesMs) / 1_000);
    else this.#expiry.remove({ use, kind });
  }

  filesRead(use: string, areUsable: boolean): void {
    this.#usable.set({ use }, Number(areUsable));
  }

  rejected(port: string, reason: string): void {
    this.#rejected.add([port, reason]);
  }
}
