// Correct code must run: an ordinary application under kills and repeats. HOST_ROUNDS makes it longer.

import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import pg from 'pg';
import { expect, it, onTestFinished } from 'vitest';
import { barrierSchema, createClient } from '../../../src/client/index.ts';
import { freePorts } from '../../support/free-ports.ts';
import { until } from '../../support/local-cluster.ts';
import { post as postJson } from '../conformance/lib/http.ts';
import { DevNode } from '../conformance/lib/node.ts';
import { startPostgreSql } from '../databases/index.ts';
import { temporaryFolder } from '../databases/server-process.ts';
import { Shop } from './shop.ts';

const APP = join(import.meta.dirname, 'app');
const ROUNDS = Number(process.env['HOST_ROUNDS'] ?? 1);
const BACKLOG = 1_000;
const WAIT_MS = 120_000;
const ORDERS = ['north', 'south'].flatMap((tenant) => [
  { tenant, buyer: 'funded', seats: 2, status: 'succeed' },
  { tenant, buyer: 'empty', seats: 1, status: 'succeed' },
  { tenant, buyer: 'funded', seats: 9, status: 'failed' },
]);
const TABLES = `
  CREATE TABLE tenants (name TEXT, price INT, seats INT, points INT);
  CREATE TABLE wallets (buyer TEXT, cents INT);
  CREATE TABLE mails (gid TEXT);
  CREATE TABLE visits (id TEXT PRIMARY KEY);
  INSERT INTO tenants VALUES ('north', 10, 1000, 0), ('south', 20, 1000, 0);
  INSERT INTO wallets VALUES ('funded', 100000), ('empty', 0)`;

async function openDatabases() {
  const server = await startPostgreSql();
  if (server.kind === 'skipped') throw new Error(server.reason);
  onTestFinished(() => server.stop());
  const env = { DATABASE_URL: server.url, AUDIT_URL: new URL('/audit', server.url).href };
  const main = new pg.Pool({ connectionString: env.DATABASE_URL });
  const audit = new pg.Pool({ connectionString: env.AUDIT_URL });
  for (const pool of [main, audit]) {
    pool.on('error', () => undefined);
    onTestFinished(() => pool.end());
  }
  for (const sql of [...barrierSchema('postgres'), TABLES, 'CREATE DATABASE audit'])
    await main.query(sql);
  await audit.query('CREATE TABLE audit (line TEXT PRIMARY KEY)');
  const rows = async (sql: string, pool = main) =>
    (await pool.query({ text: sql, rowMode: 'array' })).rows;
  return { env, rows, audit };
}

