// The same bytes go to a real dtm and to Assent. The responses, the calls that services get and the
// final status must agree. What differs on purpose is in docs/internals/protocol.md §12.

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import { buffer, text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { LocalCluster } from '../../support/local-cluster.ts';
import { deployDtm } from './dtm-deployment.ts';

const ANSWERS: Readonly<Record<string, readonly [number, string, object?]>> = {
  '/no': [409, ''],
  '/word': [200, '{"dtm_result":"FAILURE"}'],
  '/gbk': [200, '{}', { 'content-encoding': 'GBK' }],
  '/moved': [307, '', { location: Buffer.from('/扣款').toString('latin1') }],
};
const RESULT = '{"dtm_result":"SUCCESS"}';
/** A node takes HTTP/1.0 for a sign of a proxy, so the client counts as remote. dtm ignores tokens. */
const TOKEN = randomUUID();

let calls: object[] = [];
const service = createServer((request, response) => void serve(request, response));
async function serve(request: IncomingMessage, response: ServerResponse) {
  const { method, url, headers } = request;
  const body = (await buffer(request)).toString('hex');
  const seen = [headers.host, headers['content-type'], headers['x-tenant'], headers.authorization];
  calls.push({ method, url, body, seen });
  const [status, answer, more] = ANSWERS[url!.split('?')[0]!] ?? [200, RESULT];
  response.writeHead(status, { ...more }).end(answer);
}
let dtm: Awaited<ReturnType<typeof deployDtm>>;
let cluster: LocalCluster;

beforeAll(async () => {
  await once(service.listen(0, '127.0.0.1'), 'listening');
  [dtm, cluster] = await Promise.all([
    deployDtm('boltdb', { UpdateBranchSync: 1 }),
    LocalCluster.create({ nodes: 1 }),
  ]);
  cluster.nodes[0]!.settings['security.adminToken'] = TOKEN;
  cluster.nodes[0]!.settings['egress.allow'] = '127.0.0.1';
  await cluster.startAll();
  await cluster.leader();
});
afterAll(async () => {
  service.close().closeAllConnections();
  await Promise.all([dtm.destroy(), cluster.destroy()]);
});

/** The body is sent as it is, as curl does. */
async function send(url: string, target: string, body?: string, type = 'application/json') {
  const socket = connect(Number(new URL(url).port), '127.0.0.1');
  const length = `Content-Type: ${type}\r\nContent-Length: ${Buffer.byteLength(body ?? '')}`;
  const line = `${body === undefined ? 'GET' : 'POST'} /api/dtmsvr/${target} HTTP/1.0`;
  const headers = `Host: localhost\r\nAuthorization: Bearer ${TOKEN}\r\n${length}`;
  socket.write(`${line}\r\n${headers}\r\n\r\n${body ?? ''}`);
  const [head = '', content = ''] = (await text(socket)).split('\r\n\r\n');
  return { status: Number(head.split(' ')[1]), content };
}

type Request = readonly [route: string, body: string, type?: string];

const step = (action: string) => ({ action: `$URL${action}`, compensate: '$URL/undo' });
const head = (type: string) => ({ gid: '$GID', trans_type: type, wait_result: true });
const json = (route: string, body: object): Request => [route, JSON.stringify(body)];
const SAGA = { ...head('saga'), steps: [step('/a')], payloads: ['{"n":1}'] };
const saga = (more: object) => [json('submit', { ...SAGA, ...more })];
const typed = (change: (body: string) => string, type?: string): Request[] => [
  ['submit', change(JSON.stringify(SAGA, null, 2)), ...(type === undefined ? [] : [type])] as never,
];
const tcc = (end: string, confirm = '/confirm') => [
  json('prepare', head('tcc')),
  json('registerBranch', {
    gid: '$GID',
    trans_type: 'tcc',
    branch_id: '01',
    data: '{"n":1}',
    confirm: `$URL${confirm}`,
    cancel: '$URL/cancel',
  }),
  json(end, head('tcc')),
];

const CASES: Readonly<Record<string, readonly Request[]>> = {
  'a saga': saga({}),
  'a rollback': saga({ steps: [step('/a'), step('/no')], payloads: ['1', '2'] }),
  'FAILURE in a 200': saga({ steps: [step('/word')] }),
  'an empty payload': saga({ payloads: [''] }),
  'a payload that is no JSON': saga({ payloads: ['a=订单&b=\r\n'] }),
  'an empty action': saga({ steps: [{ action: '', compensate: '' }] }),
  'a query in the URL': saga({ steps: [step('/a?x=1')] }),
  'Chinese in the URL': saga({ steps: [step('/扣款')] }),
  'a redirect to Chinese': saga({ steps: [step('/moved')] }),
  'an encoding that is none': saga({ steps: [step('/gbk')] }),
  'a Host': saga({ branch_headers: { Host: 'pay.shop.example' } }),
  'forwarded headers': saga({
    branch_headers: { 'x-tenant': '订单', Connection: 'close', 'Content-Length': '57' },
  }),
  'another content type': saga({ branch_headers: { 'content-type': 'text/plain' } }),
  'values that mean never': saga({ timeout_to_fail: 2_147_483_647, retry_limit: -1 }),
  'null for what is unset': saga({ branch_headers: null, custom_data: null, retry_interval: null }),
  'unknown fields': saga({ owner: 'me', extra: { a: [1] } }),
  'CRLF and tabs': typed((body) => `\r\n${body.replaceAll('\n', '\r\n\t')}\r\n`),
  'keys in another case': typed((body) => body.replace('"gid"', '"Gid"').replace('steps', 'STEPS')),
  'a key twice': typed((body) => body.replace('{', '{"trans_type":"msg",')),
  "curl's default type": typed((body) => body, 'application/x-www-form-urlencoded'),
  'a charset': typed((body) => body, 'application/json;charset=UTF-8'),
  'a trailing comma': typed((body) => body.replace(/\n}$/, ',}')),
  'a BOM': typed((body) => `\ufeff${body}`),
  'a number as text': saga({ retry_interval: '5' }),
  'a message': [
    json('prepare', { ...SAGA, ...head('msg'), steps: [{ action: '$URL/a' }] }),
    json('submit', { ...SAGA, ...head('msg'), steps: [{ action: '$URL/a' }] }),
  ],
  'a confirm': tcc('submit'),
  'a cancel': tcc('abort'),
  'a branch after the end': [...tcc('submit'), tcc('submit', '/late')[1]!].map(
    ([route, body], at) => [route, at === 3 ? body.replace('"01"', '"02"') : body],
  ),
};

