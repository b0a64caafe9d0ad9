// What sdk/go/internal/integration runs against: databases, three nodes, a dtm server, and a service
// that uses the TypeScript client.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import express from 'express';
import { createPool } from 'mysql2/promise';
import pg from 'pg';
import { startDtm } from '../../../../bench/lib/dtm.ts';
import {
  type Barrier,
  branchHandler,
  createRouter,
  mysqlBarrier,
  postgresBarrier,
  type Routes,
} from '../../../../src/client/index.ts';
import { generateKey, parseKeys, serviceKeys } from '../../../../src/shared/signature/keys.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { startMariaDb, startMeasuredPostgreSql, startMySql } from '../../databases/index.ts';

export type Stops = (() => unknown)[];

/** `remember` stores its payload, and `undo` responds with what was stored. */
function barrierRoutes(kind: string, barrier: Barrier<unknown>): Routes {
  return {
    [`/${kind}/remember`]: branchHandler((branch, payload) =>
      barrier.remember(branch, () => Promise.resolve(payload)),
    ),
    [`/${kind}/undo`]: branchHandler((branch) =>
      barrier.undo(branch, (_, result) => Promise.resolve(result)),
    ),
    [`/${kind}/check-back`]: branchHandler((branch) => barrier.queryPrepared(branch)),
  };
}

async function startDatabases(app: express.Express, stops: Stops): Promise<object> {
  const urls: Record<string, string> = {};
  for (const start of [startMeasuredPostgreSql, startMariaDb, startMySql]) {
    const server = await start();
    if (server.kind === 'skipped') throw new Error(server.reason);
    stops.push(() => server.stop());
    const { kind, url } = server;
    const pool = kind === 'postgresql' ? new pg.Pool({ connectionString: url }) : createPool(url);
    stops.push(() => pool.end());
    const barrier = pool instanceof pg.Pool ? postgresBarrier(pool) : mysqlBarrier(pool);
    app.use(createRouter(barrierRoutes(kind, barrier), { signature: false }).express);
    urls[kind] = url;
  }
  return urls;
}

/** For each algorithm, the keys of the worker `shop`, and a route that verifies them. */
function serveSigned(app: express.Express, audience: string): object {
  return (['EdDSA', 'HS256'] as const).map((algorithm) => {
    const signing = { keys: [generateKey(algorithm, 'shop')] };
    const verifying = serviceKeys(parseKeys(signing), [audience]);
    const signature = { workerKeys: { shop: verifying }, audience, callers: ['shop'] };
    const routes = { [`/${algorithm}`]: branchHandler((branch) => branch.gid) };
    app.use(createRouter(routes, { signature }).express);
    return { algorithm, signing, verifying };
  });
}

/** `stops` gets what ends them, in the order of their start. */
export async function startFixtures(stops: Stops): Promise<object> {
  const app = express();
  const server = createServer(app);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  stops.push(() => server.close());
  const service = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const databases = await startDatabases(app, stops);
  const cluster = await LocalCluster.create({ nodes: 3 });
  stops.push(() => cluster.destroy());
  await cluster.startAll();
  app.post('/kill-leader', async (_, response) => {
    const { id, url } = await cluster.leader();
    cluster.signal(id, 'SIGKILL');
    response.send(url);
  });
  const endpoints = cluster.nodes.map(({ url }) => url);
  const dtm = await startDtm('bolt');
  stops.push(() => dtm.server.stop());
  return { service, dtm: dtm.url, databases, endpoints, keys: serveSigned(app, service) };
}
