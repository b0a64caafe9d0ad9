// Three nodes, a worker, and a service in each of three languages behind a faulty proxy.

import { cpSync, rmSync } from 'node:fs';
import { basename, join } from 'node:path';
import mysql from 'mysql2/promise';
import pg from 'pg';
import { onTestFinished } from 'vitest';
import { Prng } from '../../../simulation/prng.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { PYTHON, PYTHON_SDK } from '../../../support/python.ts';
import { Service } from '../../../support/service.ts';
import { startMySql, startPostgreSql } from '../../databases/index.ts';
import { temporaryFolder } from '../../databases/server-process.ts';
import { inGoWallet, shell } from '../../marketplace/lib/project.ts';
import { FaultyProxy } from './proxy.ts';
import { startCollector } from './traces.ts';

/** By table, and then by key. */
export type Balances = Record<'wallets' | 'stock' | 'points', Record<string, number>>;

const HERE = join(import.meta.dirname, '..');
const COLUMNS = {
  wallets: ['seller', 'cents'],
  stock: ['sku', 'quantity'],
  points: ['member', 'points'],
} as const;

const KEYS = `assent() { node '${ROOT}/dist/cli/main.js' signing-key "$@"; }
assent create cluster-keys.json
audiences="http://127.0.0.1:$SHOP_PORT,$WALLET_URL,$INVENTORY_URL,$LOYALTY_URL"
assent export cluster-keys.json --worker shop --audience "$audiences" > shop-keys.json
assent export cluster-keys.json --audience "$WALLET_URL" > wallet-keys.json
assent export cluster-keys.json --audience "$INVENTORY_URL" > inventory-keys.json
assent export cluster-keys.json --audience "$LOYALTY_URL" > loyalty-keys.json`;

/** Builds copies, so that the checkout stays clean. */
async function buildServices(folder: string): Promise<void> {
  const filter = (path: string): boolean => !/^(target|\..*)$/.test(basename(path));
  for (const path of ['../../../sdk/java', 'inventory', 'loyalty'])
    cpSync(join(HERE, path), join(folder, basename(path)), { recursive: true, filter });
  await inGoWallet(`go build -o '${folder}/wallet'`);
  await shell(
    'mvn -B -q -f java install -Dmaven.test.skip; mvn -B -q -f inventory package',
    folder,
  );
}

async function startDatabases(opening: Balances) {
  const [postgres, mySql] = await Promise.all([startPostgreSql(), startMySql()]);
  for (const server of [postgres, mySql])
    if (server.kind !== 'skipped') onTestFinished(() => server.stop());
  if (postgres.kind === 'skipped') throw new Error(postgres.reason);
  if (mySql.kind === 'skipped') throw new Error(mySql.reason);
  const [pgPool, mySqlPool] = [
    new pg.Pool({ connectionString: postgres.url }),
    mysql.createPool(mySql.url),
  ];
  for (const pool of [pgPool, mySqlPool]) onTestFinished(() => pool.end());
  const tables = Object.keys(COLUMNS) as (keyof Balances)[];
  const query = async (table: keyof Balances, sql: string): Promise<unknown> =>
    table === 'stock' ? (await mySqlPool.query(sql))[0] : (await pgPool.query(sql)).rows;
  for (const table of tables) {
    const [key, value] = COLUMNS[table];
    const rows = Object.entries(opening[table]).map(([id, amount]) => `('${id}', ${amount})`);
    await query(table, `CREATE TABLE ${table} (${key} VARCHAR(64) PRIMARY KEY, ${value} BIGINT)`);
    await query(table, `INSERT INTO ${table} VALUES ${rows.join()}`);
  }

  async function balances(): Promise<Balances> {
    const found: Balances = { wallets: {}, stock: {}, points: {} };
    for (const table of tables) {
      const [key, value] = COLUMNS[table];
      for (const row of (await query(table, `TABLE ${table}`)) as Record<string, string>[])
        found[table][row[key]!] = Number(row[value]);
    }
    return found;
  }
  const env = {
    DATABASE_URL: postgres.url,
    SPRING_DATASOURCE_URL: `jdbc:mysql://127.0.0.1:${mySql.port}/${mySql.database}`,
    SPRING_DATASOURCE_USERNAME: mySql.user,
    SPRING_DATASOURCE_PASSWORD: mySql.password,
  };
  return { balances, env };
}

export async function deploy(opening: Balances) {
  const folder = await temporaryFolder('cross-language');
  onTestFinished(() => rmSync(folder, { recursive: true }));
  await buildServices(folder);
  const databases = await startDatabases(opening);
  const cluster = await LocalCluster.create({ nodes: 3 });
  onTestFinished(() => cluster.destroy());
  const [shopPort, goPort = 0, javaPort = 0, pythonPort = 0] = await freePorts(4);
  const proxies = {
    go: new FaultyProxy(goPort, new Prng('go')),
    java: new FaultyProxy(javaPort, new Prng('java')),
    python: new FaultyProxy(pythonPort, new Prng('python')),
  };
  const env = {
    ...process.env,
    ...databases.env,
    ASSENT_URLS: cluster.nodes.map(({ url }) => url).join(),
    PYTHONPATH: join(PYTHON_SDK, 'src'),
    SHOP_PORT: String(shopPort),
    WALLET_PORT: String(goPort),
    INVENTORY_PORT: String(javaPort),
    UVICORN_PORT: String(pythonPort),
    WALLET_URL: await proxies.go.listen(),
    INVENTORY_URL: await proxies.java.listen(),
    LOYALTY_URL: await proxies.python.listen(),
  };
  await shell(KEYS, folder, env);
  const collector = await startCollector();
  for (const { settings } of cluster.nodes) {
    settings['tracing.endpoint'] = collector;
    settings['participants.signingKeysFile'] = join(folder, 'cluster-keys.json');
  }
  await cluster.startAll();
  const jar = ['java', '-XX:TieredStopAtLevel=1', '-jar', 'inventory/target/inventory-1.jar'];
  const uvicorn = [PYTHON, '-B', '-m', 'uvicorn', '--app-dir', 'loyalty', 'main:app'];
  const tsx = [process.execPath, '--import', join(ROOT, 'node_modules/tsx/dist/loader.mjs')];
  const services = {
    go: new Service([join(folder, 'wallet')], folder, env),
    java: new Service(jar, folder, env, 'Started Inventory'),
    python: new Service(uvicorn, folder, env, 'Uvicorn running'),
    worker: new Service([...tsx, join(HERE, 'shop.ts')], folder, env),
  };
  for (const service of Object.values(services)) await service.start();
  const callback = `http://127.0.0.1:${shopPort}/callback`;
  return { folder, cluster, services, proxies, callback, balances: databases.balances };
}
