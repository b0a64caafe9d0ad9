// Repairs, jobs and the options of Assent, over /v1 and with the TypeScript client, on three whole nodes.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DtmClient } from '../../src/client/index.ts';
import { type RealCluster, type RealNode, startCluster } from '../unit/server/real-nodes.ts';

const calls: { gid: string; call: string; body: string; headers: string[] }[] = [];
const clusterIds = new Set<unknown>();
/** `/busy` answers "ongoing", which opens no circuit. `/hang` never answers. */
const service = createServer((request, response) => {
  const { pathname, searchParams: query } = new URL(request.url ?? '', 'http://service');
  void text(request).then((body) => {
    const call = `${query.get('op') ?? ''} ${query.get('branch_id') ?? ''} ${pathname}`;
    clusterIds.add(request.headers['assent-cluster-id']);
    calls.push({ gid: query.get('gid') ?? '', call, body, headers: Object.keys(request.headers) });
    if (pathname !== '/hang') response.writeHead(pathname === '/busy' ? 425 : 200).end('{}');
  });
});
let base: string;
let cluster: RealCluster;
let node: RealNode;

beforeAll(async () => {
  await once(service.listen(0, '127.0.0.1'), 'listening');
  base = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
  cluster = await startCluster([1, 2, 3]);
  const leader = await cluster.leader();
  node = cluster.nodes.find((one) => one !== leader)!;
});
afterAll(async () => {
  service.closeAllConnections();
  service.close();
  await cluster.close();
});

const callsOf = (gid: string) => calls.filter((one) => one.gid === gid);
const query = async (gid: string) => (await node.get(`/api/dtmsvr/query?gid=${gid}`)).text;
const statusOf = async (gid: string) =>
  (JSON.parse(await query(gid)) as { transaction?: { status: string } }).transaction?.status;
const countOf = async (filter: { gidPrefix: string; errorKind: string }) =>
  (await node.v1('POST /v1/jobs', { action: 'retry', ...filter, dryRun: true })).count;

function bodyOf(gid: string, more: object = {}) {
  const steps = ['/ok', '/busy'].map((path) => ({
    action: base + path,
    compensate: `${base}/undo`,
  }));
  return {
    gid,
    trans_type: 'saga',
    steps,
    payloads: ['1', '2'],
    retry_interval: 3600,
    request_timeout: 600,
    ...more,
  };
}

async function stick(gidPrefix: string, gids = [gidPrefix], more: object = {}): Promise<void> {
  await Promise.all(
    gids.map((gid) =>
      expect.poll(async () => (await node.submit(bodyOf(gid, more))).status).toBe(200),
    ),
  );
  await expect.poll(() => countOf({ gidPrefix, errorKind: 'ongoing' })).toBe(gids.length);
}

