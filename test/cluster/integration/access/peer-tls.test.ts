// TLS between nodes: who is let in, and that all that travels without it also does with it.

import { once } from 'node:events';
import { type AddressInfo, connect as connectPlain } from 'node:net';
import { createServer as createTlsServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { mutualTls, plainTcp, probe } from '../../../../src/server/peer/index.ts';
import { REJECTIONS } from '../../../../src/server/tls/index.ts';
import { lanes, snapshotOf } from '../../../support/peer-fixture.ts';
import { masked } from '../../../support/wording.ts';
import { certificatesWith } from '../../../unit/server/fakes.ts';
import { startCluster, until } from '../../../unit/server/real-nodes.ts';
import { PemFiles } from '../lib/ca.ts';
import { heardUntilClosed, trickleUntilClosed } from '../lib/sockets.ts';
import { hello, host, limits, open, other, own, pair } from '../lib/tls-peers.ts';

const unreachable = (reason: string) => ({
  kind: 'unreachable',
  reason: expect.stringContaining(reason) as unknown,
});

it('a certificate of the right authority and purpose is rejected for its name', async () => {
  const one = await open(1);
  const tls = certificatesWith(one.files.flags).peer!;
  const sockets = mutualTls({ ...tls, peerNames: ['*.assent-peer'] }, 'require', limits);
  const found = await probe({ sockets, clock: systemClock, limits }, { host, port: one.port });
  expect(found).toMatchObject(unreachable(REJECTIONS.wrong_name));
  expect(one.refusals).toEqual([]);
});

it('a node says nothing to an impostor, and one without TLS learns what it lacks', async () => {
  const one = await open(1);
  const heard: unknown[] = [];
  const impostor = createTlsServer(other.peer, (socket) => {
    socket.on('data', (chunk) => heard.push(chunk)).on('error', () => undefined);
  });
  await once(impostor.listen(0, host), 'listening');
  const probed = (sockets: typeof one.sockets, { port }: { port: number }) =>
    probe({ sockets, clock: systemClock, limits }, { host, port });
  const found = await probed(one.sockets, impostor.address() as AddressInfo);
  await once(impostor.close(), 'close');
  expect(found).toMatchObject(unreachable(REJECTIONS.untrusted));
  expect(heard).toEqual([]);
  expect(await probed(plainTcp(), one)).toMatchObject(unreachable(REJECTIONS.plain_text));
});

it('handshakes that never end make room for newer ones, and have a deadline', async () => {
  const crowded = await open(1, own.peer, {
    ...limits,
    unauthenticatedMax: 1,
    handshakeMsMax: 600_000,
  });
  const sockets = [1, 2].map(() => connectPlain(crowded.port, host));
  await Promise.race(sockets.map(trickleUntilClosed));
  for (const socket of sockets) socket.destroy();
  const hasty = await open(1, own.peer, { ...limits, handshakeMsMax: 100 });
  await trickleUntilClosed(connectPlain(hasty.port, host));
});

it('a snapshot arrives whole, and a node that is gone is reported as refusing', async () => {
  const [one, two] = await pair();
  let bytes = 0;
  two.takeSnapshot = async (_from, _meta, chunks) => {
    for await (const chunk of chunks) bytes += chunk.length;
  };
  await one.network.sendSnapshot(
    2,
    snapshotOf(Array(24).fill(new Uint8Array(250_000)) as Uint8Array[]),
  );
  expect(bytes).toBe(6_000_000);
  // As when a process is killed, its connections end without the farewell of TLS.
  for (const wire of two.dialled) wire.destroy();
  await two.network.close();
  await expect.poll(() => one.reports.map(({ kind }) => kind)).toContain('refused');
});

it('a node is cut off in both directions when its authority is dropped, but cannot drop its own', async () => {
  const ca = own.peer.ca + other.peer.ca;
  const [one, two] = await pair({ ...own.peer, ca }, { ...other.peer, ca });
  one.files.write({ ca: other.peer.ca });
  one.certificates.reload();
  expect(masked(one.certificates.peer?.keyring.problem)).toMatchInlineSnapshot(
    `"peerTls.certificatesFile (TMP/FOLDER/cert) is not signed by a root CA in TMP/FOLDER/ca"`,
  );
  one.files.write({ ca: own.peer.ca });
  one.certificates.reload();
  await until(async () => lanes(one, 2).length + lanes(two, 1).length === 0);
  await expect.poll(() => two.refusals).toContain('tls');
});

it('TLS is turned on node by node in a running cluster, which then admits a new node', async () => {
  const { flags } = new PemFiles('peerTls', own.peer);
  // With two nodes, nothing is committed unless each reaches the other.
  const cluster = await startCluster([1, 2], { 'raft.electionTimeoutMs': '500' });
  onTestFinished(cluster.close);
  const nodes = [...cluster.nodes];
  for (const stage of ['accept', 'dial', 'require']) {
    for (const [at, former] of nodes.entries()) {
      await former.node.stop();
      const node = await cluster.startAnother({ ...flags, 'peerTls.stage': stage }, former);
      nodes[at] = node;
      const saga = { gid: `${stage}-${at}`, trans_type: 'saga', steps: [], payloads: [] };
      await expect.poll(() => node.submit(saga)).toMatchObject({ status: 200 });
    }
  }
  const plain = () =>
    heardUntilClosed(connectPlain(nodes[0]!.config.listen.peerPort, host), hello());
  await expect.poll(plain).toContain('only TLS');
  const { config, get } = await cluster.startAnother({ ...flags, 'cluster.join': 'true' });
  const address = `${host}:${config.listen.peerPort}`;
  await expect.poll(() => nodes[0]!.v1('POST /v1/members', { address })).toBeDefined();
  await expect.poll(() => get('/readyz')).toMatchObject({ status: 200 });
}, 180_000);
