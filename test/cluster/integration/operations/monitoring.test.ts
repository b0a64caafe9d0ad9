// The port for probes and metrics, and the figures of transactions, on whole nodes.

import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { NodeFiles } from '../../../../src/engine/log/node-files.ts';
import { REBUILD_MARKER, setMarker } from '../../../../src/engine/replica/markers.ts';
import { freePort } from '../../../support/free-ports.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';

/** A scan that the machine has held up is followed by a long rest. */
const LONG_WAIT = { interval: 200, timeout: 150_000 };

let cluster: RealCluster;
afterEach(() => cluster.close());

async function monitored() {
  const port = await freePort();
  const statuses = (...paths: string[]) =>
    Promise.all(
      paths.map(async (path) => {
        const answer = await fetch(`http://127.0.0.1:${port}${path}`);
        await answer.text();
        return answer.status;
      }),
    );
  return { port, statuses, flags: { 'listen.monitoringPort': String(port) } };
}

it('the monitoring port serves probes and metrics and nothing else, however many connections are held open', async () => {
  const { port, statuses, flags } = await monitored();
  cluster = await startCluster([1], flags);
  const held = Array.from({ length: 100 }, () =>
    connect(port, '127.0.0.1').on('error', () => undefined),
  );
  await Promise.any(held.map((socket) => once(socket, 'close')));
  expect(await statuses('/livez', '/startupz', '/readyz', '/metrics')).toEqual([
    200, 200, 200, 200,
  ]);
  expect(await statuses('/', '/v1/node', '/api/dtmsvr/all')).toEqual([404, 404, 404]);
  await cluster.close();
  await expect(statuses('/livez')).rejects.toThrow();
});

it.each(['1.0', '1.1'])(
  'a connection of HTTP/%s to the monitoring port gets at most one scrape',
  async (version) => {
    const { port, flags } = await monitored();
    cluster = await startCluster([1], flags);
    const request = (then: string) =>
      `GET /metrics HTTP/${version}\r\nhost: localhost\r\nconnection: ${then}\r\n\r\n`;
    const scrapesFor = async (requests: string) => {
      const socket = connect(port, '127.0.0.1').on('error', () => undefined);
      const pieces: Buffer[] = [];
      socket.on('data', (piece: Buffer) => pieces.push(piece)).write(requests);
      await new Promise((closed) => socket.on('close', closed));
      return Buffer.concat(pieces).toString().split('HTTP/1.1 200').length - 1;
    };
    expect(await scrapesFor(request('keep-alive').repeat(5) + request('close'))).toBeLessThan(2);
    expect(await scrapesFor(request('keep-alive'))).toBe(1);
  },
);

it('a node that has ended because of damage says so in the metrics of its next start', async () => {
  cluster = await startCluster([1]);
  const first = await cluster.leader();
  expect(await first.metric('assent_store_damaged_at_start')).toBe(0);
  await first.node.stop();
  await setMarker(new NodeFiles(), first.config.node.dataDir, REBUILD_MARKER);
  const second = await cluster.startAnother({}, first);
  expect(await second.metric('assent_store_damaged_at_start')).toBe(1);
});

it('a strict node that waits for a cluster is alive on its monitoring port, and asks for no credentials there', async () => {
  const { statuses, flags } = await monitored();
  cluster = await startCluster([]);
  const node = await cluster.startAnother({
    ...flags,
    'cluster.join': 'true',
    'security.profile': 'strict',
  });
  expect((await node.get('/metrics')).status).not.toBe(200);
  expect(await statuses('/livez', '/startupz', '/readyz', '/metrics')).toEqual([
    200, 503, 503, 200,
  ]);
});

it(
  'every node counts the unfinished transactions, also after a change of leader, a restart and a snapshot',
  async () => {
    cluster = await startCluster([1, 2, 3], {
      'raft.trailingEntries': '0',
      'store.flushIntervalMs': '50',
    });
    const action = `http://127.0.0.1:${await freePort()}/do`;
    const submit = (node: RealNode, gid: string, payload = '{}') =>
      node.submit({
        gid,
        trans_type: 'saga',
        steps: [{ action, compensate: '' }],
        payloads: [payload],
      });
    const shows = (nodes: readonly RealNode[], name: string, value: number) =>
      Promise.all(nodes.map((node) => expect.poll(() => node.metric(name), LONG_WAIT).toBe(value)));
    const sagas = 'assent_transactions_unfinished{model="saga",status="submitted"}';
    const first = await cluster.leader();
    await submit(first, 'a');
    await shows(cluster.nodes, sagas, 1);
    await shows(cluster.nodes, 'assent_transactions_stuck{status="submitted",cause="failing"}', 1);
    const tolerance = async () => (await cluster.leader()).metric('assent_raft_failure_tolerance');
    await expect.poll(tolerance, LONG_WAIT).toBe(1);
    await first.node.stop();
    const second = await cluster.leader();
    await submit(second, 'b');
    await expect.poll(tolerance, LONG_WAIT).toBe(0);
    const last = (await second.metric('assent_raft_last_index'))!;
    // These fill a file of the log, so that the entries which the stopped node lacks are deleted.
    for (const gid of 'cdef') await submit(second, gid, 'x'.repeat(3_000_000));
    for (const node of cluster.nodes.filter((one) => one !== first))
      await expect
        .poll(() => node.metric('assent_raft_first_index'), LONG_WAIT)
        .toBeGreaterThan(last);
    await shows([second, await cluster.startAnother({}, first)], sagas, 6);
  },
  2 * LONG_WAIT.timeout,
);
