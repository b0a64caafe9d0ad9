// One dtm server with its default settings, and a full store across the network. It has no TLS and no tokens.

import { Redis } from 'ioredis';
import { createConnection, type RowDataPacket } from 'mysql2/promise';
import { startMariaDb } from '../../test/sdk/databases/index.ts';
import { dtmMysqlSchema, MARIADB_OPTIONS, startDtmServer, startRedis } from '../lib/dtm.ts';
import type { Deployment, Stage } from './stage.ts';

/** It is run once and then copied, because a million sagas would take an hour. */
const TEMPLATE = 'template';
const COPIES_AT_ONCE = 20_000;

const REDIS_COPY = `for n = tonumber(ARGV[1]), tonumber(ARGV[2]) do
  local gid = redis.sha1hex(n)
  redis.call('SET', '{a}_g_' .. gid, (string.gsub(redis.call('GET', '{a}_g_${TEMPLATE}'), '${TEMPLATE}', gid)), 'EX', 86400)
  for _, kind in ipairs({ '{a}_s_', '{a}_b_' }) do redis.call('COPY', kind .. '${TEMPLATE}', kind .. gid) end
end`;

async function deploy(
  stage: Stage,
  store: { readonly pid: number | undefined; readonly port: number; readonly settings: object },
  copy: (from: number, to: number) => Promise<unknown>,
): Promise<Deployment> {
  const address = { Host: '127.0.0.1', Port: await stage.distantPortOf(store.port) };
  const { url, grpcAddress, server } = await startDtmServer({ ...store.settings, ...address });
  stage.atEnd(() => server.stop());
  const steps = [stage.stepOf('http', 'first'), stage.stepOf('http', 'second')];
  const payloads = steps.map(() => '{"amount":30,"account":"a1"}');
  const body = JSON.stringify({
    gid: TEMPLATE,
    trans_type: 'saga',
    wait_result: true,
    steps,
    payloads,
  });
  const response = await fetch(`${url}/api/dtmsvr/submit`, { method: 'POST', body });
  if (!response.ok) throw new Error(`dtm has failed a saga: ${await response.text()}`);
  const { stored } = stage.options;
  for (let from = 1; from < stored; from += COPIES_AT_ONCE) {
    await copy(from, Math.min(stored, from + COPIES_AT_ONCE) - 1);
  }
  return { urls: [url], grpcAddresses: [grpcAddress], pids: [server.pid ?? 0, store.pid ?? 0] };
}

export async function deployDtmOnRedis(stage: Stage): Promise<Deployment> {
  const { server, port } = await startRedis('always');
  stage.atEnd(() => server.stop());
  const redis = new Redis(port, '127.0.0.1');
  try {
    const store = { pid: server.pid, port, settings: { Driver: 'redis' } };
    return await deploy(stage, store, (from, to) => redis.eval(REDIS_COPY, 0, from, to));
  } finally {
    redis.disconnect();
  }
}

export async function deployDtmOnMariaDb(stage: Stage): Promise<Deployment> {
  const server = await startMariaDb(MARIADB_OPTIONS);
  if (server.kind === 'skipped') throw new Error(server.reason);
  stage.atEnd(() => server.stop());
  const { url, port, user, password } = server;
  const db = await createConnection({ uri: url, multipleStatements: true });
  const copyRows = async (table: string, from: number, to: number): Promise<void> => {
    const [all] = await db.query<RowDataPacket[]>(
      `SHOW COLUMNS FROM dtm.${table} WHERE Field NOT IN ('id', 'gid')`,
    );
    const columns = all.map((column) => `\`${String(column['Field'])}\``).join();
    await db.query(
      `INSERT INTO dtm.${table} (gid, ${columns}) SELECT md5(seq), ${columns}
        FROM dtm.${table}, seq_${from}_to_${to} WHERE gid = '${TEMPLATE}'`,
    );
  };
  try {
    await db.query(await dtmMysqlSchema());
    const settings = { Driver: 'mysql', User: user, Password: password };
    return await deploy(stage, { pid: server.process.pid, port, settings }, async (from, to) => {
      for (const table of ['trans_global', 'trans_branch_op']) await copyRows(table, from, to);
    });
  } finally {
    await db.end();
  }
}
