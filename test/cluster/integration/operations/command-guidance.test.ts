// What the command and the scripts tell somebody who does not know them yet.

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { assent, launch } from '../../../support/command.ts';
import { lineWith, masked, timeless, wordingOf } from '../../../support/wording.ts';
import { ADMIN_TOKEN } from '../../../unit/server/access/authorizers.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { newAuthority } from '../lib/ca.ts';
import { ScriptCluster } from '../lib/script-cluster.ts';

const service = createServer(({ url = '' }, response) => {
  response.writeHead(Number(url.slice(1, 4))).end('{}');
});
let host: string;
let cluster: RealCluster;
let node: RealNode;
let environment: Record<string, string>;

const run = (line: string, more = {}) => assent(line, { ...environment, ...more });

async function said(line: string): Promise<string> {
  const { stdout, stderr } = await run(line);
  return (stderr + stdout).replace(/\s+/g, ' ');
}

async function submit(gid: string, urls: string[]): Promise<void> {
  const steps = urls.map((action) => ({ action, compensate: '' }));
  const body = {
    gid,
    trans_type: 'saga',
    steps,
    payloads: urls.map(() => '{}'),
    retry_interval: 3600,
  };
  await expect.poll(async () => (await node.submit(body)).status).toBe(200);
}

beforeAll(async () => {
  await once(service.listen(0, '127.0.0.1'), 'listening');
  host = `127.0.0.1:${(service.address() as AddressInfo).port}`;
  cluster = await startCluster([1], {
    'security.adminToken': ADMIN_TOKEN,
    'transactions.requestTimeoutMs': '30s',
  });
  node = await cluster.leader();
  environment = {
    ASSENT_ENDPOINTS: `127.0.0.1:${node.config.listen.httpPort}`,
    ASSENT_TOKEN: ADMIN_TOKEN,
    NO_COLOR: '1',
  };
});
afterAll(async () => {
  service.closeAllConnections();
  service.close();
  await cluster.close();
});

async function stick(status: number): Promise<void> {
  await submit(`g${status}`, [`http://${host}/200`, `http://${host}/${status}?key=secret`]);
  await expect.poll(() => said(`txn explain g${status}`)).toContain(`returned ${status}`);
}

it('a filter finds a target however it is spelled, and says if it knows none', async () => {
  await stick(404);
  for (const name of [host, '127.0.0.1', `http://${host}/`, `HTTP://${host}/404?a`]) {
    expect(await said(`txn list --target ${name}`)).toContain('g404');
    expect(await said(`txn retry --target ${name} --dry-run`)).toContain('g404');
  }
  expect(await wordingOf(run('txn list --target bnak'), 6)).toMatchSnapshot();
  expect(await wordingOf(run(`txn list --target https://${host}`), 0)).toMatchSnapshot();
});

it('a wrong path is shown with the ways to put it right, and a warning only once', async () => {
  await stick(410);
  expect(await said('txn explain g410')).toMatch(
    /\/410 .*txn edit .* g410 02 action .*txn resolve/,
  );
  const edit = `txn edit g410 02 action --url http://${host}/200 --reason r --dry-run`;
  expect(timeless(await wordingOf(run(edit), 0))).toMatchInlineSnapshot(
    `"This would happen: The action of branch 02 gets another URL, at http://127.0.0.1:PORT. All other calls keep theirs. The transaction is tried again now. It calls http://127.0.0.1:PORT/200 in the place of http://127.0.0.1:PORT/410. Warning: A call to the old URL may have taken effect. Unless both URLs share a barrier, the work can be done twice. This was a dry run. Nothing was changed."`,
  );
  expect(await wordingOf(run('txn resolve g410 01 action --reason r --yes'), 0)).toMatchSnapshot();
  const { keyboard, ended } = launch('txn resolve g410 02 action --reason r', environment, {
    isTTY: true,
  });
  keyboard.write('y\n');
  const { stdout, stderr } = await ended;
  expect(stdout).toContain('Done.');
  expect((stderr + stdout).match(/Warning/g)).toHaveLength(1);
});

