// Transactions as a collector sees them, on three processes.

import { randomBytes } from 'node:crypto';
import fastify from 'fastify';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { createClient, createRouter, createWorkflow } from '../../../../../src/client/index.ts';
import { LocalCluster } from '../../../../support/local-cluster.ts';
import { v1At } from '../../../../support/v1.ts';
import {
  attributeOf,
  OtlpReceiver,
  type SeenSpan,
} from '../../../../unit/features/tracing/otlp-receiver.ts';
import { startCluster, until } from '../../../../unit/server/real-nodes.ts';
import { GrpcParticipant } from '../../lib/grpc-participant.ts';
import { ERROR, Participant } from '../../lib/participant.ts';

const CLIENT_SPAN = 'c'.repeat(16);
const receiver = new OtlpReceiver();
let cluster: LocalCluster;
let service: Participant;

beforeAll(async () => {
  service = await Participant.start();
  const extraConfig = `tracing: { endpoint: "${await receiver.start()}", protocol: http/json, headers: x-key=CANARY }`;
  cluster = await LocalCluster.create({ nodes: 3, extraConfig });
  await cluster.startAll();
}, 60_000);
afterAll(async () => {
  await cluster.destroy();
  await Promise.all([service.stop(), receiver.stop()]);
}, 60_000);

function newContext(flags = '01') {
  const traceId = randomBytes(16).toString('hex');
  return {
    traceId,
    headers: { traceparent: `00-${traceId}-${CLIENT_SPAN}-${flags}`, tracestate: 'shop=1' },
  };
}

let turn = 0;
/** Asks the nodes in turn. */
async function post(
  path: string,
  body: object,
  headers = {},
  nodeId = 1 + (turn % 3),
): Promise<void> {
  turn += 1;
  const url = new URL(path, `${cluster.node(nodeId).url}/api/dtmsvr/`);
  const answer = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  expect(answer.status, await answer.text()).toBe(200);
}

function saga(gid: string, actions: readonly string[], more = {}) {
  const steps = actions.map((action) => ({ action, compensate: '' }));
  return {
    gid,
    trans_type: 'saga',
    steps,
    payloads: steps.map(() => '{}'),
    retry_interval: 1,
    ...more,
  };
}

/** Waits for the end and the requests, and checks that the spans are one tree. Resolves to the trace id. */
async function wholeTrace(gid: string, requestCount: number): Promise<string | undefined> {
  const count = (name: string) => receiver.spansOf(gid, name).length;
  await until(async () => count('assent.end') > 0 && count('assent.commit') >= requestCount);
  const spans = receiver.spansOf(gid);
  const [anchor] = receiver.spansOf(gid, 'assent.transaction');
  const known = [anchor?.parentSpanId, ...spans.map(({ spanId }) => spanId)];
  for (const { traceId, parentSpanId, spanId } of spans) {
    expect(traceId).toBe(anchor?.traceId);
    expect(known).toContain(parentSpanId);
    if (parentSpanId === undefined) expect(spanId).toBe(anchor?.spanId);
  }
  return anchor?.traceId;
}

const headerOf = ({ traceId, spanId }: SeenSpan) => `00-${traceId}-${spanId}-01`;
const attemptsOf = (gid: string) => receiver.spansOf(gid, 'assent.branch');
const receivedBy = (name: string) => service.callsOf(name).at(-1)?.headers['traceparent'];

it.each([
  ['tcc', 'submit'],
  ['xa', 'abort'],
])(
  'the requests of a %s up to its %s join one trace, whatever context they have',
  async (gid, last) => {
    const [first, other, url] = [newContext(), newContext(), service.url(gid)];
    const named = { gid, trans_type: gid };
    await post('prepare', named, first.headers);
    // So much data makes it a transaction that is stored in parts.
    await post('registerBranch', {
      ...named,
      branch_id: '01',
      confirm: url,
      cancel: url,
      url,
      data: 'x'.repeat(20_000),
    });
    await post(last, named, other.headers);
    expect(await wholeTrace(gid, 3)).toBe(first.traceId);
    expect(receiver.spansOf(gid).flatMap(({ links }) => links)).toMatchObject([
      { traceId: other.traceId },
    ]);
    expect(attemptsOf(gid).map(headerOf)).toContain(receivedBy(gid));
    expect(service.callsOf(gid)[0]?.headers['tracestate']).toBe('shop=1');
    expect(await v1At(cluster.node(1).url)('GET /v1/transactions/{gid}', { gid })).toMatchObject({
      traceId: first.traceId,
    });
  },
);

it('a workflow with a malformed context gets a trace of its own, with its callback', async () => {
  const named = { gid: 'flow', trans_type: 'workflow' };
  const more = {
    query_prepared: service.url('flow'),
    custom_data: '{"name":"pay","data":""}',
    retry_interval: 1,
  };
  await post('prepareWorkflow', { ...named, ...more }, { traceparent: 'junk' });
  await until(async () => attemptsOf('flow').some((span) => headerOf(span) === receivedBy('flow')));
  await post('submit', { ...named, req_extra: { status: 'succeed' } });
  await wholeTrace('flow', 2);
});

it('a message over JSON-RPC passes its context on', async () => {
  const { traceId, headers } = newContext();
  const url = service.on('rpc', { body: '{"jsonrpc":"2.0","id":"1","result":{}}' });
  const params = saga('rpc', [`${url}?method=pay`], { trans_type: 'msg', protocol: 'json-rpc' });
  await post('/api/json-rpc', { jsonrpc: '2.0', id: '1', method: 'submit', params }, headers);
  expect(await wholeTrace('rpc', 1)).toBe(traceId);
  expect(attemptsOf('rpc').map(headerOf)).toContain(receivedBy('rpc'));
});

