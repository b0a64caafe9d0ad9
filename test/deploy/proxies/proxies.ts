// A real HAProxy and a real nginx with the files of deploy/proxies. Only addresses, paths, the user and the pace of checks are changed.

import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client, credentials } from '@grpc/grpc-js';
import { grpcMethods } from '../../support/dtm-grpc.ts';
import { freePort } from '../../support/free-ports.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { stopProcess } from '../../support/processes.ts';
import { until } from '../../unit/server/real-nodes.ts';
import { tool } from '../tools.ts';
import { nginxConfig } from './nginx.ts';

export const PROXIES = ['haproxy', 'nginx'] as const;
export type ProxyName = (typeof PROXIES)[number];
type Ports = Readonly<Record<'httpPort' | 'grpcPort', number>>;

export interface RunningProxy {
  readonly url: string;
  /** Resolves with `OK`, or with the error as a text. */
  submitByGrpc(message: object): Promise<string>;
  log(): string;
  stop(): Promise<void>;
}

const SUBMIT = grpcMethods('dtmgimp.proto', 'dtmgimp.Dtm')['Submit'];

function adapted(file: string, own: Ports, nodes: readonly Ports[]): string {
  const address = (ports: Ports | undefined, usual: string) =>
    `127.0.0.1:${String(usual === '36789' ? ports?.httpPort : ports?.grpcPort)}`;
  return readFileSync(join(ROOT, 'deploy/proxies', file), 'utf8')
    .replace(/10\.0\.0\.(\d):(\d+)/g, (_, id: string, port: string) =>
      address(nodes[Number(id) - 1], port),
    )
    .replace(/(?<=bind |listen ):?(\d+)/g, (_, port: string) => address(own, port))
    .replace(/^ +(user|group) .*\n/gm, '')
    .replace('/dev/log', 'stdout')
    .replace('/var/log/nginx/', '')
    .replace('inter 1s', 'inter 100ms');
}

export async function startProxy(name: ProxyName, nodes: readonly Ports[]): Promise<RunningProxy> {
  const folder = mkdtempSync(join(tmpdir(), 'assent-proxy-'));
  const own = { httpPort: await freePort(), grpcPort: await freePort() };
  writeFileSync(join(folder, 'haproxy.cfg'), adapted('haproxy.cfg', own, nodes));
  writeFileSync(join(folder, 'assent.conf'), adapted('nginx.conf', own, nodes));
  writeFileSync(join(folder, 'assent-common.conf'), adapted('nginx-common.conf', own, nodes));
  writeFileSync(join(folder, 'nginx.conf'), nginxConfig('include assent.conf;'));
  const args =
    name === 'haproxy' ? ['-f', 'haproxy.cfg'] : ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'];
  const child = spawn(tool(name), args, { cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] });
  let said = '';
  child.stderr.on('data', (piece: Buffer) => {
    said += piece.toString();
  });
  const url = `http://127.0.0.1:${own.httpPort}`;
  const client = new Client(`127.0.0.1:${own.grpcPort}`, credentials.createInsecure());
  const stop = async () => {
    client.close();
    await stopProcess(child);
    rmSync(folder, { recursive: true });
  };
  try {
    await until(() =>
      fetch(`${url}/livez`).then(
        ({ ok }) => ok,
        () => false,
      ),
    );
  } catch (cause) {
    await stop();
    throw new Error(`${name} does not serve: ${said.slice(0, 2000)}`, { cause });
  }
  const submitByGrpc = (message: object) =>
    new Promise<string>((resolve) => {
      if (SUBMIT === undefined) throw new Error('there is no method Submit');
      const { path, requestSerialize, responseDeserialize } = SUBMIT;
      client.makeUnaryRequest(path, requestSerialize, responseDeserialize, message, (error) =>
        resolve(error?.message ?? 'OK'),
      );
    });
  return { url, submitByGrpc, log: () => said, stop };
}
