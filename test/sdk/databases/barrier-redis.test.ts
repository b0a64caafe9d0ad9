// The barrier on Redis where a script fails half-way, where keys are evicted, and on Redis Cluster.

import { Cluster, Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { keyInSlot, slotOf } from '../../../src/client/barrier/redis-slots.ts';
import { Branch, FailureError, redisBarrier } from '../../../src/client/index.ts';
import { until } from '../../support/local-cluster.ts';
import {
  type RedisCluster,
  type RedisServer,
  type Skipped,
  startRedis,
  startRedisCluster,
} from './index.ts';

function branch(op: string, gid: string): Branch {
  const transactionType = op === 'msg' ? 'msg' : 'saga';
  return new Branch({ gid, transactionType, branchId: op === 'msg' ? '00' : '01', op });
}

const REPEATED = { kind: 'skipped', why: 'repeated' };
const EMPTY = { kind: 'skipped', why: 'nothing-to-compensate' };

describe('on one server', () => {
  let server: RedisServer | Skipped;
  let admin: Redis;
  let redis: Redis;

  beforeAll(async () => {
    server = await startRedis();
    if (server.kind === 'skipped') return;
    admin = new Redis(server.url);
    await admin.call('ACL', 'SETUSER', 'service', 'on', '>secret', '~*', '+@all');
    redis = new Redis(server.url, { username: 'service', password: 'secret' });
    await redis.ping();
  });
  afterAll(async () => {
    if (server.kind === 'skipped') return;
    admin.disconnect();
    redis.disconnect();
    await server.stop();
  });
  const evicting = (policy: string, bytes = 4_000_000) =>
    admin.call('CONFIG', 'SET', 'maxmemory-policy', policy, 'maxmemory', bytes);
  const forbid = (command: string) => admin.call('ACL', 'SETUSER', 'service', `-${command}`);
  beforeEach(async ({ skip }) => {
    if (server.kind === 'skipped') return skip(`Redis: ${server.reason}`);
    await evicting('noeviction', 0);
    // As on a managed server.
    await admin.call('ACL', 'SETUSER', 'service', '+@all', '-config');
    await admin.flushall();
    await admin.set('account', 100);
  });
  const debit = (gid = 'g', options = {}) =>
    redisBarrier(redis, options).adjust(branch('action', gid), 'account', -30);

  it.each(['100.5', '100.00', '1e2'])('records nothing when the amount is %s', async (amount) => {
    await admin.set('account', amount);
    await expect(debit()).rejects.toThrow('not an integer');
    await expect(debit()).rejects.toThrow('not an integer');
    await admin.set('account', 100);
    expect(await redisBarrier(redis).adjust(branch('compensate', 'g'), 'account', 30)).toEqual(
      EMPTY,
    );
    expect(await admin.get('account')).toBe('100');
  });

  it('RD1: takes a change back that it cannot record', async () => {
    await forbid('set');
    await expect(debit()).rejects.toThrow();
    expect(await admin.get('account')).toBe('100');
  });

  it.each([0, -1, 1.5, Number.NaN])('refuses an expiry of %d', (expirySeconds) => {
    expect(() => redisBarrier(redis, { expirySeconds })).toThrow('expirySeconds');
  });

  it('counts the keys of other clients', async () => {
    await admin.set('g-01-action-01', 'op', 'EX', 100);
    await admin.set('m-00-msg-01', 'op', 'EX', 100);
    expect(await debit()).toEqual(REPEATED);
    await redisBarrier(redis).queryPrepared(branch('msg', 'm'));
    const undone = await redisBarrier(redis).adjust(branch('compensate', 'g'), 'account', 30);
    expect(undone).toEqual({ kind: 'done', value: 130 });
  });

  it.each([
    ['volatile-lru', 'config'],
    ['volatile-ttl', 'config'],
    ['volatile-random', 'info'],
  ])('RD2: keeps its keys under %s, without the command %s', async (policy, command) => {
    await evicting(policy);
    await forbid(command);
    await debit('g', { expirySeconds: 1000 });
    const barrier = redisBarrier(redis, { expirySeconds: 1000 });
    await expect(barrier.queryPrepared(branch('msg', 'm'))).rejects.toThrow(FailureError);
    // Nothing that has a TTL survives this.
    await evicting(policy, 1);
    await expect(admin.set('more', 'x')).rejects.toThrow('OOM');
    await evicting(policy);
    expect(await debit()).toEqual(REPEATED);
    await expect(barrier.adjust(branch('msg', 'm'), 'account', -1)).rejects.toThrow(
      'refused before',
    );
    expect(await admin.get('account')).toBe('70');
  });

  it('deletes the keys without a TTL when their time is over', async () => {
    await evicting('volatile-lru');
    await debit('old', { expirySeconds: 1 });
    await debit('young');
    let count = 0;
    await until('the old key is deleted', 30_000, async () => {
      count += 1;
      await redisBarrier(redis).adjust(branch('action', `other${count}`), 'account', 0);
      return (await admin.exists('old-01-action-01')) === 0 ? true : undefined;
    });
    expect(await debit('young')).toEqual(REPEATED);
    expect(await admin.zcard('assent-barrier-expiry')).toBe(count + 1);
  });

  it('RD2: refuses a server that may evict any key, unless the program accepts that', async () => {
    await evicting('allkeys-lru');
    await expect(debit()).rejects.toThrow('maxmemory-policy allkeys-lru');
    await expect(redisBarrier(redis).queryPrepared(branch('msg', 'm'))).rejects.toMatchObject({
      code: 'USAGE',
    });
    expect(await debit('g', { allowEviction: true })).toEqual({ kind: 'done', value: 70 });
    await evicting('allkeys-lru', 0);
    expect(await debit()).toEqual(REPEATED);
  });
});

describe('on Redis Cluster', () => {
  let servers: RedisCluster | Skipped;
  let redis: Cluster;

  beforeAll(async () => {
    servers = await startRedisCluster();
    if (servers.kind !== 'skipped') redis = new Cluster([...servers.nodes]);
  });
  afterAll(async () => {
    if (servers.kind === 'skipped') return;
    redis.disconnect();
    await servers.stop();
  });
  beforeEach(({ skip }) => {
    if (servers.kind === 'skipped') skip(`Redis: ${servers.reason}`);
  });
  /** Each by a new barrier, as by another process. */
  const adjust = (op: string, gid: string, key: string, amount: number) =>
    redisBarrier(redis).adjust(branch(op, gid), key, amount);
  const checkBack = (gid: string) => redisBarrier(redis).queryPrepared(branch('msg', gid));

  it('returns the first number to a repeat, from the slot of the account', async () => {
    await redis.set('remembered', 30);
    const remember = () =>
      redisBarrier(redis).remember(branch('action', 'kept'), 'remembered', -10);
    expect(await remember()).toBe(20);
    await adjust('action', 'kept-not', 'remembered', -5);
    expect(await remember()).toBe(20);
    expect(await adjust('compensate', 'kept', 'remembered', 10)).toEqual({
      kind: 'done',
      value: 25,
    });
  });

  it('finds the slots that the server finds', async () => {
    for (const key of ['a', 'é{x}', '{}a', 'a{}{b}', '{{a}}', '}a{', keyInSlot(16_383, '{a}')]) {
      expect(slotOf(key)).toBe(await redis.cluster('KEYSLOT', key));
    }
  });

  it.each([
    ['account', 'g'],
    ['{user:1}:balance', 'h'],
    ['odd{}key}', '{i}'],
    ['{same}balance', '{same}j'],
  ])('adjusts %s once for the gid %s, and compensates only that', async (key, gid) => {
    await redis.set(key, 100);
    await expect(adjust('action', `${gid}w`, key, -101)).rejects.toThrow(FailureError);
    await expect(adjust('action', `${gid}w`, key, -1)).rejects.toThrow(FailureError);
    expect(await adjust('action', gid, key, -30)).toEqual({ kind: 'done', value: 70 });
    expect(await adjust('action', gid, key, -30)).toEqual(REPEATED);
    expect(await adjust('compensate', gid, key, 30)).toEqual({ kind: 'done', value: 100 });
    expect(await adjust('compensate', gid, key, 30)).toEqual(REPEATED);
    expect(await adjust('compensate', `${gid}x`, key, 30)).toEqual(EMPTY);
    expect(await adjust('compensate', `${gid}x`, key, 30)).toEqual(REPEATED);
    expect(await adjust('action', `${gid}x`, key, -30)).toEqual(REPEATED);
    await expect(adjust('action', `${gid}y`, key, -101)).rejects.toThrow(FailureError);
    expect(await adjust('compensate', `${gid}y`, key, 101)).toEqual(EMPTY);
    expect(await redis.get(key)).toBe('100');
  });

  it('compensates at another key than that of the action, and knows a repeat there', async () => {
    await Promise.all([redis.set('a', 100), redis.set('b', 100)]);
    await adjust('action', 'two', 'a', -30);
    expect(await adjust('action', 'two', 'b', -30)).toEqual(REPEATED);
    expect(await adjust('compensate', 'two', 'b', 30)).toEqual({ kind: 'done', value: 130 });
  });

  it('answers each check-back as its local transaction ends, also when they race', async () => {
    await redis.set('sender', 1000);
    await adjust('msg', 'sent', 'sender', -1);
    await checkBack('sent');
    await expect(adjust('msg', 'poor', 'sender', -5000)).rejects.toThrow(FailureError);
    await expect(checkBack('poor')).rejects.toThrow(FailureError);
    await expect(adjust('msg', 'poor', 'sender', -1)).rejects.toMatchObject({ code: 'DUPLICATE' });
    let committed = 1;
    for (let turn = 0; turn < 50; turn += 1) {
      const gid = `race${turn}`;
      const [local, asked] = await Promise.allSettled([
        adjust('msg', gid, 'sender', -1),
        checkBack(gid),
      ]);
      expect(asked.status).toBe(local.status);
      if (local.status === 'fulfilled') committed += 1;
    }
    expect(Number(await redis.get('sender'))).toBe(1000 - committed);
  });

  it('works with a key prefix, and under a volatile policy', async () => {
    const prefixed = new Cluster([...(servers as RedisCluster).nodes], { keyPrefix: 'bank:' });
    await prefixed.set('account', 100);
    for (const node of redis.nodes())
      await node.call('CONFIG', 'SET', 'maxmemory-policy', 'volatile-lru');
    const barrier = redisBarrier(prefixed);
    expect(await barrier.adjust(branch('msg', 'p'), 'account', -30)).toEqual({
      kind: 'done',
      value: 70,
    });
    await barrier.queryPrepared(branch('msg', 'p'));
    expect(await prefixed.ttl('p-00-msg-01')).toBe(-1);
    prefixed.disconnect();
  });
});
