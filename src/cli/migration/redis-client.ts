// Connects to dtm's Redis: one server, or a Redis Cluster if `Store.Host` is a list, as in dtm.

import type { Cluster, Redis } from 'ioredis';
import { usageFailure } from '../failure.ts';
import { loadDriver } from './drivers.ts';
import type { StoreSettings } from './dtm-config.ts';

export type RedisClient = Redis | Cluster;

const TIMEOUT_MS = 10_000;

export async function connectRedis(settings: StoreSettings): Promise<RedisClient> {
  const { host, port, user, password, redisPrefix } = settings;
  const driver = await loadDriver('ioredis', () => import('ioredis'));
  const options = {
    ...(user === '' ? {} : { username: user }),
    ...(password === '' ? {} : { password }),
    connectTimeout: TIMEOUT_MS,
    commandTimeout: TIMEOUT_MS,
    maxRetriesPerRequest: 1,
  };
  const redis: RedisClient = host.includes(',')
    ? new driver.Cluster(seedsOf(settings), {
        redisOptions: options,
        lazyConnect: true,
        slotsRefreshTimeout: TIMEOUT_MS,
        // While no node responds, commands fail instead of queueing indefinitely.
        enableOfflineQueue: false,
      })
    : new driver.Redis({ ...options, host, port, lazyConnect: true });
  let cause: unknown;
  redis.on('error', (error: Error & { readonly lastNodeError?: Error }) => {
    cause = error.lastNodeError ?? error;
  });
  try {
    await redis.connect();
    await redis.exists(`${redisPrefix}_u`);
  } catch (error) {
    redis.disconnect();
    throw cause ?? error;
  }
  return redis;
}

/** The server that has dtm's keys. The client does not route SCAN to it, unlike other commands. */
export async function serverOf(redis: RedisClient, prefix: string): Promise<Redis> {
  if (!('slots' in redis)) return redis;
  // Reads dtm's schedule key, so that a MOVED redirection updates the client's map of hash slots.
  await redis.exists(`${prefix}_u`);
  const [address] = redis.slots[await redis.cluster('KEYSLOT', `${prefix}_u`)] ?? [];
  const master = redis
    .nodes('master')
    .find(({ options }) => `${options.host}:${options.port}` === address);
  if (master === undefined) throw new Error(`no master serves the keys of ${prefix}`);
  return master;
}

function seedsOf({ host, redisPrefix }: StoreSettings): { host: string; port: number }[] {
  // dtm's Lua scripts access several keys at once, so all its keys must share one hash slot.
  if (!/^[^{]*\{[^}]+\}/.test(redisPrefix))
    throw usageFailure('on a Redis Cluster, Store.RedisPrefix must have a hash tag, such as {a}');
  const texts = host.split(',').map((text) => text.trim());
  return texts
    .filter((text) => text !== '')
    .map((text) => {
      const [, name, port] = /^\[?(.+?)\]?:(\d{1,5})$/.exec(text) ?? [];
      if (name === undefined) throw usageFailure(`"${text}" in Store.Host must be host:port`);
      return { host: name, port: Number(port) };
    });
}
