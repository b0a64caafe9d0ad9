// dtm's store on Redis, for a migration. PREFIX_g_GID is a transaction, _b_GID its branch rows
// (docs/reference/glossary.md), _s_GID a copy of its status, and _u dtm's retry schedule.
//
// Fencing gives a transaction a status that makes dtm leave it alone (store.ts), and moves its gid
// from the schedule into the set _moving. The key _assent holds the marker that pairs this store
// with one cluster (pairing.ts).

import type { StoreSettings } from './dtm-config.ts';
import { recordOf, summaryOf, topicOfJson } from './json-records.ts';
import { connectRedis, type RedisClient, serverOf } from './redis-client.ts';
import {
  type DtmStore,
  type DtmTopic,
  FENCE_STATUSES,
  fieldsOf,
  type MarkerWriteMode,
  markerOf,
  PAGE,
  type StoredTransaction,
  type StoreMarker,
  stageOf,
  type TransactionSummary,
} from './store.ts';

/** Fences a transaction and removes its expiry, unless dtm has changed it since it was read. */
const FENCE = `
if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
redis.call('SET', KEYS[1], ARGV[2])
redis.call('SET', KEYS[2], ARGV[3], 'XX')
redis.call('PERSIST', KEYS[3])
redis.call('ZREM', KEYS[4], ARGV[4])
redis.call('SADD', KEYS[5], ARGV[4])
return 1`;

export class RedisStore implements DtmStore {
  readonly #redis: RedisClient;
  readonly #prefix: string;

  private constructor(redis: RedisClient, prefix: string) {
    this.#redis = redis;
    this.#prefix = prefix;
  }

  static async open(settings: StoreSettings): Promise<RedisStore> {
    return new RedisStore(await connectRedis(settings), settings.redisPrefix);
  }

  async readMarker(): Promise<StoreMarker | undefined> {
    const json = await this.#redis.get(`${this.#prefix}_assent`);
    return json === null ? undefined : markerOf(json);
  }

  async writeMarker(marker: StoreMarker, how: MarkerWriteMode): Promise<void> {
    const [key, json] = [`${this.#prefix}_assent`, JSON.stringify(marker)];
    await (how === 'replace' ? this.#redis.set(key, json) : this.#redis.set(key, json, 'NX'));
  }

  #key(kind: 'g' | 'b' | 's' | 'kv', name: string): string {
    return `${this.#prefix}_${kind}_${name}`;
  }

  /** Yields the keys with this prefix, stripped of it and deduplicated: SCAN may repeat a key. */
  async *#scan(prefix: string): AsyncGenerator<readonly string[]> {
    const match = `${prefix.replace(/[*?[\]\\]/g, '\\$&')}*`;
    const seen = new Set<string>();
    const server = await serverOf(this.#redis, this.#prefix);
    for await (const keys of server.scanStream({ match, count: 10 * PAGE })) {
      const names = (keys as string[]).map((key) => key.slice(prefix.length));
      yield* pagesOf(names.filter((name) => !seen.has(name) && seen.add(name)));
    }
  }

  async #unfinishedGids(): Promise<readonly string[]> {
    const scheduled = await this.#redis.zrange(`${this.#prefix}_u`, '0', '-1');
    return [...new Set([...scheduled, ...(await this.#redis.smembers(`${this.#prefix}_moving`))])];
  }

  async #jsonOf(gids: readonly string[]): Promise<readonly { gid: string; json: string }[]> {
    const values = await this.#redis.mget(gids.map((gid) => this.#key('g', gid)));
    return gids.flatMap((gid, at) =>
      typeof values[at] === 'string' ? { gid, json: values[at] } : [],
    );
  }

  async *summaries(which: 'unfinished' | 'all'): AsyncGenerator<readonly TransactionSummary[]> {
    const pages =
      which === 'all' ? this.#scan(this.#key('g', '')) : pagesOf(await this.#unfinishedGids());
    for await (const gids of pages) {
      const summaries = (await this.#jsonOf(gids)).map(({ gid, json }) => summaryOf(gid, json));
      yield summaries.filter(
        ({ status }) => which === 'all' || !['finished', 'moved'].includes(stageOf(status)),
      );
    }
  }

  async read(gids: readonly string[]): Promise<readonly StoredTransaction[]> {
    const multi = this.#redis.multi();
    for (const gid of gids) {
      multi.get(this.#key('g', gid)).lrange(this.#key('b', gid), 0, -1).exists(this.#key('s', gid));
    }
    const replies = ((await multi.exec()) ?? []).map(([error, reply]) => {
      if (error !== null) throw error;
      return reply;
    });
    return gids.flatMap((gid, at): StoredTransaction | [] => {
      const [json, rows, hasStatus] = replies.slice(3 * at) as [string | null, string[], number];
      if (json === null) return [];
      const record = recordOf(gid, json, rows);
      // dtm's retries extend only the transaction's own TTL, so its branch rows can expire first.
      // Imported without them, the transaction would succeed at once.
      const hasLostRows =
        rows.length === 0 && (hasStatus === 0 || ['saga', 'msg'].includes(record.type));
      const isLost = hasLostRows && stageOf(record.status) !== 'finished';
      return { record, problem: isLost ? 'its branches have expired in Redis' : undefined };
    });
  }

  async statusOf(gid: string): Promise<string | undefined> {
    const [found] = await this.#jsonOf([gid]);
    return found && summaryOf(gid, found.json).status;
  }

  async topics(): Promise<readonly DtmTopic[]> {
    const prefix = this.#key('kv', 'topics_');
    const topics: DtmTopic[] = [];
    for await (const names of this.#scan(prefix)) {
      const values = await this.#redis.mget(names.map((name) => prefix + name));
      topics.push(...values.flatMap((json) => (json === null ? [] : topicOfJson(json))));
    }
    return topics;
  }

  fence(): Promise<void> {
    return this.#change('open', 'moving');
  }

  async seal(): Promise<void> {
    await this.#change('moving', 'moved');
    await this.#redis.del(`${this.#prefix}_moving`);
  }

  async #change(from: 'open' | 'moving', to: 'moving' | 'moved'): Promise<void> {
    for (const gids of pagesOf(await this.#unfinishedGids())) {
      const changes = (await this.#jsonOf(gids)).flatMap(({ gid, json }) => {
        const fields = fieldsOf(json);
        const status = FENCE_STATUSES.find((one) => one[from] === fields['status'])?.[to];
        if (status === undefined) return [];
        const transactionKeys = (['g', 's', 'b'] as const).map((kind) => this.#key(kind, gid));
        const keys = [...transactionKeys, `${this.#prefix}_u`, `${this.#prefix}_moving`];
        const changed = JSON.stringify({ ...fields, status });
        return this.#redis.eval(FENCE, keys.length, ...keys, json, changed, status, gid);
      });
      await Promise.all(changes);
    }
  }

  close(): Promise<void> {
    this.#redis.disconnect();
    return Promise.resolve();
  }
}

function* pagesOf(all: readonly string[]): Generator<readonly string[]> {
  for (let at = 0; at < all.length; at += PAGE) yield all.slice(at, at + PAGE);
}