describe('one transaction', () => {
  it('is rolled back as its dry run has said, although the route of dtm refuses that', async () => {
    const gid = 'cancel';
    await stick(gid);
    const body = JSON.stringify({ gid, trans_type: 'saga' });
    const ofDtm = await fetch(`http://127.0.0.1:${node.config.listen.httpPort}/api/dtmsvr/abort`, {
      method: 'POST',
      body,
    });
    expect(ofDtm.status).toBe(409);
    const plan = await node.v1('POST /v1/transactions/{gid}/abort', { gid, dryRun: true });
    expect(plan).toMatchObject({ compensated: { count: 2, branchIds: ['01', '02'] }, index: null });
    expect(await statusOf(gid)).toBe('submitted');
    const done = await node.v1('POST /v1/transactions/{gid}/abort', { gid, reason: 'withdrawn' });
    expect({ ...done, index: null }).toEqual(plan);
    await expect.poll(() => statusOf(gid)).toBe('failed');
    expect([...new Set(callsOf(gid).map(({ call }) => call))].slice(2)).toEqual([
      'compensate 02 /undo',
      'compensate 01 /undo',
    ]);
    expect(await node.v1('POST /v1/transactions/{gid}/abort', { gid })).toMatchObject({
      changed: false,
    });
    await expect(node.v1('POST /v1/transactions/{gid}/retry', { gid })).rejects.toMatchObject({
      status: 422,
    });
    await expect(
      node.v1('POST /v1/transactions/{gid}/retry', { gid: 'none' }),
    ).rejects.toMatchObject({ status: 404 });
  });

  it('goes on with a corrected URL and payload, which are checked and stay out of the audit log', async () => {
    const gid = 'edit';
    await stick(gid);
    const edit = (more: object) =>
      node.v1('POST /v1/transactions/{gid}/edit-branch', {
        gid,
        branchId: '02',
        op: 'action',
        reason: 'moved',
        ...more,
      });
    for (const bad of [
      {},
      { url: '' },
      { url: 'ftp://a' },
      { url: `http://127.0.0.1:${node.config.listen.httpPort}/v1/node` },
      { payloadBase64: '*' },
      { url: base, reason: ' ' },
    ]) {
      await expect(edit(bad)).rejects.toMatchObject({ status: 400 });
    }
    const corrected = { url: `${base}/secret?key=secret`, payloadBase64: btoa('"secret"') };
    await expect(edit(corrected)).rejects.toThrow('may have taken effect');
    await edit({ ...corrected, force: true });
    await expect.poll(() => statusOf(gid)).toBe('succeed');
    expect(callsOf(gid).at(-1)).toMatchObject({ call: 'action 02 /secret', body: '"secret"' });
    expect((await node.submit(bodyOf(gid))).status).toBe(200);
    const { records } = await node.v1('GET /v1/audit', { subject: gid, action: 'txn.edit' });
    expect(records).toMatchObject([
      { reason: 'moved', before: { payloadBytes: 1 }, after: { payloadBytes: 8 } },
    ]);
    expect(JSON.stringify(records)).not.toContain('secret');
  });

  it('is not aborted if it has moved on since the dry run, with its hash or without', async () => {
    const gid = 'moved';
    const steps = ['/busy', '/busy', '/busy'].map((path, at) => ({
      action: base + path,
      compensate: at === 2 ? '' : `${base}/undo`,
    }));
    await stick(gid, [gid], { steps, payloads: ['1', '2', '3'] });
    const route = 'POST /v1/transactions/{gid}/abort';
    const { planHash } = await node.v1(route, { gid, dryRun: true });
    await node.v1('POST /v1/transactions/{gid}/resolve-branch', {
      gid,
      branchId: '01',
      op: 'action',
      reason: 'by hand',
    });
    await expect(node.v1(route, { gid })).rejects.toThrow('changed since the dry run');
    for (const other of cluster.nodes)
      await expect(other.v1(route, { gid, planHash })).rejects.toThrow('changed since the dry run');
    await node.v1(route, { gid, dryRun: true });
    expect(await node.v1(route, { gid })).toMatchObject({ changed: true, notUndone: { count: 1 } });
  });

  it('is left alone by a job whose dry run has not counted it', async () => {
    await stick('swap-', ['swap-1', 'swap-2']);
    const order = { action: 'abort', gidPrefix: 'swap-', errorKind: 'ongoing' } as const;
    const { planHash } = await node.v1('POST /v1/jobs', { ...order, dryRun: true });
    await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'swap-2' });
    await stick('swap-3');
    const other = cluster.nodes.find((one) => one !== node)!;
    await expect(other.v1('POST /v1/jobs', { ...order, planHash })).rejects.toThrow(
      'other transactions match',
    );
    await node.v1('POST /v1/jobs', { ...order, planHash, id: 'swap', countMax: 2 });
    await expect
      .poll(() => node.v1('GET /v1/jobs/{id}', { id: 'swap' }))
      .toMatchObject({ status: 'done', done: 1, failed: 1 });
    expect(await statusOf('swap-3')).toBe('submitted');
    await node.v1('POST /v1/transactions/{gid}/force-stop', { gid: 'swap-3' });
  });

  it('that waits for a paused target is answered as unknown at every node, and its calls name the cluster', async () => {
    await node.v1('POST /v1/targets/{target}/pause', {
      target: base,
      reason: 'a test',
      force: true,
    });
    const steps = [{ action: `${base}/ok`, compensate: '' }];
    const more = {
      steps,
      payloads: ['1'],
      wait_result: true,
      branch_headers: { 'assent-cluster-id': 'forged' },
    };
    const replies = await Promise.all(
      cluster.nodes.map((one, at) => one.submit(bodyOf(`paused-${at}`, more))),
    );
    await node.v1('POST /v1/targets/{target}/resume', { target: base });
    for (const { status, text } of replies)
      expect([status, text]).toEqual([504, expect.not.stringMatching(/FAILURE|ONGOING/)]);
    await expect.poll(() => statusOf('paused-0')).toBe('succeed');
    const { clusterId } = await node.v1('GET /v1/members', {});
    expect([...clusterIds]).toEqual([clusterId]);
  });

  it('says what is possible, and shows why a step was marked as done', async () => {
    const gid = 'resolve';
    await stick(gid, [gid], { trans_type: 'msg' });
    const { actions } = await node.v1('GET /v1/transactions/{gid}/repairs', { gid });
    expect(actions.filter(({ possible }) => !possible)).toMatchObject([{ action: 'abort' }]);
    const step = { ...actions.at(-1)!.branches[0]!, reason: 'booked by hand' };
    await node.v1('POST /v1/transactions/{gid}/resolve-branch', { gid, ...step });
    await expect.poll(() => statusOf(gid)).toBe('succeed');
    expect((await node.v1('GET /v1/transactions/{gid}/repairs', { gid })).repairs).toMatchObject([
      step,
    ]);
  });
});

