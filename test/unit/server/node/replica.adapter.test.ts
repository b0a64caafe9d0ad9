// The parts of a real node know each other: three nodes in this process, with real sockets and files,
// a service that they call and a webhook that they alert.

import { readdirSync, statSync } from 'node:fs';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { eventually } from '../../../support/real-clock.ts';
import { type RealCluster, type RealNode, startCluster, until } from '../real-nodes.ts';

let cluster: RealCluster;
let services: Server;
let url: string;
const alerts: { readonly gid: string; readonly branch: string }[] = [];

async function bodyOf(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of request) chunks.push(chunk as Buffer);
  return Buffer.concat(chunks).toString();
}

beforeAll(async () => {
  services = createServer((request, response) => {
    void bodyOf(request).then((body) => {
      // Branches are called with their gid and more in the query.
      const path = request.url?.split('?')[0];
      if (path === '/alert') alerts.push(JSON.parse(body) as (typeof alerts)[number]);
      response.statusCode = path === '/broken' ? 500 : 200;
      response.end(path === '/long' ? 'x'.repeat(3_000) : '{}');
    });
  });
  await new Promise<void>((done) => services.listen(0, '127.0.0.1', done));
  url = `http://127.0.0.1:${(services.address() as { readonly port: number }).port}`;
  cluster = await startCluster([1, 2, 3], {
    'alerts.webHook': `${url}/alert`,
    'alerts.retryLimit': '1',
    'participants.answerBytesMax': '2000',
    'shutdown.drainTimeoutMs': '2000',
  });
});

afterAll(async () => {
  await cluster.close();
  services.closeAllConnections();
  services.close();
});

const saga = (gid: string, path: string) => ({
  gid,
  trans_type: 'saga',
  wait_result: path === '/works',
  steps: [{ action: url + path, compensate: `${url}/undo` }],
  payloads: ['{}'],
});

async function sumOver(nodes: readonly RealNode[], metric: string): Promise<number> {
  const values = await Promise.all(nodes.map((node) => node.metric(metric)));
  return values.reduce<number>((sum, value) => sum + (value ?? 0), 0);
}

describe('a cluster of real nodes', () => {
  it('serve on every node, and count a transaction on the leader alone', async () => {
    const leader = await cluster.leader();
    const followers = cluster.nodes.filter((node) => node !== leader);
    for (const { id, submit } of cluster.nodes) {
      const reply = await submit(saga(`works-${id}`, '/works'));
      expect([id, reply.status]).toEqual([id, 200]);
    }
    const processed = 'dtm_transaction_process_total{model="saga",status="ok"}';
    const calls =
      'assent_scheduler_branch_calls_total{model="saga",protocol="http",outcome="success"}';
    for (const metric of [processed, calls]) {
      expect([metric, await leader.metric(metric)]).toEqual([metric, expect.any(Number)]);
      expect([metric, await sumOver(followers, metric)]).toEqual([metric, 0]);
    }
    expect(await sumOver(followers, 'assent_raft_has_leader')).toBe(2);
    expect(await sumOver(followers, 'assent_raft_is_leader')).toBe(0);
    for (const node of cluster.nodes) {
      const written = await node.metric('assent_log_fsync_duration_seconds_count');
      const applied = await node.metric('assent_raft_apply_duration_seconds_count');
      expect(written, `writes of node ${node.id}`).toBeGreaterThan(0);
      expect(applied, `batches applied by node ${node.id}`).toBeGreaterThan(0);
    }
    expect(await leader.metric('assent_raft_commit_duration_seconds_count')).toBeGreaterThan(0);
    expect(await leader.metric('assent_raft_commands_total')).toBeGreaterThan(0);
  });

  it('give their settings to the replica and to its calls', async () => {
    const leader = await cluster.leader();
    const { log, node } = leader.config;
    const files = readdirSync(node.dataDir, { recursive: true, encoding: 'utf8' });
    const sizes = files.map((file) => statSync(join(node.dataDir, file)).size);
    expect(Math.max(...sizes)).toBe(log.segmentBytes);
    await leader.submit(saga('long', '/long'));
    const unknown =
      'assent_scheduler_branch_calls_total{model="saga",protocol="http",outcome="unknown"}';
    await until(async () => (await leader.metric(unknown)) === 1);
  });

  it('tell the webhook and the log of a call that keeps failing', async () => {
    const [node] = cluster.nodes;
    const leader = await cluster.leader();
    expect((await node?.submit(saga('breaks', '/broken')))?.status).toBe(200);
    await eventually(() => alerts.some(({ gid }) => gid === 'breaks'));
    const ofGid = alerts.filter(({ gid }) => gid === 'breaks');
    expect(ofGid).toEqual([expect.objectContaining({ branch: `${url}/broken` })]);
    await eventually(() => leader.logger.records.some(({ fields }) => fields['gid'] === 'breaks'));
  });

  it('hand leadership over when the leader stops, and go on', async () => {
    const leader = await cluster.leader();
    const others = cluster.nodes.filter((node) => node !== leader);
    const termBefore = await leader.metric('assent_raft_term');
    await leader.node.stop();
    const next = await cluster.leader();
    // Handed over, not lost: one election, which the leader itself asked for.
    expect(await next.metric('assent_raft_term')).toBe((termBefore ?? 0) + 1);
    for (const node of others) {
      expect((await node.submit(saga(`after-${node.id}`, '/works'))).status).toBe(200);
    }
    await expect(leader.get('/livez')).rejects.toThrow();
    expect(cluster.nodes.flatMap(({ fatals }) => fatals)).toEqual([]);
  });
});
