// A node takes the place of dtm in dtm's own Helm chart: its argument, its configuration, its probe.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { ROOT } from '../../../support/pattern-pages.ts';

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
  expect(first.seen.log).toContain('a new single-node cluster');
  await first.kill();

  const second = start();
  await expect.poll(status('dtmsvr/query?gid=g')).toBe(200);
  const found = await (await fetch(`${api}/dtmsvr/query?gid=g`)).json();
  expect(found).toMatchObject({ transaction: { status: 'succeed' } });
  expect(second.seen.log).not.toContain('a new single-node cluster');
});

it('makes no cluster of its own where replicas of dtm would share a store', async () => {
  const { seen, ended } = (await pod('mysql')).start();
  expect(await ended).toEqual([65, null]);
  expect(seen.log).toContain('is not formatted');
});
