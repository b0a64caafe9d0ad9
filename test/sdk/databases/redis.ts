// Redis, from Debian's redis-server or any other package that brings it.

import { Redis } from 'ioredis';
import { freePort } from '../../support/free-ports.ts';
import { until } from '../../support/local-cluster.ts';
import { findBinary, ServerProcess, type Skipped, temporaryFolder } from './server-process.ts';
import type { RedisCluster, RedisServer } from './types.ts';

export async function startRedis(more: readonly string[] = []): Promise<RedisServer | Skipped> {
  const binary = findBinary(['redis-server', 'valkey-server']);
  if (binary === undefined) return { kind: 'skipped', reason: 'no redis-server' };
  const directory = await temporaryFolder('redis');
  const port = await freePort();
  const server = await ServerProcess.start({
    binary,
    parameters: [
      '--port',
      `${port}`,
      '--bind',
      '127.0.0.1',
      '--save',
      '',
      '--dir',
      directory,
      ...more,
    ],
    port,
    directory,
    stopSignal: 'SIGTERM',
  });
  return {
    kind: 'redis',
    host: '127.0.0.1',
    port,
    url: `redis://127.0.0.1:${port}/0`,
    process: server,
    stop: () => server.stop(),
  };
}

const SLOT_RANGES = [
  [0, 5460],
  [5461, 10_922],
  [10_923, 16_383],
] as const;

/** Three masters. */
export async function startRedisCluster(): Promise<RedisCluster | Skipped> {
  const members: { server: RedisServer; busPort: number; admin: Redis }[] = [];
  for (const [from, to] of SLOT_RANGES) {
    const busPort = await freePort();
    const server = await startRedis(['--cluster-enabled', 'yes', '--cluster-port', `${busPort}`]);
    if (server.kind === 'skipped') return server;
    const admin = new Redis(server.url);
    await admin.call('CLUSTER', 'ADDSLOTSRANGE', from, to);
    for (const other of members) {
      await admin.call('CLUSTER', 'MEET', other.server.host, other.server.port, other.busPort);
    }
    members.push({ server, busPort, admin });
  }
  for (const { admin } of members) {
    await until('the Redis Cluster is formed', 60_000, async () =>
      String(await admin.call('CLUSTER', 'INFO')).includes('cluster_state:ok') ? true : undefined,
    );
    admin.disconnect();
  }
  return {
    kind: 'redis-cluster',
    nodes: members.map(({ server: { host, port } }) => ({ host, port })),
    stop: async () => {
      await Promise.all(members.map(({ server }) => server.stop()));
    },
  };
}
