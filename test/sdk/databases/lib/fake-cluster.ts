// Responds to what pruning asks a cluster, for states that take a real one long to reach.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { onTestFinished } from 'vitest';
import { type AssentClient, createClient } from '../../../../src/client/index.ts';

export interface FakeCluster {
  readonly client: AssentClient;
  /** By path. */
  readonly responses: Record<string, object>;
  /** Returns the record of a gid. If it throws, the connection is lost. */
  query: (gid: string) => object | null;
}

export async function fakeCluster(): Promise<FakeCluster> {
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://cluster');
    try {
      const body = cluster.responses[pathname] ?? {
        transaction: cluster.query(searchParams.get('gid') ?? ''),
      };
      response.end(JSON.stringify(body));
    } catch {
      response.destroy();
    }
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close().closeAllConnections();
  });
  const endpoints = [`http://127.0.0.1:${(server.address() as AddressInfo).port}`];
  const cluster: FakeCluster = {
    client: createClient({ endpoints }),
    responses: {
      '/v1/whoami': { gidPrefix: null, permissions: ['txn:read'] },
      '/v1/members': { clusterId: 'c' },
      '/v1/overview': { stale: false, cluster: { quarantined: false } },
    },
    query: () => null,
  };
  return cluster;
}
