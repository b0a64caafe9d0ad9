// Three whole nodes, and a service at which their transactions get stuck.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, expect } from 'vitest';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';

const calls: { gid: string; call: string; body: string; headers: string[] }[] = [];
export const clusterIds = new Set<unknown>();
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
export let base: string;
export let cluster: RealCluster;
/** A follower. */
export let node: RealNode;

/** For all tests of the file. */
export function startRepairCluster(): void {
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
}

export const callsOf = (gid: string) => calls.filter((one) => one.gid === gid);
export const query = async (gid: string) => (await node.get(`/api/dtmsvr/query?gid=${gid}`)).text;
export const statusOf = async (gid: string) =>
  (JSON.parse(await query(gid)) as { transaction?: { status: string } }).transaction?.status;
export const countOf = async (filter: { gidPrefix: string; errorKind: string }) =>
  (await node.v1('GET /v1/transactions', { ...filter, limit: 1_000 })).transactions.length;

export function bodyOf(gid: string, more: object = {}) {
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

export async function stick(
  gidPrefix: string,
  gids = [gidPrefix],
  more: object = {},
): Promise<void> {
  await Promise.all(
    gids.map((gid) =>
      expect.poll(async () => (await node.submit(bodyOf(gid, more))).status).toBe(200),
    ),
  );
  await expect.poll(() => countOf({ gidPrefix, errorKind: 'ongoing' })).toBe(gids.length);
}
