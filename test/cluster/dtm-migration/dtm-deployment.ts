// A real dtm on each of its stores, which can be stopped and started again on the same data.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, openSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { createConnection } from 'mysql2/promise';
import pg from 'pg';
import { dtmBinary } from '../../../bench/lib/dtm.ts';
import {
  type Skipped,
  type SqlServer,
  startMariaDb,
  startPostgreSql,
  startRedis,
} from '../../sdk/databases/index.ts';
import { freePorts } from '../../support/free-ports.ts';
import { until } from '../../support/local-cluster.ts';

export const STORES = ['mysql', 'postgres', 'redis', 'boltdb'] as const;
export type Store = (typeof STORES)[number];

interface Backend {
  readonly settings: object;
  /** Copies the gid `done-0` to `done-1` and so on, which is much faster than running them. */
  readonly clone?: (count: number) => Promise<void>;
  stop(): Promise<void>;
}

const ENDS = ['create_time', 'update_time', 'finish_time', 'rollback_time'];
const GLOBAL_TEXTS = [
  'trans_type',
  'query_prepared',
  'protocol',
  'options',
  'custom_data',
  'ext_data',
  'result',
  'rollback_reason',
];

export function tables(isMysql: boolean): string[] {
  const id = isMysql ? 'id bigint AUTO_INCREMENT PRIMARY KEY' : 'id bigserial PRIMARY KEY';
  const time = (name: string) => `${name} ${isMysql ? 'datetime' : 'timestamptz(0)'}`;
  const times = ENDS.map(time).join();
  return [
    `CREATE TABLE trans_global (${id}, gid varchar(128) UNIQUE, status varchar(12), owner varchar(128), ${times},
      ${GLOBAL_TEXTS.map((name) => `${name} varchar(1024) DEFAULT ''`).join()}, next_cron_interval int, ${time('next_cron_time')})`,
    'CREATE INDEX due ON trans_global (status, next_cron_time)',
    'CREATE INDEX owned ON trans_global (owner)',
    `CREATE TABLE trans_branch_op (${id}, gid varchar(128), url varchar(1024), data text, bin_data ${isMysql ? 'blob' : 'bytea'},
      branch_id varchar(128), op varchar(45), status varchar(45), ${times}, CONSTRAINT gid_branch_uniq UNIQUE (gid, branch_id, op))`,
    `CREATE TABLE kv (${id}, cat varchar(45), k varchar(128), v text, version bigint DEFAULT 1, ${ENDS.slice(0, 2).map(time).join()},
      CONSTRAINT uniq_k UNIQUE (cat, k))`,
  ];
}

export function running<T extends object>(server: T): Exclude<T, Skipped> {
  if ('reason' in server) throw new Error(String(server.reason));
  return server as Exclude<T, Skipped>;
}

async function sqlBackend(server: SqlServer): Promise<Backend> {
  const isMysql = server.kind !== 'postgresql';
  const run = async (statements: readonly string[]) => {
    const db = isMysql ? await createConnection(server.url) : new pg.Client(server.url);
    if (db instanceof pg.Client) await db.connect();
    for (const sql of statements) await (db as pg.Client).query(sql);
    await db.end();
  };
  await run(tables(isMysql));
  const { host, port, user, password, database } = server;
  return {
    settings: { Host: host, Port: port, User: user, Password: password, Db: database },
    clone: (count) => {
      const numbers = isMysql ? `seq_1_to_${count} s` : `generate_series(1, ${count}) s(seq)`;
      const copy = (table: string, columns: readonly string[]) =>
        `INSERT INTO ${table} (gid, ${columns.join()}) SELECT concat('done-', seq), ${columns.join()}
          FROM ${table} t, ${numbers} WHERE gid = 'done-0' ORDER BY seq, t.id`;
      return run([
        copy('trans_global', [...GLOBAL_TEXTS, ...ENDS, 'status']),
        copy('trans_branch_op', ['url', 'bin_data', 'branch_id', 'op', 'status', ...ENDS]),
        ...(isMysql ? [] : ['ANALYZE']),
      ]);
    },
    stop: () => server.stop(),
  };
}

async function redisBackend(): Promise<Backend> {
  const server = running(await startRedis());
  return {
    settings: { Host: server.host, Port: server.port },
    clone: async (count) => {
      const redis = new Redis(server.url);
      const script = `for n = 1, ARGV[1] do local gid = 'done-' .. n
        redis.call('SET', '{a}_g_' .. gid, (string.gsub(redis.call('GET', '{a}_g_done-0'), 'done%-0', gid)))
        redis.call('COPY', '{a}_s_done-0', '{a}_s_' .. gid) redis.call('COPY', '{a}_b_done-0', '{a}_b_' .. gid) end`;
      await redis.eval(script, 0, count);
      redis.disconnect();
    },
    stop: () => server.stop(),
  };
}

async function backendOf(store: Store): Promise<Backend> {
  if (store === 'boltdb') return { settings: {}, stop: async () => undefined };
  if (store === 'redis') return redisBackend();
  return sqlBackend(running(await (store === 'mysql' ? startMariaDb() : startPostgreSql())));
}

/** dtm runs in Shanghai, and everything else in UTC. `more`: further settings of dtm. */
export async function deployDtm(store: Store, more: object = {}) {
  const binary = await dtmBinary();
  const backend = await backendOf(store);
  // On a disk, bolt's fsyncs make it take very long to fill a history.
  const directory = mkdtempSync(join(process.env['MIGRATION_DTM_DIR'] ?? tmpdir(), 'assent-dtm-'));
  const [port] = (await freePorts(1)) as [number];
  const [grpcPort] = (await freePorts(1)) as [number];
  const url = `http://127.0.0.1:${port}`;
  const settings = {
    HttpPort: port,
    GrpcPort: grpcPort,
    LogLevel: 'error',
    RequestTimeout: 30,
    TransCronInterval: 1,
    ConfigUpdateInterval: 1,
    Store: { Driver: store, MaxOpenConns: 20, ...backend.settings },
    ...more,
  };
  writeFileSync(join(directory, 'conf.yml'), JSON.stringify(settings, null, 2));
  let child: ReturnType<typeof spawn> | undefined;
  const stop = async () => {
    const exited = child && once(child, 'exit');
    child?.kill();
    child = undefined;
    await exited;
  };
  const start = async () => {
    const log = openSync(join(directory, 'dtm.log'), 'a');
    const env = { TZ: store === 'postgres' ? 'UTC' : 'Asia/Shanghai' };
    child = spawn(binary, ['-c', 'conf.yml'], { cwd: directory, env, stdio: ['ignore', log, log] });
    await until(
      'dtm answers',
      60_000,
      async () => (await fetch(`${url}/api/dtmsvr/all?limit=1`)).ok || undefined,
    );
  };
  await start();
  return {
    directory,
    url,
    port,
    grpcPort,
    clone: backend.clone,
    start,
    stop,
    destroy: async () => {
      await stop();
      await backend.stop();
      rmSync(directory, { recursive: true, force: true });
    },
  };
}
