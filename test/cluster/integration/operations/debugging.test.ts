// `assent log` and `assent debug bundle` against real nodes, also when these fail.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { expect, it, onTestFinished } from 'vitest';
import type { OutputOf } from '../../../../src/contract/command.ts';
import { assent } from '../../../support/command.ts';
import { trap } from '../../../support/guarded-callers.ts';
import { IdentityProvider } from '../../../support/identity-provider.ts';
import { masked } from '../../../support/wording.ts';
import { ADMIN_TOKEN, bearer } from '../../../unit/server/access/authorizers.ts';
import { ADMIN, send } from '../../../unit/server/access/clients.ts';
import { type RealNode, startCluster, until } from '../../../unit/server/real-nodes.ts';
import { ERROR, FAILURE, Participant } from '../lib/participant.ts';

/** Also in base64, at each of the three places in which it can begin. */
const CANARY = /canary|whsec_[\w+/]|Y2FuYXJ5|NhbmFye|jYW5hcn/i;

interface Manifest {
  readonly missing: OutputOf<'bundle'>['missing'];
  readonly files: readonly { readonly name: string; readonly sha256: string }[];
}

async function started(ids: number[], flags: Record<string, string> = {}) {
  const bank = await Participant.start();
  const cluster = await startCluster(ids, {
    'security.adminToken': ADMIN_TOKEN,
    'api.operationTimeoutMs': '30s',
    'transactions.requestTimeoutMs': '30s',
    'shutdown.handOverTimeoutMs': '100ms',
    ...flags,
  });
  onTestFinished(async () => {
    await bank.stop();
    await cluster.close();
  });
  return { bank, cluster };
}

function run(line: string, ...nodes: RealNode[]) {
  const endpoints = nodes.map(({ config }) => `127.0.0.1:${config.listen.httpPort}`);
  return assent(line, { ASSENT_ENDPOINTS: endpoints.join(), ASSENT_TOKEN: ADMIN_TOKEN });
}

