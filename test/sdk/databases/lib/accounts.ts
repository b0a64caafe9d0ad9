// An account behind a barrier, on every database and on Redis.

import { Cluster, Redis } from 'ioredis';
import { redisBarrier } from '../../../../src/client/index.ts';
import { type Skipped, startRedis, startRedisCluster } from '../index.ts';
import { BANKS, type Bank } from './banks.ts';

export type Account = Pick<Bank, 'kind' | 'call' | 'fail' | 'balance' | 'prune' | 'sql' | 'close'>;

export async function onRedis(redis: Redis | Cluster, stop: () => Promise<void>): Promise<Account> {
  const barrier = redisBarrier(redis);
  await redis.set('account', 100);
  return {
    kind: 'open',
    call: (branch, amount) => barrier.adjust(branch, 'account', amount),
    fail: (branch) => barrier.adjust(branch, 'account', -1_000_000),
    balance: async () => Number(await redis.get('account')),
    prune: async () => {
      for (const node of redis instanceof Cluster ? redis.nodes('master') : [redis])
        for (const key of await node.keys('*')) if (key !== 'account') await node.del(key);
    },
    close: async () => {
      redis.disconnect();
      await stop();
    },
  };
}

export const STORES: readonly (readonly [string, () => Promise<Account | Skipped>])[] = [
  ...BANKS,
  [
    'Redis',
    async () => {
      const server = await startRedis();
      return server.kind === 'skipped'
        ? server
        : onRedis(new Redis(server.url), () => server.stop());
    },
  ],
  [
    'Redis Cluster',
    async () => {
      const servers = await startRedisCluster();
      return servers.kind === 'skipped'
        ? servers
        : onRedis(new Cluster([...servers.nodes]), () => servers.stop());
    },
  ],
];
