// Real servers with dtm's schema, filled without dtm. One server holds any number of stores.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Cluster, Redis } from 'ioredis';
import { createConnection } from 'mysql2/promise';
import pg from 'pg';
import { type SqlServer, startMariaDb, startPostgreSql } from '../../sdk/databases/index.ts';
import { startRedis, startRedisCluster } from '../../sdk/databases/redis.ts';
import { running, tables } from './dtm-deployment.ts';

export const SERVERS = ['mysql', 'postgres', 'redis', 'redis-cluster'] as const;

export interface Stored {
  readonly gid: string;
  readonly type: 'saga' | 'tcc';
  readonly status: string;
  /** Branch id, op, URL and status. */
  readonly rows: readonly (readonly [string, string, string, string])[];
}

export interface FilledStore {
  /** The options by which a command finds it. */
  readonly options: string;
  statusOf(gid: string): Promise<string>;
  /** Makes it look as 0.14 has left it. */
  deleteMark(): Promise<unknown>;
}

export interface StoreServer {
  fill(transactions: readonly Stored[]): Promise<FilledStore>;
  stop(): Promise<void>;
}

interface Backend {
  fill(
    name: string,
    transactions: readonly Stored[],
  ): Promise<Omit<FilledStore, 'options'> & { readonly settings: object }>;
  stop(): Promise<void>;
}

/** Nothing times out by itself. */
const OPTIONS = '{"timeout_to_fail":86400}';
const CREATED = new Date(Date.now() - 600_000).toISOString().replace(/\.\d+/, '');

/** PostgreSQL's stores have no table `kv`, as before dtm 1.17. */
function sqlBackend(server: SqlServer): Backend {
  const isMysql = server.kind !== 'postgresql';
  const { host, port, user, password } = server;
  const run = async (database: string, ...statements: string[]) => {
    const at = { host, port, user, password, database };
    const db = isMysql ? await createConnection(at) : new pg.Client(at);
    if (db instanceof pg.Client) await db.connect();
    let result: unknown;
    for (const sql of statements) result = await (db as pg.Client).query(sql);
    await db.end();
    return (isMysql ? (result as unknown[])[0] : (result as pg.QueryResult).rows) as {
      status: string;
    }[];
  };
  const time = `'${isMysql ? CREATED.replace('T', ' ').replace('Z', '') : CREATED}'`;
  const inserts = ({ gid, type, status, rows }: Stored): string[] => [
    `INSERT INTO trans_global (gid, trans_type, status, protocol, options, create_time, update_time)
      VALUES ('${gid}', '${type}', '${status}', 'http', '${OPTIONS}', ${time}, ${time})`,
    ...rows.map(
      (row) => `INSERT INTO trans_branch_op (gid, branch_id, op, url, status, bin_data, create_time)
        VALUES ('${gid}', '${row.join("', '")}', '{}', ${time})`,
    ),
  ];
  return {
    async fill(name, transactions) {
      await run(server.database, `CREATE DATABASE ${name}`);
      const schema = tables(isMysql).filter((sql) => isMysql || !sql.includes('TABLE kv'));
      await run(name, ...schema, ...transactions.flatMap(inserts));
      return {
        settings: { Host: host, Port: port, User: user, Password: password, Db: name },
        statusOf: async (gid) =>
          (await run(name, `SELECT status FROM trans_global WHERE gid = '${gid}'`))[0]!.status,
        deleteMark: () => run(name, `DELETE FROM ${isMysql ? '' : 'assent_'}kv`),
      };
    },
    stop: () => server.stop(),
  };
}

function redisBackend(redis: Redis | Cluster, at: object, stop: () => Promise<void>): Backend {
  const times = { create_time: CREATED, update_time: CREATED };
  return {
    async fill(name, transactions) {
      const prefix = `{${name}}`;
      for (const { gid, type, status, rows } of transactions) {
        const head = { ...times, gid, trans_type: type, status, options: OPTIONS };
        await redis.set(`${prefix}_g_${gid}`, JSON.stringify(head));
        await redis.set(`${prefix}_s_${gid}`, status);
        for (const [id, op, url, state] of rows) {
          const row = { ...times, gid, branch_id: id, op, url, status: state, bin_data: 'e30=' };
          await redis.rpush(`${prefix}_b_${gid}`, JSON.stringify(row));
        }
        if (status !== 'succeed') await redis.zadd(`${prefix}_u`, 1, gid);
      }
      return {
        settings: { ...at, RedisPrefix: prefix },
        statusOf: async (gid) => (await redis.get(`${prefix}_s_${gid}`))!,
        deleteMark: () => redis.del(`${prefix}_assent`),
      };
    },
    stop: () => {
      redis.disconnect();
      return stop();
    },
  };
}

async function backendOf(kind: (typeof SERVERS)[number]): Promise<Backend> {
  if (kind === 'mysql') return sqlBackend(running(await startMariaDb()));
  if (kind === 'postgres') return sqlBackend(running(await startPostgreSql()));
  if (kind === 'redis') {
    const server = running(await startRedis());
    const at = { Host: server.host, Port: server.port };
    return redisBackend(new Redis(server.url), at, () => server.stop());
  }
  const cluster = running(await startRedisCluster());
  const at = { Host: cluster.nodes.map(({ host, port }) => `${host}:${port}`).join() };
  return redisBackend(new Cluster([...cluster.nodes]), at, () => cluster.stop());
}

export async function startStoreServer(kind: (typeof SERVERS)[number]): Promise<StoreServer> {
  const backend = await backendOf(kind);
  const folder = mkdtempSync(join(tmpdir(), 'assent-stores-'));
  let count = 0;
  return {
    async fill(transactions) {
      count += 1;
      const name = `store${count}`;
      const { settings, ...store } = await backend.fill(name, transactions);
      const file = join(folder, `${name}.yml`);
      const [driver] = kind.split('-');
      writeFileSync(file, JSON.stringify({ Store: { Driver: driver, ...settings } }));
      return { ...store, options: `--dtm-config ${file} --time-zone UTC` };
    },
    async stop() {
      await backend.stop();
      rmSync(folder, { recursive: true });
    },
  };
}