it('the context goes from the TypeScript client over gRPC to a gRPC branch', async ({
  onTestFinished,
}) => {
  const { traceId, headers } = newContext();
  const branch = await GrpcParticipant.start();
  const client = createClient({
    protocol: 'grpc',
    endpoints: [cluster.node(2).grpcAddress],
    headers: () => headers,
  });
  onTestFinished(() => {
    client.close();
    branch.stop();
  });
  await client
    .saga({ gid: 'grpc', requireReceipt: false })
    .add({ action: branch.url('TransOut'), compensate: '', payload: new Uint8Array(1) })
    .submit();
  expect(await wholeTrace('grpc', 1)).toBe(traceId);
  expect(attemptsOf('grpc').map(headerOf)).toContain(
    branch.calls.at(-1)?.metadata.get('traceparent')[0],
  );
});

it("the client's branch header wins, and a submit with other contexts is still a repeat", async () => {
  const [first, second] = [newContext(), newContext()];
  for (const { headers } of [first, second]) {
    await post(
      'submit',
      saga('own', [service.url('own')], { branch_headers: { TraceParent: headers.traceparent } }),
      headers,
    );
  }
  expect(await wholeTrace('own', 2)).toBe(first.traceId);
  expect(receivedBy('own')).toBe(first.headers.traceparent);
});

it("a typed workflow's calls, code and children carry its context, also after a suspension", async ({
  onTestFinished,
}) => {
  const { traceId, headers } = newContext();
  const child = createWorkflow({
    name: 'child',
    run: (flow) =>
      flow.call('ship', { url: service.url('typed'), readOnly: true, requireReceipt: false }),
  });
  const parent = createWorkflow({
    name: 'parent',
    async run(flow) {
      await flow.executeChild('child', child, undefined);
      return await flow.step('code', (_, { traceHeaders }) => traceHeaders, { readOnly: true });
    },
  });
  const app = fastify();
  onTestFinished(() => app.close());
  const callback = { serveCallback: (query: never) => worker.serveCallback(query) };
  await app.register(createRouter({ '/callback': callback }, { signature: false }).fastify);
  const url = await app.listen({ host: '127.0.0.1', port: 0 });
  const client = createClient({ endpoints: [cluster.node(1).url], headers: () => headers });
  const worker = client.worker({ callback: `${url}/callback`, workflows: [parent, child] });
  const handle = await worker.start(parent, undefined, { gid: 'typed' });
  const expected = {
    traceparent: expect.stringContaining(traceId) as unknown,
    tracestate: 'shop=1',
  };
  expect(await handle.result()).toEqual(expected);
  expect((await service.called('typed'))[0]?.headers).toMatchObject(expected);
});

it('a context that is not sampled is passed on as it is', async () => {
  const { headers } = newContext('00');
  await post('submit', saga('quiet', [service.url('quiet')]), headers);
  expect((await service.called('quiet'))[0]?.headers).toMatchObject(headers);
});

it('no span has a payload or a secret', async () => {
  const url = service.on(
    'secret',
    { status: 500, body: 'CANARY' },
    { status: 409, body: 'CANARY' },
  );
  const secrets = {
    payloads: ['"CANARY"'],
    custom_data: '{"a":"CANARY"}',
    branch_headers: { 'x-key': 'CANARY' },
  };
  const headers = { ...newContext().headers, tracestate: 'a=CANARY', baggage: 'a=CANARY' };
  await post(
    'submit?key=CANARY',
    saga('secret', [`${url.replace('//', '//CANARY:CANARY@')}?key=CANARY`], secrets),
    headers,
  );
  await wholeTrace('secret', 1);
  expect(attemptsOf('secret').map((span) => attributeOf(span, 'assent.result'))).toEqual(
    expect.arrayContaining(['unknown', 'failure']),
  );
  expect(receiver.requests.map(({ body }) => body).join()).not.toContain('CANARY');
});

it('a trace has its root and its end although the leader is killed before it has delivered a span', async () => {
  const leader = await cluster.leader();
  receiver.swallows = (body) =>
    body.includes(`"service.instance.id","value":{"stringValue":"${leader.id}"}`);
  const url = service.on('killed', { hang: true });
  await post('submit', saga('killed', [url], { request_timeout: 60 }), {}, 1 + (leader.id % 3));
  const [before] = await service.called('killed');
  cluster.signal(leader.id, 'SIGKILL');
  service.on('killed', ...service.callsOf('killed').map(() => ERROR), ERROR, {});
  expect(before?.headers['traceparent']).toContain(await wholeTrace('killed', 1));
  expect(attemptsOf('killed').map(({ status }) => status.code)).toEqual(
    expect.arrayContaining([2, 0]),
  );
  expect(attemptsOf('killed').map(headerOf)).toContain(receivedBy('killed'));
});

it('a node exports protobuf, counts its spans, names the trace in its log, and stops before a silent collector', async ({
  onTestFinished,
}) => {
  const own = new OtlpReceiver();
  const one = await startCluster([1], { 'tracing.endpoint': await own.start() });
  onTestFinished(() => one.close().then(() => own.stop()));
  const { node, submit, metric, v1 } = await one.leader();
  await submit(saga('stuck', [service.on('stuck', ERROR)]));
  await until(
    async () => ((await metric('assent_tracing_spans_total{outcome="exported"}')) ?? 0) >= 4,
  );
  expect(own.requests[0]?.headers['content-type']).toBe('application/x-protobuf');
  const { traceId = 'none' } = await v1('GET /v1/transactions/{gid}', { gid: 'stuck' });
  expect(JSON.stringify(await v1('GET /v1/log/lines', { gid: 'stuck' }))).toContain(traceId);
  own.swallows = () => true;
  await submit(saga('last', [service.url('last')]));
  await node.stop();
});
