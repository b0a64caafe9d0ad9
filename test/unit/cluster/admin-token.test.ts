// The admin token of a local cluster on a system without /proc. No node runs: a program that prints its token
// stands for the CLI.

import { spawn, spawnSync } from 'node:child_process';
import {
  chmodSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';

const CLUSTER = join(import.meta.dirname, '../../../cluster');

let root: string;
let node: string;
let tokenFile: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'assent-admin-token-'));
  const filter = (path: string) => path !== join(CLUSTER, 'data');
  cpSync(CLUSTER, join(root, 'cluster'), { recursive: true, filter });
  node = join(root, 'cluster/data/node-1');
  tokenFile = join(root, 'cluster/data/admin-token');
  for (const folder of [join(node, 'data'), join(root, 'dist/cli')])
    mkdirSync(folder, { recursive: true });
  writeFileSync(join(root, 'dist/cli/main.js'), 'console.log(process.env.ASSENT_TOKEN ?? "none")');
  writeFileSync(join(node, 'node.yaml'), 'HttpPort: 1\n');
  writeFileSync(join(node, 'node.id'), '1\n');
  writeFileSync(join(node, 'data/identity'), '');
  return () => rmSync(root, { recursive: true });
});

function shell(script: string, system = 'darwin24') {
  const env = { PATH: process.env['PATH'], OSTYPE: system };
  return spawnSync('bash', ['-ec', script], { cwd: root, env, encoding: 'utf8' });
}

it('only its owner has access to a new token', () => {
  expect(shell('umask 0; source cluster/lib.sh; prepare_admin_token').status).toBe(0);
  expect(statSync(tokenFile)).toMatchObject({ mode: 0o10_0600, size: 65 });
});

it.each([
  ['', 0o600, 'is empty or unreadable'],
  ['secret', 0o640, 'other users have access'],
  ['secret', 0o602, 'other users have access'],
])('no node starts with the token %j in a file of mode %o', (token, mode, problem) => {
  writeFileSync(tokenFile, token);
  chmodSync(tokenFile, mode);
  const { status, stderr } = shell('cluster/start.sh 1');
  expect(stderr).toContain(problem);
  expect(status).toBe(1);
});

it('the CLI gets the token only for its own running nodes', () => {
  writeFileSync(tokenFile, 'secret');
  const tokenOf = (command: string) => shell(command, 'linux').stdout.trim();
  expect(tokenOf('cluster/assent top')).toBe('none');

  const running = spawn('bash', ['-c', 'read -r', join(node, 'node.yaml')]);
  onTestFinished(() => void running.kill());
  writeFileSync(join(node, 'node.pid'), `${running.pid}`);
  expect(tokenOf('cluster/assent top')).toBe('secret');
  expect(tokenOf('ASSENT_TOKEN=own cluster/assent top')).toBe('own');
  for (const flag of ['--endpoints a', '--endpoints=a', '--cluster-dir a', '--cert a'])
    expect(tokenOf(`cluster/assent top ${flag}`), flag).toBe('none');
  for (const name of ['ASSENT_ENDPOINTS', 'ASSENT_CLUSTER_DIR'])
    expect(tokenOf(`${name}=a cluster/assent top`), name).toBe('none');
});
