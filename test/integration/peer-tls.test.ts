// TLS between nodes: who is let in, and that all that travels without it also does with it.

import { once } from 'node:events';
import { type AddressInfo, connect as connectPlain, createServer } from 'node:net';
import { type ConnectionOptions, connect, createServer as createTlsServer } from 'node:tls';
import { expect, it, onTestFinished } from 'vitest';
import { Metrics } from '../../src/server/metrics/index.ts';
import { FRAME, makeFrame } from '../../src/server/peer/frames.ts';
import { encodeHello, type Hello } from '../../src/server/peer/handshake.ts';
import { DEFAULT_PEER_LIMITS, mutualTls, plainTcp, probe } from '../../src/server/peer/index.ts';
import { systemClock } from '../../src/server/system-ports.ts';
import { Certificates } from '../../src/server/tls/index.ts';
import { heartbeat, introduce, lanes, PeerFixture, snapshotOf } from '../helpers/peer-fixture.ts';
import { certificatesWith, configWith, RecordingLog } from '../unit/server/fakes.ts';
import { startCluster, until } from '../unit/server/real-nodes.ts';
import { newAuthority, PemFiles, type Pems } from './lib/authority.ts';
import { heardUntilClosed, trickleUntilClosed } from './lib/sockets.ts';

const [own, other] = [newAuthority(), newAuthority()];
const host = '127.0.0.1';
/** No deadline for a connection is reached, however busy the machine is. */
const PATIENT = {
  connectMsMax: 60_000,
  handshakeMsMax: 60_000,
  idleMsMax: 60_000,
  keepaliveMs: 30_000,
};
const limits = { ...DEFAULT_PEER_LIMITS, ...PATIENT };

async function open(nodeId: number, pems: Pems = own.peer, bounds = limits) {
  const files = new PemFiles('peerTls', pems);
  const parts = { clock: systemClock, logger: new RecordingLog(), metrics: new Metrics('v0') };
  const certificates = new Certificates(configWith(files.flags), parts);
  const sockets = mutualTls(certificates.peer!, 'require', bounds);
  const fixture = new PeerFixture();
  onTestFinished(() => fixture.close());
  const rejected = async () => {
    const lines = (await parts.metrics.text()).matchAll(/port="peer",reason="(\w+)"\} (\d+)/g);
    return Object.fromEntries([...lines].map(([, reason, count]) => [reason!, Number(count)]));
  };
  const peer = await fixture.open(nodeId, { sockets, limits: bounds });
  return Object.assign(peer, { files, certificates, sockets, rejected });
}

async function pair(first = own.peer, second = own.peer) {
  const [one, two] = [await open(1, first), await open(2, second)];
  introduce(one, 2, two);
  introduce(two, 1, one);
  await until(async () => lanes(one, 2).length + lanes(two, 1).length === 6);
  return [one, two] as const;
}

/** What node 2 says to node 1. */
function hello(changes: Partial<Hello> = {}): Buffer {
  const self = { nodeId: 2, birthId: 'birth-2', clusterId: 'cluster-a', bootId: 1 };
  const to = { lane: 'control', toNodeId: 1, toBirthId: 'birth-1' } as const;
  return makeFrame(FRAME.hello, encodeHello({ ...self, ...to, ...changes }));
}