/** It is unpacked by the system's tar, and compared with its manifest. */
async function bundleAt(node: RealNode, options: string) {
  const folder = mkdtempSync(join(tmpdir(), 'assent-bundle-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const { code, stderr } = await run(`debug bundle ${folder}/b.tar.gz ${options}`, node);
  expect(stderr).toBe('');
  const listed = execFileSync('tar', ['-xvzf', 'b.tar.gz'], { cwd: folder }).toString();
  const read = (name: string) => readFileSync(join(folder, 'assent-debug', name), 'utf8');
  const { files, missing } = JSON.parse(read('manifest.json')) as Manifest;
  for (const { name, sha256 } of files)
    expect(createHash('sha256').update(read(name)).digest('hex')).toBe(sha256);
  const names = ['manifest.json', ...files.map(({ name }) => name)];
  expect(listed).toBe(names.map((name) => `assent-debug/${name}\n`).join(''));
  return { code, read, names, missing: missing.map(({ part }) => part) };
}

function hasLogged({ logger }: RealNode, wanted: Record<string, unknown>): boolean {
  return logger.records.some(({ fields }) =>
    Object.entries(wanted).every(([name, value]) => fields[name] === value),
  );
}

it('following a gid tells its whole story across a change of leader, and nothing of others', async () => {
  const { bank, cluster } = await started([1, 2, 3]);
  const { nodes } = cluster;
  const first = await cluster.leader();
  const other = nodes.find((node) => node !== first)!;
  expect((await run('log level debug --gid g', other)).code).toBe(2);
  await until(async () => (await run('log level --gid g --reason lost', other)).code === 0);
  const steps = [{ action: bank.on('debit', ERROR), compensate: bank.url('undo') }];
  for (const gid of ['g', 'quiet'])
    await other.submit({ gid, trans_type: 'saga', steps, payloads: ['{}'], retry_interval: 1 });
  await until(async () => nodes.some((node) => hasLogged(node, { code: 'http_500' })));
  await other.v1('POST /v1/raft/transfer-leader', {}, ADMIN);
  bank.on('debit', FAILURE);
  await until(async () =>
    nodes.every((node) => hasLogged(node, { gid: 'g', type: 'saga', status: 'failed' })),
  );

  const { lines } = JSON.parse(
    (await run('log tail --gid g --limit 1000 --json', first)).stdout,
  ) as OutputOf<'logLines'>;
  const time = expect.stringMatching(/Z$/) as string;
  for (const line of [
    { msg: 'a request has arrived', op: 'submit', nodeId: other.id },
    { status: 'submitted' },
    { msg: 'a request has its outcome', outcome: 'success' },
    { msg: 'a call begins', target: bank.url('debit') },
    { msg: 'a call has ended', attempt: 1, code: 'http_500', nextTryAt: time },
    { msg: 'this node leads now, and takes over what is unfinished' },
    { msg: 'a call has ended', op: 'action', outcome: 'failure' },
    { status: 'aborting' },
    { msg: 'a call has ended', op: 'compensate', outcome: 'success' },
    { status: 'failed' },
  ])
    expect(lines).toContainEqual(
      expect.objectContaining({ ...line, module: 'txn', level: 'debug' }),
    );
  for (const node of nodes) {
    const told = node.logger.records.filter(({ level }) => level === 'debug');
    expect(new Set(told.map(({ fields }) => fields['gid']))).toEqual(new Set(['g']));
    expect(await node.metric('assent_log_lines_total{level="debug"}')).toBeGreaterThanOrEqual(
      told.length,
    );
  }
  const { records } = await first.v1('GET /v1/audit', { action: 'log.level' }, ADMIN);
  expect(records[0]).toMatchObject({ reason: 'lost', after: { gid: 'g', forMs: 600_000 } });

  const whole = await bundleAt(other, '--reason test');
  expect(whole).toMatchObject({ code: 0, missing: [] });
  for (const { id } of nodes)
    expect(whole.read(`node-${id}/log.jsonl`)).toContain(`"nodeId":${id},`);
}, 120_000);

it('the story has each decision before the calls that follow from it', async () => {
  const { bank, cluster } = await started([1], { 'logging.level': 'debug' });
  const node = cluster.nodes[0]!;
  const steps = [{ action: bank.on('debit', FAILURE), compensate: bank.url('undo') }];
  await node.submit({ gid: 'g', trans_type: 'saga', steps, payloads: ['{}'] });
  await until(async () => hasLogged(node, { status: 'failed' }));
  expect(
    node.logger.records
      .flatMap(({ fields, message }) => (fields['gid'] === 'g' ? message : []))
      .join('\n'),
  ).toMatch(
    /^a request has arrived\na transaction was accepted.*call begins.*call has ended.*decided: rollback.*call begins.*transaction has ended$/s,
  );
});

it('without a majority, levels change and a bundle is saved that says what is missing', async () => {
  const { cluster } = await started([1, 2, 3]);
  const leader = await cluster.leader();
  const [left, gone] = cluster.nodes.filter((node) => node !== leader) as [RealNode, RealNode];
  await Promise.all([left.node.stop(), gone.node.stop()]);
  await leader.node.stop();
  // These two cannot reach each other any more, but the command reaches both.
  const apart = {
    'cluster.peerOverrides': '1=127.0.0.1:1,2=127.0.0.1:2,3=127.0.0.1:3',
    'api.operationTimeoutMs': '200ms',
    'shutdown.drainTimeoutMs': '2s',
  };
  const one = await cluster.startAnother(apart, left);
  const two = await cluster.startAnother(apart, leader);

  const [changed, bundle, shown] = await Promise.all([
    run('log level raft=debug --json', one),
    bundleAt(one, '--timeout 1s'),
    run('log show --json', one, two),
  ]);
  const unanswered = ({ stdout }: { stdout: string }) =>
    (JSON.parse(stdout) as { nodes: { nodeId: number; problem: string | null }[] }).nodes.filter(
      ({ problem }) => problem !== null,
    );
  expect(changed.code).toBe(8);
  const ofTwo = unanswered(changed).find(({ nodeId }) => nodeId === two.id);
  expect(masked(ofTwo?.problem, { ASKED: String(one.id) })).toMatchInlineSnapshot(
    `"it does not answer node ASKED"`,
  );
  expect(one.logger.levels.allows('raft', 'debug')).toBe(true);
  expect(hasLogged(one, { to: 'raft=debug' })).toBe(true);
  expect(unanswered(shown)).toMatchObject([{ nodeId: gone.id }]);
  expect(bundle.code).toBe(8);
  expect(bundle.missing).toEqual(
    expect.arrayContaining([`node-${two.id}`, `node-${gone.id}`, 'cluster/stuck']),
  );
  expect(bundle.read(`node-${one.id}/health.json`)).toContain('"session": false');
}, 120_000);

it('no secret and no payload is in the debug lines, or in the bundle of an admin', async () => {
  const provider = await IdentityProvider.start();
  process.env['SOME_PASSWORD'] = 'canary';
  onTestFinished(async () => {
    delete process.env['SOME_PASSWORD'];
    await provider.close();
  });
  const flags: Record<string, string> = {
    ...provider.flags,
    'security.adminToken': ADMIN_TOKEN,
    'security.oidcClientSecret': 'canary',
    'cluster.secret': 'canary'.repeat(6),
    'discovery.driver': 'dtm-driver-gozero',
    'discovery.target': 'etcd://127.0.0.1:1/dtm?user=canary&password=canary',
    'discovery.consulToken': 'canary',
    'security.jwksUrl': 'http://127.0.0.1:8/keys?key=canary',
    's3.endpoint': 'http://127.0.0.1:8/canary',
    's3.accessKeyId': 'canary',
    's3.secretAccessKey': 'canary',
    's3.sessionToken': 'canary',
    'backup.destination': 's3://bucket',
    'alerts.webHook': 'http://a:canary@127.0.0.1:8/canary',
    'alerts.signingSecret': `whsec_${'canary'.repeat(6)}`,
    'tracing.endpoint': 'http://127.0.0.1:1/canary-collector',
    'tracing.headers': 'x-key=canary-tracing',
    'alerts.retryLimit': '1',
    'logging.level': 'debug',
  };
  const denied = `127.0.0.1:${(await trap()).port}`;
  const { bank, cluster } = await started([1], { ...flags, 'egress.deny': denied });
  const node = cluster.nodes[0]!;
  const location = `http://canary:canary@${denied}/?key=canary`;
  const url = (status: number) =>
    `${bank.on(`s${status}`, { status, body: 'canary', headers: { location } }).replace('//', '//canary:canary@')}?key=canary#canary`;
  const headers = { ...ADMIN, 'x-key': 'canary', 'user-agent': 'canary', cookie: 'a=canary' };
  const post = (name: string, body: object) =>
    send(node, `POST /api/dtmsvr/${name}?key=canary`, headers, body);
  const saga = (gid: string, action: string) => ({
    gid,
    trans_type: 'saga',
    steps: [{ action, compensate: url(200), data: 'canary' }],
    payloads: ['"canary"'],
    custom_data: '{"a":"canary"}',
    branch_headers: { 'x-canary': 'canary' },
    retry_interval: 1,
    wait_result: true,
  });
  const actions = [
    ...[200, 307, 409, 425, 500].map(url),
    'http://canary:canary@127.0.0.1:8/?canary',
  ];
  await node.v1('POST /v1/webhooks', { name: 'ledger', url: url(500) }, ADMIN);
  for (const [at, action] of actions.entries()) await post('submit', saga(`g${at}`, action));
  await post('submit', { ...saga('grpc', '127.0.0.1:8/a.B/C?canary'), protocol: 'grpc' });
  await post('submit', {
    ...saga('rpc', url(200).replace('?', '?method=canary&')),
    protocol: 'json-rpc',
  });
  await post('submit', saga('denied', location));
  await post('submit', { gid: 'wrong', trans_type: 'canary' });
  await post('prepare', {
    ...saga('msg', url(200)),
    trans_type: 'msg',
    query_prepared: url(500),
    timeout_to_fail: 1,
  });
  const tcc = { gid: 'tcc', trans_type: 'tcc' };
  await post('prepare', tcc);
  await post('registerBranch', {
    ...tcc,
    branch_id: '01',
    confirm: url(200),
    cancel: url(500),
    data: 'canary',
  });
  await post('abort', { ...tcc, rollback_reason: 'canary' });
  const flow = { gid: 'flow', trans_type: 'workflow' };
  await post('prepareWorkflow', {
    ...flow,
    query_prepared: url(500),
    retry_interval: 1,
    custom_data: `{"name":"canary","data":"${btoa('canary')}"}`,
  });
  await send(
    node,
    `GET /api/dtmsvr/subscribe?topic=t&remark=canary&url=${encodeURIComponent(url(200))}`,
    ADMIN,
  );
  await send(node, 'GET /v1/audit?canary', bearer('assent_canary'));
  const called = [...actions.map((_, at) => `g${at}`), 'rpc', 'msg', 'tcc', 'flow'];
  await expect
    .poll(() => called.filter((gid) => !hasLogged(node, { gid, attempt: 1 })), { timeout: 30_000 })
    .toEqual([]);
  await post('submit', {
    ...flow,
    req_extra: { status: 'failed', rollback_reason: 'canary', result: btoa('canary') },
  });
  await until(async () => node.logger.records.some(({ fields }) => 'alert' in fields));
  await node.v1('POST /v1/jobs', { action: 'retry', target: url(500) }, ADMIN);
  await node.v1('POST /v1/targets/{target}/pause', { target: url(500) }, ADMIN);
  await post('submit', { ...saga('held', url(200)), wait_result: false });
  await until(async () =>
    node.logger.records.some(({ message }) => message.startsWith('a call waits')),
  );
  for (const gid of called)
    expect((await send(node, `GET /api/dtmsvr/query?gid=${gid}`, ADMIN)).text, gid).toMatch(CANARY);

  await node.v1('POST /v1/webhooks', { name: 'chat', url: 'http://127.0.0.1:4/canary' }, ADMIN);
  const { code, names, read } = await bundleAt(node, '--profile 20ms');
  expect(code).toBe(0);
  expect(read('cluster/stuck.json')).toContain('http_500');
  expect(read('cluster/webhooks.json')).toContain('"url": "http://127.0.0.1:4"');
  expect(read('cluster/archive-and-backups.json')).toContain('s3://bucket');
  expect(JSON.parse(read('node-1/cpu.cpuprofile'))).toHaveProperty('samples');
  expect(read('node-1/log.jsonl')).not.toContain('droppedFields');
  for (const module of ['api', 'access', 'txn', 'raft', 'storage', 'egress', 'alerts'])
    expect(read('node-1/log.jsonl')).toMatch(new RegExp(`"level":"debug".*"module":"${module}"`));
  const seen = [
    ...names.flatMap((name) => read(name).split('\n')),
    ...node.logger.records.map((record) => inspect(record, { depth: 9 })),
  ];
  expect(seen.filter((text) => CANARY.test(text) || text.includes(ADMIN_TOKEN))).toEqual([]);
}, 120_000);
