// Targets on three real processes: a pause and limits on all protocols, across the death of the leader.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { freePorts } from '../../../support/free-ports.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { type V1, v1At } from '../../../support/v1.ts';
import { Client, SUCCESS_TEXT, saga } from '../lib/client.ts';
import { GrpcParticipant } from '../lib/grpc-participant.ts';
import { gate, Participant } from '../lib/participant.ts';

const LONG_WAIT = { timeout: 30_000 };
let http: Participant;
let grpc: GrpcParticipant;
let cluster: LocalCluster;
let client: Client;
/** At a follower. */
let v1: V1;

async function leaderId(): Promise<number> {
  const { id } = await cluster.leader();
  v1 = v1At(cluster.nodes.find((node) => node.id !== id)!.url);
  return id;
}

async function submit(gid: string, action: string, protocol = 'http'): Promise<void> {
  const body = saga(gid, [{ action, compensate: '' }], { protocol, retry_interval: 1 });
  expect((await client.post('submit', body)).text).toBe(SUCCESS_TEXT);
}

const shown = (target: string) =>
  expect.poll(() => v1('GET /v1/targets/{target}', { target }), LONG_WAIT);

beforeAll(async () => {
  [http, grpc] = await Promise.all([Participant.start(), GrpcParticipant.start()]);
  const extraConfig =
    'participants: { circuitFailuresMax: 1 }\ntransactions: { requestTimeoutMs: 9000 }';
  cluster = await LocalCluster.create({ nodes: 3, extraConfig });
  await cluster.startAll();
  client = new Client(cluster);
  await leaderId();
}, 60_000);

afterAll(async () => {
  await cluster.destroy();
  await http.stop();
  grpc.stop();
}, 60_000);

it('a dry run changes nothing, and a name that was never seen is refused unless it is forced', async () => {
  const target = 'HTTP://Bank/in';
  expect(
    await v1('POST /v1/targets/{target}/pause', { target, force: true, dryRun: true }),
  ).toMatchObject({
    target: { target: 'http://bank:80', health: 'paused' },
    changed: true,
    index: null,
  });
  await expect(v1('POST /v1/targets/{target}/pause', { target })).rejects.toMatchObject({
    status: 404,
    code: 'NO_SUCH_THING',
    message: expect.stringMatching(/"http:..bank:80".*force/) as unknown,
  });
  await expect(
    v1('POST /v1/targets/{target}/pause', { target: 'bank', force: true }),
  ).rejects.toMatchObject({ status: 400 });
});

it('a target that refuses connections is recorded as down', async () => {
  const target = `http://127.0.0.1:${String((await freePorts(1))[0])}`;
  for (let at = 0; at < 5; at += 1) await submit(`down-${at}`, `${target}/act`);
  await shown(target).toMatchObject({ health: 'down', history: [{ event: 'down' }] });
});

it('a pause and limits hold on all protocols, and survive the death of the leader', async () => {
  const answering = gate();
  const url = http.on('act', {
    after: answering.opened,
    body: '{"jsonrpc":"2.0","result":{},"id":"1"}',
  });
  const grpcUrl = grpc.url('TransIn');
  for (const target of [url, grpcUrl]) {
    await v1('POST /v1/targets/{target}/pause', { target, force: true, reason: 'repairs' });
  }
  await v1('POST /v1/targets/{target}/limits', { target: url, concurrency: 1 });
  await submit('by-http', url);
  await submit('by-json-rpc', `${url}?method=in`, 'json-rpc');
  await submit('by-grpc', grpcUrl, 'grpc');

  cluster.signal(await leaderId(), 'SIGKILL');
  await shown(url).toMatchObject({
    health: 'paused',
    pause: { reason: 'repairs' },
    live: { waiting: 2 },
  });
  await shown(grpcUrl).toMatchObject({ live: { waiting: 1 } });
  expect([http.calls, grpc.calls]).toEqual([[], []]);

  for (const target of [grpcUrl, url]) await v1('POST /v1/targets/{target}/resume', { target });
  await shown(url).toMatchObject({ live: { inflight: 1, waiting: 1 } });
  answering.open();
  for (const gid of ['by-http', 'by-json-rpc', 'by-grpc']) {
    await expect
      .poll(() => v1('GET /v1/transactions/{gid}', { gid }), LONG_WAIT)
      .toMatchObject({ status: 'succeed' });
  }
  await shown(url).toMatchObject({
    history: [{ event: 'resumed' }, { event: 'limited' }, { event: 'paused' }],
  });
  expect((await v1('GET /v1/audit', { action: 'target.' })).records).toHaveLength(5);
  expect((await v1('GET /v1/targets')).targets[0]?.health).toBe('down');
});