describe('the options of Assent', () => {
  it.each(['http', 'grpc'] as const)(
    'time one step and park its saga, from a client of %s',
    async (protocol) => {
      const { httpPort, grpcPort } = node.config.listen;
      const client = new DtmClient({
        protocol,
        endpoints: [protocol === 'http' ? `http://127.0.0.1:${httpPort}` : `127.0.0.1:${grpcPort}`],
      });
      const gid = `park-${protocol}`;
      try {
        await client
          .saga({
            gid,
            parkAfterRetries: 0,
            requestTimeoutSeconds: 600,
            stepTimeoutSeconds: { '02': 1 },
          })
          .add({ action: `${base}/ok`, compensate: '' })
          .add({ action: `${base}/hang`, compensate: '' })
          .submit();
      } finally {
        client.close();
      }
      await expect.poll(() => countOf({ gidPrefix: gid, errorKind: 'parked' })).toBe(1);
      expect(
        JSON.stringify(await node.v1('GET /v1/transactions/{gid}/explanation', { gid })),
      ).toContain('parked by its retry limit');
      expect(await query(gid)).toContain('parked until an operator retries it');
      expect(callsOf(gid)[0]?.headers.join()).not.toMatch(/assent-(park|step)/);
      expect(await node.v1('POST /v1/transactions/{gid}/force-stop', { gid })).toMatchObject({
        statusAfter: 'failed',
        notUndone: { count: 2 },
      });
    },
  );
});

describe('a job', () => {
  it('needs a filter and a true count, and lists what it could not do', async () => {
    await stick('sent', ['sent1', 'sent2', 'sent3'], { trans_type: 'msg' });
    const id = 'back';
    const order = { action: 'abort', gidPrefix: 'sent', id } as const;
    await expect(node.v1('POST /v1/jobs', { action: 'abort' })).rejects.toMatchObject({
      status: 400,
    });
    await expect(node.v1('POST /v1/jobs', { ...order, countMax: 2 })).rejects.toMatchObject({
      status: 422,
    });
    expect((await node.v1('POST /v1/jobs', order)).summary).toContain(
      'For 3 that is not possible.',
    );
    await expect
      .poll(() => node.v1('GET /v1/jobs/{id}', { id }))
      .toMatchObject({ status: 'done', done: 0, failed: 3 });
    const first = await node.v1('GET /v1/jobs/{id}/failures', { id, limit: 2 });
    const rest = await node.v1('GET /v1/jobs/{id}/failures', { id, from: first.next! });
    expect([...first.failures, ...rest.failures].map(({ gid }) => gid).sort()).toEqual([
      'sent1',
      'sent2',
      'sent3',
    ]);
    expect(rest.next).toBeNull();
  });

  it('can be stopped, and touches each transaction once although its leader goes', async () => {
    const gids = Array.from({ length: 60 }, (_, at) => `many${at}`);
    await stick('many', gids);
    const order = { action: 'retry', gidPrefix: 'many', countMax: 60 } as const;
    expect(
      (await node.v1('POST /v1/jobs', { ...order, id: 'slow', ratePerSecond: 1 })).samples,
    ).toHaveLength(10);
    const { job: stopped } = await node.v1('POST /v1/jobs/{id}/stop', {
      id: 'slow',
      reason: 'too slow',
    });
    expect(stopped).toMatchObject({ status: 'stopped', stopped: { reason: 'too slow' } });
    const leader = await cluster.leader();
    node = cluster.nodes.find((one) => one !== leader)!;
    const id = 'fast';
    const start = () => node.v1('POST /v1/jobs', { ...order, id, ratePerSecond: 30 });
    const { index } = await start();
    await expect
      .poll(async () => (await node.v1('GET /v1/jobs/{id}', { id })).done)
      .toBeGreaterThan(0);
    await leader.node.stop();
    await expect.poll(start).toMatchObject({ index, job: { status: 'done', total: 60, done: 60 } });
    for (const gid of gids) {
      const { repairs } = await node.v1('GET /v1/transactions/{gid}/repairs', { gid });
      expect(repairs.filter(({ jobId }) => jobId === id)).toHaveLength(1);
    }
    await expect.poll(() => gids.filter((gid) => callsOf(gid).length < 3)).toEqual([]);
    expect((await node.v1('GET /v1/jobs')).jobs[1]).toEqual(stopped);
    const { records } = await node.v1('GET /v1/audit', { action: 'job.', limit: 4 });
    expect(records.map(({ action, subject }) => `${action} ${subject}`)).toEqual([
      'job.end fast',
      'job.start fast',
      'job.stop slow',
      'job.start slow',
    ]);
  });
});
