// One member of the real etcd. Tests read and write it with etcdctl, so nothing rests on the client under test.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFinished } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { until } from '../../../unit/server/real-nodes.ts';
import { tool } from '../../tools.ts';

export const pem = (name: string): string => join(ROOT, `test/support/fixtures/tls/${name}.pem`);

const flagsOf = (flags: object): string[] =>
  Object.entries(flags).map(([name, value]) => `--${name}=${String(value)}`);

/** It ends with the test. With `https` it wants a certificate of each client. */
export async function startEtcd(scheme: 'http' | 'https' = 'http', program = tool('etcd')) {
  const [address = '', peer = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const directory = mkdtempSync(join(tmpdir(), 'assent-etcd-'));
  const url = `${scheme}://${address}`;
  const isTls = scheme === 'https';
  const ofServer = flagsOf({
    'data-dir': directory,
    'listen-client-urls': url,
    'advertise-client-urls': url,
    'listen-peer-urls': `http://${peer}`,
    'heartbeat-interval': 10,
    'election-timeout': 100,
    'bcrypt-cost': 4,
    ...(isTls && {
      'cert-file': pem('server'),
      'key-file': pem('server-key'),
      'trusted-ca-file': pem('authority'),
      'client-cert-auth': true,
    }),
  });
  const ofClient = flagsOf({
    endpoints: url,
    'dial-timeout': '30s',
    'command-timeout': '30s',
    ...(isTls && { cacert: pem('authority'), cert: pem('client'), key: pem('client-key') }),
  });
  let child: ChildProcess | undefined;
  const ctl = async (...words: string[]): Promise<string> =>
    (await promisify(execFile)(tool('etcdctl'), [...ofClient, ...words])).stdout.trim();
  const start = async (): Promise<void> => {
    let log = '';
    child = spawn(program, ofServer, { stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr?.on('data', (chunk) => {
      log += String(chunk);
    });
    await until(async () => /serving (insecure )?client/.test(log), 60_000);
  };
  const destroy = async (): Promise<void> => {
    if (child?.kill('SIGKILL') === true) await once(child, 'exit');
    rmSync(directory, { recursive: true, force: true });
  };
  onTestFinished(destroy);
  await start();
  return {
    address,
    ctl,
    start,
    /** Kills it, and deletes its data. */
    destroy,
    freeze: () => child?.kill('SIGSTOP'),
    /** Each key, and then its value. */
    read: async (prefix: string) =>
      (await ctl('get', '--prefix', prefix)).split('\n').filter(Boolean),
    putLeased: async (key: string, value: string) => {
      const [, lease = ''] = (await ctl('lease', 'grant', '3600')).split(' ');
      await ctl('put', '--lease', lease, key, value);
    },
    requireUsers: async () => {
      await ctl('user', 'add', 'root:root');
      await ctl('auth', 'enable');
      ofClient.push('--user=root:root');
    },
  };
}