async function run(url: string, gid: string, requests: readonly Request[]) {
  calls = [];
  const base = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  const responses = [];
  for (const [route, body, type] of requests) {
    const filled = body.replaceAll('$GID', gid).replaceAll('$URL', base);
    const { status, content } = await send(url, route, filled, type);
    // Clients treat all other statuses alike.
    const result = /SUCCESS|FAILURE|ONGOING/.exec(content)?.[0];
    responses.push([200, 409, 425].includes(status) ? `${status} ${result}` : 'error');
  }
  const status = async () => {
    const { content } = await send(url, `query?gid=${encodeURIComponent(gid)}`);
    const { transaction } = JSON.parse(content) as { transaction?: { status: string } | null };
    return transaction?.status ?? 'unknown';
  };
  await expect.poll(status).toMatch(/^(succeed|failed|unknown)$/);
  return { responses, status: await status(), calls };
}

it.for(Object.keys(CASES))('%s', async (name) => {
  const gid = `订单-${Object.keys(CASES).indexOf(name)}.`;
  const ofDtm = await run(dtm.url, gid, CASES[name]!);
  const isRefused = /comma|BOM|as text/.test(name);
  expect(ofDtm.calls.length === 0).toBe(isRefused || name === 'an empty action');
  expect(await run(cluster.nodes[0]!.url, gid, CASES[name]!)).toEqual(ofDtm);
});
