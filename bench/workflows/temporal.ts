// Temporal's server, built from the Go module that peers/temporal/go.mod pins, on PostgreSQL with fsync.
// Three nodes are three servers, and a database whose commits wait for one of its two standbys.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ServerProcess, temporaryFolder } from '../../test/sdk/databases/server-process.ts';
import type { SqlServer } from '../../test/sdk/databases/types.ts';
import { freePort } from '../../test/support/free-ports.ts';
import { buildGo, goModule } from '../lib/go.ts';
import { runSql, startDatabase } from './postgresql.ts';
import { pinnedVersion } from './python.ts';
import type { StartServers } from './servers.ts';

const MODULE = join(import.meta.dirname, 'peers/temporal');
const SERVER = 'go.temporal.io/server';
/** Enough that workflows rarely wait for a shard's lock. Idle shards cost CPU. */
const HISTORY_SHARDS = 16;
const SERVICES = ['frontend', 'history', 'matching', 'worker'];
const UNLIMITED = 1_000_000;

const DYNAMIC_CONFIG = {
  'frontend.enableServerVersionCheck': false,
  'system.enableEagerWorkflowStart': true,
  // One worker polls.
  'matching.numTaskqueueReadPartitions': 1,
  'matching.numTaskqueueWritePartitions': 1,
  'frontend.rps': UNLIMITED,
  'frontend.namespaceRPS': UNLIMITED,
  'frontend.persistenceMaxQPS': UNLIMITED,
  'history.rps': UNLIMITED,
  'history.persistenceMaxQPS': UNLIMITED,
  'matching.rps': UNLIMITED,
  'matching.persistenceMaxQPS': UNLIMITED,
};

/** The first build takes several minutes. */
export function buildTemporal(): Promise<string> {
  return buildGo(MODULE, `${SERVER}/cmd/server`, 'temporal-server');
}

/** The tables of Temporal's schema files, and the record of their version, which its server checks. */
async function createDatabase(server: SqlServer, source: string, name: string): Promise<void> {
  const folder = join(source, 'schema/postgresql/v12');
  const constant = name === 'visibility' ? 'VisibilityVersion' : 'Version';
  const versions = readFileSync(join(folder, 'version.go'), 'utf8');
  const version = new RegExp(`const ${constant} = "([\\d.]+)"`).exec(versions)?.[1] ?? '';
  await runSql(server, server.database, `CREATE DATABASE ${name}`);
  await runSql(
    server,
    name,
    readFileSync(join(folder, name, 'schema.sql'), 'utf8'),
    `CREATE TABLE schema_version AS
     SELECT 0 AS version_partition, '${name}'::text AS db_name, '${version}'::text AS curr_version`,
  );
}

async function configuration(database: SqlServer) {
  const store = (databaseName: string, maxConns: number) => ({
    sql: {
      pluginName: 'postgres12',
      databaseName,
      connectAddr: `${database.host}:${database.port}`,
      connectProtocol: 'tcp',
      user: database.user,
      password: database.password,
      maxConns,
      maxIdleConns: maxConns,
    },
  });
  const services: Record<string, { readonly rpc: { readonly grpcPort: number } }> = {};
  for (const name of SERVICES) {
    const ports = { grpcPort: await freePort(), membershipPort: await freePort() };
    const rpc = { ...ports, bindOnLocalHost: true };
    services[name] = { rpc };
  }
  const port = services['frontend']?.rpc.grpcPort ?? 0;
  const active = { enabled: true, initialFailoverVersion: 1, rpcAddress: `127.0.0.1:${port}` };
  const settings = {
    log: { stdout: true, level: 'error' },
    persistence: {
      defaultStore: 'default',
      visibilityStore: 'visibility',
      numHistoryShards: HISTORY_SHARDS,
      datastores: { default: store('temporal', 20), visibility: store('visibility', 5) },
    },
    global: { membership: { broadcastAddress: '127.0.0.1' } },
    services,
    clusterMetadata: {
      failoverVersionIncrement: 10,
      masterClusterName: 'active',
      currentClusterName: 'active',
      clusterInformation: { active },
    },
    dynamicConfigClient: { filepath: 'dynamic.yaml', pollInterval: '1h' },
  };
  return { port, settings };
}

export const startTemporal: StartServers = async (nodes, defer) => {
  const binary = await buildTemporal();
  const { folder, version } = await goModule(MODULE, SERVER);
  const { primary, processes } = await startDatabase(nodes, defer);
  for (const name of ['temporal', 'visibility']) await createDatabase(primary, folder, name);
  const dynamic = Object.entries(DYNAMIC_CONFIG).map(([key, value]) => [key, [{ value }]]);
  const addresses: string[] = [];
  while (addresses.length < nodes) {
    const directory = await temporaryFolder('bench-temporal');
    const { port, settings } = await configuration(primary);
    await writeFile(join(directory, 'temporal.yaml'), JSON.stringify(settings));
    await writeFile(join(directory, 'dynamic.yaml'), JSON.stringify(Object.fromEntries(dynamic)));
    const server = await ServerProcess.start({
      binary,
      parameters: ['--config-file', 'temporal.yaml', '--allow-no-auth', 'start'],
      port,
      directory,
      stopSignal: 'SIGKILL',
    });
    defer(() => server.stop());
    processes.push(server);
    addresses.push(`127.0.0.1:${port}`);
  }
  return { version: version.slice(1), addresses, pids: processes.map(({ pid }) => pid ?? 0) };
};

export const startTemporalPython: StartServers = async (nodes, defer) => {
  const servers = await startTemporal(nodes, defer);
  return { ...servers, version: `${pinnedVersion('temporalio')} on server ${servers.version}` };
};