it('top counts the groups that it leaves out, and ends at q and at Ctrl-C', async () => {
  for (const status of [400, 401, 402, 403, 404, 405]) await stick(status);
  await expect.poll(() => said('top --once')).toContain('and 1 more group');
  for (const [key, code] of [
    ['q', 0],
    ['\x03', 130],
  ] as const) {
    const { keyboard, ended } = launch('top --interval 1h', environment, { isTTY: true });
    keyboard.write(key);
    expect(await ended).toMatchObject({ code });
  }
});

it('an error response is shown by its body, and an explanation says where to read it', async () => {
  await stick(500);
  await expect.poll(() => said('stuck --wide')).toContain(' answered 500: {}');
  expect(
    lineWith((await run('txn explain g500')).stdout, 'assent txn show g500'),
  ).toMatchInlineSnapshot(`"See the error:  assent txn show g500"`);
});

it('a retry names the open circuit or the pause that holds it back', async () => {
  const target = 'http://127.0.0.1:1';
  for (let at = 0; at < 8; at += 1) await submit(`down-${at}`, [target]);
  await expect.poll(() => said('txn retry down-0')).toContain(`the circuit of ${target} is open`);
  await said(`target pause ${target} --reason r --yes`);
  expect(await said('txn retry down-0')).toContain(`${target} is paused`);
});

it('the audit log shows where an anonymous actor was', async () => {
  await node.get(`/api/dtmsvr/subscribe?topic=t&url=http://${host}/200`);
  await expect.poll(() => said('audit list --wide')).toContain('anonymous at 127.0.0.1');
});

it('an error names the option, the token or the certificate that is wrong', async () => {
  expect(await wordingOf(run('txn list --error 404'), 2)).toMatchSnapshot();
  expect(await wordingOf(run('stuck', { ASSENT_TOKEN: 'wrong' }), 9)).toMatchSnapshot();
  const server = createTlsServer(newAuthority().api);
  onTestFinished(() => void server.close());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const endpoint = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await wordingOf(run(`stuck --endpoints ${endpoint}`), 3)).toMatchSnapshot();
});

it('the scripts send a token that is asked for, and refuse TLS before they touch a node', async () => {
  const scripts = await ScriptCluster.create({ ASSENT_TOKEN: ADMIN_TOKEN });
  onTestFinished(() => scripts.destroy());
  const ask = `(await import('./cluster/nodes.mjs')).ask({ pid: ${process.pid}, port: ${node.config.listen.httpPort} }, '/v1/tokens', { timeoutMs: 60000 })`;
  expect(
    await scripts.run(`node --input-type=module -e "console.log(String((await ${ask}).status))"`),
  ).toBe('200\n');
  mkdirSync(`${scripts.data}/node-1`, { recursive: true });
  const write = (text: string) =>
    writeFileSync(`${scripts.data}/node-1/node.yaml`, `HttpPort: 1\nGrpcPort: 2\n${text}\n`);
  write('tls:\n  certificatesFile: /a.pem');
  for (const script of ['restart.sh', 'status.sh', 'up.sh', 'start.sh new-1']) {
    const { code, output } = await scripts.attempt(script);
    const names = { DATA: scripts.data, SCRIPT: script.split(' ')[0]! };
    expect(masked(output, names)).toMatchInlineSnapshot(
      `"SCRIPT: nothing was done, because DATA/node-1/node.yaml turns on TLS, and these scripts speak only plain HTTP; see docs/operations/certificates.md"`,
    );
    expect(code).toBe(1);
  }
  write('tls: { certificatesFile: "" }\npeerTls:\n  certificatesFile: /a.pem');
  await scripts.run('source cluster/lib.sh; require_plain_http');
});

it('a rolling restart says that a node wants a token', async () => {
  const strict = await startCluster([1], {
    'security.adminToken': ADMIN_TOKEN,
    'security.profile': 'strict',
  });
  onTestFinished(() => strict.close());
  const { httpPort } = strict.nodes[0]!.config.listen;
  const scripts = await ScriptCluster.create();
  onTestFinished(() => scripts.destroy());
  const line = `node cluster/health.mjs 0 1,${httpPort},0,${process.pid},node-1`;
  let output = '';
  await expect
    .poll(async () => (output = (await scripts.attempt(line)).output))
    .toContain('ASSENT_TOKEN');
  expect(masked(output)).toMatchInlineSnapshot(
    `"node 1 needs an admin token in ASSENT_TOKEN; no node leads"`,
  );
});
