// Three nodes with the security that `assent init` sets up. The first restores a full store, and the others join it.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CLUSTER_VERSION_MAX, CLUSTER_VERSION_MIN } from '../../src/raft/index.ts';
import { ServerProcess, temporaryFolder } from '../../test/sdk/databases/server-process.ts';
import { freePorts } from '../../test/support/free-ports.ts';
import { until } from '../../test/support/local-cluster.ts';
import { v1At } from '../../test/support/v1.ts';
import { writeBackupOf } from '../lib/stored-sagas.ts';
import type { Deployment, Stage } from './stage.ts';

const MAIN = join(import.meta.dirname, '../../dist/server/main.js');
const READY_MS_MAX = 600_000;
const DAY_MS = 86_400_000;

interface Node {
  readonly main: string;
  readonly directory: string;
  readonly httpPort: number;
  readonly url: string;
  readonly grpcAddress: string;
  readonly peerAddress: string;
  readonly flags: readonly string[];
}

async function makeNode(stage: Stage, main: string, adminToken: string): Promise<Node> {
  const directory = await temporaryFolder('node');
  const [httpPort = 0, grpcPort = 0, peerPort = 0] = await freePorts(3);
  const peerAddress = `127.0.0.1:${await stage.distantPortOf(peerPort)}`;
  const file = (name: string): string => join(stage.certificates, name);
  const settings = [
    `node.dataDir=${join(directory, 'data')}`,
    'listen.host=127.0.0.1',
    `listen.httpPort=${httpPort}`,
    `listen.grpcPort=${grpcPort}`,
    `listen.peerPort=${peerPort}`,
    `listen.advertisedAddress=${peerAddress}`,
    'security.profile=strict',
    `security.adminToken=${adminToken}`,
    `tls.certificatesFile=${file('api.pem')}`,
    `tls.privateKeyFile=${file('api-key.pem')}`,
    `peerTls.certificatesFile=${file('peer.pem')}`,
    `peerTls.privateKeyFile=${file('peer-key.pem')}`,
    `peerTls.authoritiesFile=${file('authority.pem')}`,
    'egress.allow=127.0.0.1',
    ...stage.options.settings,
  ];
  const flags = settings.map((setting) => `--${setting}`);
  const [url, grpcAddress] = [`https://127.0.0.1:${httpPort}`, `127.0.0.1:${grpcPort}`];
  return { main, directory, httpPort, url, grpcAddress, peerAddress, flags };
}

async function restore(
  { main, directory, peerAddress, flags }: Node,
  count: number,
): Promise<void> {
  const backup = join(directory, 'backup');
  const firstExpiryMs = Date.now() + DAY_MS;
  // A reference is usually the previous release, which may not open the newest format.
  const version = main === MAIN ? CLUSTER_VERSION_MAX : CLUSTER_VERSION_MIN;
  await writeBackupOf(backup, { count, perSecond: 1_000, firstExpiryMs, isLive: false }, version);
  const words = [
    'data',
    'restore',
    backup,
    '--accept-data-loss',
    '--node.id=1',
    `--cluster.peers=1=${peerAddress}`,
  ];
  await promisify(execFile)(process.execPath, [main, ...words, ...flags]);
  rmSync(backup);
}

/** Resolves to its pid. */
async function start(stage: Stage, { main, directory, httpPort, flags }: Node): Promise<number> {
  const server = await ServerProcess.start({
    binary: process.execPath,
    parameters: [main, '--cluster.join=true', ...flags],
    port: httpPort,
    directory,
    stopSignal: 'SIGKILL',
  });
  stage.atEnd(() => server.stop());
  return server.pid ?? 0;
}

export async function deployAssent(stage: Stage, main = MAIN): Promise<Deployment> {
  const adminToken = randomBytes(32).toString('hex');
  const admin = { authorization: `Bearer ${adminToken}` };
  const first = await makeNode(stage, main, adminToken);
  const others = [await makeNode(stage, main, adminToken), await makeNode(stage, main, adminToken)];
  await restore(first, stage.options.stored);
  const pids = [await start(stage, first)];
  const v1 = v1At(first.url);
  await until('a leader', READY_MS_MAX, () => v1('GET /v1/members', {}, admin));
  await v1('POST /v1/quarantine/release', {}, admin);
  for (const node of others) {
    pids.push(await start(stage, node));
    const add = () => v1('POST /v1/members', { address: node.peerAddress }, admin);
    await until('a new voter', READY_MS_MAX, add);
    const isReady = async () => (await fetch(`${node.url}/readyz`)).ok || undefined;
    await until('a ready node', READY_MS_MAX, isReady);
  }
  const { secret } = await v1('POST /v1/tokens', { name: 'load', role: 'service' }, admin);
  const nodes = [first, ...others];
  const grpcAddresses = nodes.map(({ grpcAddress }) => grpcAddress);
  return { urls: nodes.map(({ url }) => url), grpcAddresses, token: secret ?? '', pids };
}
