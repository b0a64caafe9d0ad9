// A node takes the place of dtm in dtm's own Helm chart: its argument, its configuration, its probe.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { fieldOf, lineWith } from '../../../support/wording.ts';

async function pod(driver: string) {
  const cwd = mkdtempSync(join(tmpdir(), 'assent-chart-'));
  onTestFinished(() => rmSync(cwd, { recursive: true, force: true }));
  const file = join(cwd, 'config.yaml');
  writeFileSync(file, `Store: # a comment\n  Driver: '${driver}' # and no final newline`);
  const [http, grpc, peer] = (await freePorts(3)).map(String);
  // Only because the pod's ports may be taken on this machine.
  const env = { HTTP_PORT: http, GRPC_PORT: grpc, ASSENT_LISTEN__PEER_PORT: peer };
  const start = () => {
    const program = join(ROOT, 'dist/server/assent-node.cjs');
    const child = spawn(process.execPath, [program, `-c=${file}`], { cwd, env });
    const seen = { log: '' };
    child.stderr.on('data', (piece) => (seen.log += String(piece)));
    const ended = once(child, 'close');
    const kill = async () => {
      child.kill('SIGKILL');
      await ended;
    };
    onTestFinished(kill);
    return { seen, ended, kill };
  };
  return { start, api: `http://127.0.0.1:${http}/api` };
}

const warningsOfNewCluster = (log: string): string[] =>
  log
    .split('\n')
    .filter((line) => /"level":"warn".*"clusterId":.*"file":/.test(line))
    .map((line) => fieldOf(line, 'msg'));

it('starts on bolt, warns that it is new, and keeps its data over a restart', async () => {
  const { start, api } = await pod('boltdb');
  const status = (path: string, init?: RequestInit) => () =>
    fetch(`${api}/${path}`, init).then(
      (response) => response.status,
      () => 0,
    );
  const first = start();
  await expect.poll(status('ping')).toBe(200);
  const steps = [{ action: `${api}/ping`, compensate: '' }];
  const body = JSON.stringify({
    gid: 'g',
    trans_type: 'saga',
    steps,
    payloads: [''],
    wait_result: true,
  });
  await expect.poll(status('dtmsvr/submit', { method: 'POST', body })).toBe(200);
  expect(warningsOfNewCluster(first.seen.log)).toMatchInlineSnapshot(`
    [
      "the data directory was empty, so this is a new single-node cluster without transactions; keep the directory on a persistent volume, and run only one replica",
    ]
  `);
  await first.kill();

  const second = start();
  await expect.poll(status('dtmsvr/query?gid=g')).toBe(200);
  const found = await (await fetch(`${api}/dtmsvr/query?gid=g`)).json();
  expect(found).toMatchObject({ transaction: { status: 'succeed' } });
  expect(warningsOfNewCluster(second.seen.log)).toEqual([]);
});

it('makes no cluster of its own where replicas of dtm would share a store', async () => {
  const { seen, ended } = (await pod('mysql')).start();
  expect(await ended).toEqual([65, null]);
  expect(lineWith(seen.log, 'assent-node: ')).toMatchInlineSnapshot(
    `"assent-node: data is not formatted. To try Assent on one node, use --dev. To bootstrap a new cluster, set cluster.expect and cluster.seeds and create the bootstrap file, or run --format --cluster-id … --voters 1=…,2=… once with the same settings. If this node lost its data, do not format it, because it would forget its votes and acknowledged entries: start it with cluster.join: true, and run "assent member replace""`,
  );
});
