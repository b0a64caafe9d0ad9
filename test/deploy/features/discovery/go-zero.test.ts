// A real go-zero service (go-zero/main.go) finds a node and is found by it, through the real etcd and the real Consul.

import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePort } from '../../../support/free-ports.ts';
import { startCluster } from '../../../unit/server/real-nodes.ts';
import { tool } from '../../tools.ts';
import { startConsul } from './real-consul.ts';
import { startEtcd } from './real-etcd.ts';

const run = promisify(execFile);
const folder = mkdtempSync(join(tmpdir(), 'assent-go-zero-'));
const program = join(folder, 'go-zero');
/** go-zero refuses the etcd 3.4 of Debian and conda-forge. */
const newEtcd = join(folder, 'etcd');
/** go-zero brings the client of Kubernetes, which takes minutes to compile. */
const BUILD_MS_MAX = 900_000;

beforeAll(async () => {
  const env = {
    ...process.env,
    GOFLAGS: '-mod=readonly -buildvcs=false',
    GOTOOLCHAIN: 'local',
    GOWORK: 'off',
  };
  const build = (output: string, name: string) =>
    run(tool('go'), ['build', '-C', join(import.meta.dirname, 'go-zero'), '-o', output, name], {
      env,
    });
  await build(program, '.');
  await build(newEtcd, 'go.etcd.io/etcd/server/v3');
}, BUILD_MS_MAX);

afterAll(() => rmSync(folder, { recursive: true }));

it.each([
  ['etcd', () => startEtcd('http', newEtcd), /^etcd:\/\/\/[\d.:]+\?key=stock\.rpc$/],
  ['consul', startConsul, /^consul:.*\?wait=14s$/],
] as const)('through %s, sagas succeed and roll back', async (kind, start, built) => {
  const { address } = await start();
  const cluster = await startCluster([1], {
    'MicroService.Driver': 'dtm-driver-gozero',
    'MicroService.Target': `${kind}://${address}/dtmservice`,
  });
  onTestFinished(cluster.close);
  const node = await cluster.leader();
  await expect.poll(() => node.metric('assent_etcd_registered'), { timeout: 60_000 }).toBe(1);
  const own = `127.0.0.1:${await freePort()}`;
  const { stdout } = await run(program, [kind, address, own], { timeout: 150_000 });
  expect(stdout.trim().split('\n')).toEqual([
    ...[`direct:///${own}`, 'good-0 Take', 'good-0 OK'],
    ...[expect.stringMatching(built) as unknown, 'good-1 Take', 'good-1 OK'],
    ...[`${kind}://${address}/stock.rpc`, 'good-2 Take', 'good-2 OK'],
    ...['bad Take', 'bad Refuse', 'bad Undo', 'bad Undo', 'bad Aborted'],
  ]);
});