it('case 48: strangers at the peer port are closed and counted, and the connections of members stay', async () => {
  const [one, two] = await pair();
  const dialled = two.dialled.length;
  const say = (options: ConnectionOptions, bytes = hello()) =>
    heardUntilClosed(connect(one.port, host, { ...options, rejectUnauthorized: false }), bytes);
  expect(await heardUntilClosed(connectPlain(one.port, host), hello())).toContain('only TLS');
  expect(await say({})).toContain('none was shown');
  expect(await say(other.peer)).toContain('not from a trusted authority');
  expect(await say(own.client)).toContain('key usage');
  expect(await say(own.api)).toContain('key usage');
  expect(await say({ ...own.peer, maxVersion: 'TLSv1.2' })).toBe('');
  await expect
    .poll(one.rejected)
    .toEqual({ plain_text: 1, no_certificate: 1, untrusted: 1, wrong_purpose: 2, handshake: 1 });
  await say(own.peer, hello({ clusterId: 'cluster-b' }));
  await say(own.peer, hello({ birthId: 'another' }));
  await say(own.peer, hello({ bootId: 0 }));
  expect(one.refusals).toEqual(['foreignCluster', 'wrongBirthId', 'olderBoot']);
  two.network.send([heartbeat(2, 1, 7)]);
  await expect.poll(() => one.messages).toEqual([heartbeat(2, 1, 7)]);
  expect(two.dialled).toHaveLength(dialled);
});

it('case 64: what was captured between two nodes has no effect when it is sent again', async () => {
  const [one, two] = [await open(1), await open(2)];
  const taps: { readonly chunks: Buffer[]; readonly repeatLast: () => Promise<string> }[] = [];
  const tap = createServer((from) => {
    const to = connectPlain(one.port, host);
    const chunks: Buffer[] = [];
    taps.push({ chunks, repeatLast: () => heardUntilClosed(to, chunks.at(-1)) });
    from
      .on('data', (chunk: Buffer) => chunks.push(chunk))
      .pipe(to)
      .pipe(from);
    from.on('error', () => to.destroy());
    to.on('error', () => from.destroy());
  });
  await once(tap.listen(0, host), 'listening');
  onTestFinished(() => void tap.close());
  introduce(one, 2, two);
  introduce(two, 1, tap.address() as AddressInfo);
  await until(async () => lanes(two, 1).length === 3);
  const forwarded: string[] = [];
  one.network.onForward((_from, request, reply) => {
    forwarded.push(Buffer.from(request).toString());
    reply(request);
  });
  await new Promise((resolve) => two.network.forward(1, Buffer.from('pay 100'), resolve));
  for (const { chunks, repeatLast } of taps.slice(0, 3)) {
    const captured = Buffer.concat(chunks);
    expect(captured.includes('pay 100')).toBe(false);
    await heardUntilClosed(connectPlain(one.port, host), captured);
    await repeatLast();
  }
  expect(forwarded).toEqual(['pay 100']);
  await expect.poll(one.rejected).toEqual({ handshake: 3 });
});

it('a certificate of the right authority and purpose is rejected for its name', async () => {
  const one = await open(1);
  const tls = certificatesWith(one.files.flags).peer!;
  const sockets = mutualTls({ ...tls, peerNames: ['*.assent-peer'] }, 'require', limits);
  const found = await probe({ sockets, clock: systemClock, limits }, { host, port: one.port });
  expect(JSON.stringify(found)).toMatch(/unreachable.*none of the names/);
  expect(one.refusals).toEqual([]);
});

it('a node says nothing to an impostor, and one without TLS learns what it lacks', async () => {
  const one = await open(1);
  const heard: unknown[] = [];
  const impostor = createTlsServer(other.peer, (socket) => {
    socket.on('data', (chunk) => heard.push(chunk)).on('error', () => undefined);
  });
  await once(impostor.listen(0, host), 'listening');
  const probed = async (sockets: typeof one.sockets, { port }: { port: number }) =>
    JSON.stringify(await probe({ sockets, clock: systemClock, limits }, { host, port }));
  const found = await probed(one.sockets, impostor.address() as AddressInfo);
  await once(impostor.close(), 'close');
  expect(found).toMatch(/unreachable.*not from a trusted authority/);
  expect(heard).toEqual([]);
  expect(await probed(plainTcp(), one)).toMatch(/unreachable.*only TLS/);
});

it('handshakes that never end make room for newer ones, and have a deadline', async () => {
  const crowded = await open(1, own.peer, { ...limits, strangersMax: 1, handshakeMsMax: 600_000 });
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
  expect(one.certificates.peer?.keyring.problem).toContain('is from no root authority');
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