/** The card provider, and a gateway that sends each call to the shop twice. */
async function startGateway(port: number, shop: Shop, origin: string) {
  const charges = new Map<string | null, number>();
  /** The shop is killed once the next call of each of these has taken effect. */
  const killsAfter = new Set<string>();
  const visits: number[] = [];
  const post = async (path: string, body = ''): Promise<Response> => {
    await shop.ready;
    return await fetch(origin + path, {
      method: 'POST',
      body,
      headers: { 'content-type': 'application/json' },
    });
  };
  let calls = 0;
  const forward = async (request: IncomingMessage): Promise<Response> => {
    const [path, body] = [request.url ?? '', await text(request)];
    const [, visit] = await Promise.all([post(path, body), post(`/all/visits/${calls++}`)]);
    visits.push(visit.status);
    return await post(path, body);
  };
  const serve = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const { pathname, searchParams: query } = new URL(request.url ?? '', origin);
    if (pathname === '/card') charges.set(query.get('key'), Number(query.get('cents')));
    const answer = pathname === '/card' ? new Response() : await forward(request);
    if (killsAfter.delete(pathname)) {
      shop.restart();
      response.destroy();
    } else
      response
        .writeHead(answer.status, Object.fromEntries(answer.headers))
        .end(await answer.text());
  };
  const server = createServer((request, response) => {
    serve(request, response).catch(() => response.destroy());
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { charges, killsAfter, visits, post };
}

it('keeps exact balances, and harms no other request', {
  timeout: 3 * WAIT_MS * ROUNDS,
}, async () => {
  const folder = await temporaryFolder('host');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { env, rows, audit } = await openDatabases();
  const node = await DevNode.start(folder, []);
  onTestFinished(() => node.stop());
  const [port = 0, gatewayPort = 0] = await freePorts(2);
  const shop = new Shop(APP, folder, {
    ...env,
    PORT: String(port),
    GATEWAY: `http://127.0.0.1:${gatewayPort}`,
    ASSENT_URL: node.origin,
  });
  onTestFinished(() => shop.stop());
  await shop.ready;
  const { charges, killsAfter, visits, post } = await startGateway(
    gatewayPort,
    shop,
    `http://127.0.0.1:${port}`,
  );

  for (let round = 0; round < ROUNDS; round += 1) {
    killsAfter.add('/card').add(round % 2 === 0 ? '/north/refund' : '/south/hold');
    const orders = ORDERS.map(async ({ status, ...order }, index) => {
      const gid = `order-${round}-${index}`;
      const started = await until(gid, WAIT_MS, () =>
        post(`/all/orders/${gid}`, JSON.stringify(order)),
      );
      expect(started.status, await started.text()).toBe(200);
      await expect
        .poll(async () => (await node.query(gid))?.status, { timeout: WAIT_MS, interval: 500 })
        .toBe(status);
    });
    await Promise.all(orders);
  }

  const sold = [1_000 - 3 * ROUNDS, 2 * ROUNDS];
  await expect
    .poll(() => rows('SELECT seats, points FROM tenants'), { timeout: WAIT_MS })
    .toEqual([sold, sold]);
  expect(await rows('SELECT cents FROM wallets ORDER BY buyer')).toEqual([
    [0],
    [100_000 - 60 * ROUNDS],
  ]);
  expect([...charges.values()].reduce((sum, cents) => sum + cents)).toBe(30 * ROUNDS);
  expect(await rows('SELECT line FROM audit', audit)).toHaveLength(2 * ROUNDS);
  const answered = [...visits];
  expect(new Set(answered)).toEqual(new Set([200]));
  expect((await rows('SELECT id FROM visits')).length).toBeGreaterThanOrEqual(answered.length);
  expect(shop.kills).toBe(2 * ROUNDS);
  expect(shop.errors).not.toMatch(/Dtm\w*Warning/);
});

it('drains a backlog with a default pool, while an ordinary route keeps responding', {
  timeout: 2 * WAIT_MS,
}, async () => {
  const folder = await temporaryFolder('host');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { env, rows } = await openDatabases();
  const node = await DevNode.start(folder, []);
  onTestFinished(() => node.stop());
  const [port = 0] = await freePorts(1);
  const origin = `http://127.0.0.1:${port}`;
  const shop = new Shop(APP, folder, {
    ...env,
    PORT: String(port),
    GATEWAY: origin,
    ASSENT_URL: node.origin,
  });
  onTestFinished(() => shop.stop());
  await shop.ready;
  const direct = async (action: string, more = {}): Promise<void> => {
    const target = `/v1/targets/${encodeURIComponent(`127.0.0.1:${port}`)}/${action}`;
    expect(await postJson(node.origin, target, { reason: 'backlog', ...more })).toMatchObject({
      status: 200,
    });
  };

  const client = createClient({ endpoints: [node.origin] });
  // The cluster can pause only a target that it has called.
  await client
    .msg({ waitResult: true })
    .add({ action: `${origin}/north/reward`, payload: {} })
    .submit();
  await direct('pause');
  const step = { action: `${origin}/north/pay`, payload: { buyer: 'funded', seats: 1 } };
  for (let sent = 0; sent < BACKLOG; sent += 100)
    await Promise.all(Array.from({ length: 100 }, () => client.msg().add(step).submit()));
  await direct('limits', { releasePerSecond: BACKLOG });
  await direct('resume');

  const paid = async () =>
    (
      await rows("SELECT (100000 - cents) / 10 FROM wallets WHERE buyer = 'funded'")
    )[0]?.[0] as unknown;
  let visits = 0;
  do {
    const signal = AbortSignal.timeout(WAIT_MS);
    const response = await fetch(`${origin}/all/visits/${visits++}`, { method: 'POST', signal });
    expect(response.status).toBe(200);
  } while ((await paid()) !== BACKLOG);
  expect(visits).toBeGreaterThan(2);
});
