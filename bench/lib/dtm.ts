// dtm itself, built from the version that bench/lib/dtm/go.mod pins, on a store of its own on this machine.

import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import {
  findBinary,
  ServerProcess,
  temporaryFolder,
} from '../../test/sdk/databases/server-process.ts';
import { freePort } from '../../test/support/free-ports.ts';
import { buildGo, goModule } from './go.ts';

const MODULE = join(import.meta.dirname, 'dtm');

/** A dtm program to measure instead. */
const GIVEN_BINARY = process.env['ASSENT_BENCH_DTM'];

/** MariaDB's defaults would refuse dtm's 500 connections, and read the indexes from disk. */
export const MARIADB_OPTIONS = [
  '--max-connections=1000',
  '--innodb-buffer-pool-size=2G',
  '--innodb-log-file-size=1G',
];

export type DtmStore = 'bolt' | 'redis' | 'redis-always';

export interface RunningDtm {
  readonly url: string;
  readonly grpcAddress: string;
  readonly version: string;
  readonly server: ServerProcess;
  /** Undefined: the store is inside the server. */
  readonly store: ServerProcess | undefined;
}

export async function dtmBinary(): Promise<string> {
  return GIVEN_BINARY ?? (await buildGo(MODULE, '.', 'dtm'));
}

/** The statements with which dtm's users create its tables on MySQL. */
export async function dtmMysqlSchema(): Promise<string> {
  const { folder } = await goModule(MODULE, 'github.com/dtm-labs/dtm');
  return readFileSync(join(folder, 'sqls/dtmsvr.storage.mysql.sql'), 'utf8');
}

/** Appends every change to a file. With `everysec`, up to a second of them can be lost. */
export async function startRedis(
  appendfsync: 'everysec' | 'always',
): Promise<{ readonly server: ServerProcess; readonly port: number }> {
  const binary = findBinary(['redis-server']);
  if (binary === undefined) throw new Error('no redis-server');
  const directory = await temporaryFolder('bench-redis');
  const port = await freePort();
  const server = await ServerProcess.start({
    binary,
    parameters: [
      ...['--port', `${port}`, '--bind', '127.0.0.1', '--dir', directory],
      ...['--save', '', '--appendonly', 'yes', '--appendfsync', appendfsync],
    ],
    port,
    directory,
    stopSignal: 'SIGTERM',
  });
  return { server, port };
}

/** `store`: the section `Store` of its settings. */
export async function startDtmServer(store: object): Promise<Omit<RunningDtm, 'store'>> {
  const binary = await dtmBinary();
  const directory = await temporaryFolder('bench-dtm');
  const [port, grpcPort, jsonRpcPort] = [await freePort(), await freePort(), await freePort()];
  const config = join(directory, 'dtm.yml');
  const ports = { HttpPort: port, GrpcPort: grpcPort, JsonRpcPort: jsonRpcPort };
  // At the default level it writes lines for every request.
  await writeFile(config, JSON.stringify({ ...ports, LogLevel: 'warn', Store: store }, null, 2));
  const parameters = ['-c', config];
  return {
    url: `http://127.0.0.1:${port}`,
    grpcAddress: `127.0.0.1:${grpcPort}`,
    version: GIVEN_BINARY === undefined ? pinnedVersion() : basename(GIVEN_BINARY),
    server: await ServerProcess.start({
      binary,
      parameters,
      port,
      directory,
      stopSignal: 'SIGTERM',
    }),
  };
}

export async function startDtm(store: DtmStore): Promise<RunningDtm> {
  if (store === 'bolt')
    return { ...(await startDtmServer({ Driver: 'boltdb' })), store: undefined };
  const { server, port } = await startRedis(store === 'redis' ? 'everysec' : 'always');
  try {
    const dtm = await startDtmServer({ Driver: 'redis', Host: '127.0.0.1', Port: port });
    return { ...dtm, store: server };
  } catch (error) {
    await server.stop();
    throw error;
  }
}

function pinnedVersion(): string {
  const pinned = /dtm-labs\/dtm (v\S+)/.exec(readFileSync(join(MODULE, 'go.mod'), 'utf8'));
  return pinned?.[1] ?? 'of unknown version';
}
