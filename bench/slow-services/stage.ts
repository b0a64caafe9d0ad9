// Every measurement gets a new service and a new coordinator, so that none inherits a backlog.

import { join } from 'node:path';
import { freePort } from '../../test/support/free-ports.ts';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import { HttpWire } from '../lib/http-wire.ts';
import { startAssent, startDtmOn } from '../lib/systems.ts';
import type { Body, Wire } from '../lib/wire.ts';
import type { Protocol } from '../production/saga-plan.ts';
import type { Options, SystemName } from './options.ts';
import type { ServiceCounts } from './service-counts.ts';

const TLS = join(import.meta.dirname, '../../test/support/fixtures/tls');
export const AUTHORITY_FILE = join(TLS, 'authority.pem');
export const CERTIFICATE_FILE = join(TLS, 'server.pem');
export const KEY_FILE = join(TLS, 'server-key.pem');
const CONNECTIONS_MAX = 1_000;

export interface Service {
  /** A saga with one step for each method of service.ts. */
  saga(methods: readonly string[], waits: boolean): Body;
  counts(): Promise<ServiceCounts>;
}

export async function withService<T>(
  protocol: Protocol,
  use: (service: Service) => Promise<T>,
): Promise<T> {
  const countsPort = await freePort();
  const parameters = [protocol, CERTIFICATE_FILE, KEY_FILE, `${countsPort}`];
  const { child, port } = await startListener(join(import.meta.dirname, 'service.ts'), parameters);
  const base = `${protocol === 'grpc' ? '' : `${protocol}://`}127.0.0.1:${port}/shop.Orders`;
  try {
    return await use({
      saga: (methods, waits) => ({
        trans_type: 'saga',
        wait_result: waits,
        steps: methods.map((name) => ({ action: `${base}/${name}`, compensate: `${base}/After0` })),
        payloads: methods.map(() => '{"amount":30,"account":"a1"}'),
      }),
      counts: async () =>
        (await (await fetch(`http://127.0.0.1:${countsPort}`)).json()) as ServiceCounts,
    });
  } finally {
    await stopProcess(child);
  }
}

/** With an HTTP service. The wire leads to dtm, or to Assent's leader. */
export async function withSystem<T>(
  name: SystemName,
  { settings, nodes = 3 }: Options & { readonly nodes?: number },
  use: (wire: Wire, service: Service, url: string) => Promise<T>,
): Promise<T> {
  const system = await (name === 'assent' ? startAssent({ settings, nodes }) : startDtmOn('redis'));
  try {
    const url = (await system.target()).urls[0] ?? '';
    const wire = new HttpWire(url, CONNECTIONS_MAX);
    return await withService('http', (service) =>
      use(wire, service, url).finally(() => wire.close()),
    );
  } finally {
    await system.stop();
  }
}

let sagaCount = 0;

/** Submits the saga with a new gid each time. */
export function submitter(wire: Wire, saga: Body, gidPrefix = 'slow'): () => Promise<boolean> {
  const send = wire.toServer('submit', saga);
  return () => {
    sagaCount += 1;
    return send(`${gidPrefix}-${sagaCount}`);
  };
}
