// Bytes at the peer port that no node would send.

import { expect, it, onTestFinished } from 'vitest';
import {
  CLUSTER_VERSION_MAX,
  encodeSnapshotMeta,
  type SnapshotMeta,
} from '../../../../src/raft/index.ts';
import { FRAME, makeFrame } from '../../../../src/server/peer/frames.ts';
import { encodeHello, type Lane } from '../../../../src/server/peer/handshake.ts';
import { introduce, META, PeerFixture, snapshotOf } from '../../../support/peer-fixture.ts';
import { thrownBy } from '../../../support/wording.ts';
import { applyEntry, contents, StoreFixture } from '../../../unit/engine/store/harness.ts';
import { dial } from './lib/victim.ts';

const LONG_TIMEOUTS = {
  limits: { handshakeMsMax: 30_000, connectMsMax: 30_000, idleMsMax: 30_000 },
};

/** Node 2, which knows node 1, and takes plain frames as it would behind TLS. */
async function receiver(options = LONG_TIMEOUTS) {
  const fixture = new PeerFixture();
  onTestFinished(() => fixture.close());
  const peer = await fixture.open(2, { ...options, trust: { isCertified: true } });
  introduce(peer, 1, { port: 1 });
  const send = (...parts: readonly Buffer[]) => dial(peer.port, Buffer.concat(parts)).heard;
  return { fixture, peer, send };
}

function helloOn(lane: Lane): Buffer {
  const self = {
    nodeId: 1,
    birthId: 'birth-1',
    clusterId: 'cluster-a',
    bootId: 1,
    clusterVersionMax: CLUSTER_VERSION_MAX,
  };
  return makeFrame(FRAME.hello, encodeHello({ ...self, lane, toNodeId: 2, toBirthId: '' }));
}

it('a frame of 4 GB, half a frame and a damaged one each end their connection', async () => {
  const { peer, send } = await receiver();
  const huge = Buffer.of(0xff, 0xff, 0xff, 0xff, FRAME.message);
  const damaged = makeFrame(FRAME.message, Buffer.alloc(40, 0xee));
  await send(huge);
  await send(helloOn('append'), huge);
  await send(helloOn('append'), damaged);
  expect(peer.protocolErrors).toEqual(['frameTooLarge', 'frameTooLarge', 'malformed']);
  const hasty = await receiver({
    limits: { ...LONG_TIMEOUTS.limits, handshakeMsMax: 200, idleMsMax: 200 },
  });
  await Promise.all([
    hasty.send(helloOn('append').subarray(0, 20)),
    hasty.send(helloOn('append'), damaged.subarray(0, 20)),
  ]);
  expect([...peer.messages, ...hasty.peer.messages]).toEqual([]);
});

it('a snapshot that is cut, damaged, or not what was announced leaves the state alone', async () => {
  const origin = await new StoreFixture(1).open();
  await applyEntry(origin, 9, [['theirs', 'x'.repeat(700)]]);
  const source = await origin.snapshot();
  const chunks: Uint8Array[] = [];
  for await (const chunk of source.chunks()) chunks.push(Uint8Array.from(chunk));
  await source.close();

  const disk = new StoreFixture(2);
  const store = await disk.open();
  await applyEntry(store, 3, [['ours', '1']]);
  const before = await contents(store);
  const { fixture, peer, send } = await receiver();
  peer.takeSnapshot = async (_from, meta, stream) => {
    await store.install(meta, await store.receive(meta, stream));
  };
  const begin = [helloOn('snapshot'), makeFrame(FRAME.snapshotBegin, encodeSnapshotMeta(META))];
  const terabyte = Buffer.alloc(16);
  terabyte.writeBigUInt64BE(2n ** 40n);
  expect(await send(...begin, makeFrame(FRAME.snapshotEnd, terabyte))).toContain(
    'totals do not match',
  );
  expect(
    await send(...begin, makeFrame(FRAME.snapshotChunk, Buffer.alloc(8), chunks[0]!)),
  ).toContain('chunk 0 is damaged');

  const sender = await fixture.open(1, LONG_TIMEOUTS);
  introduce(sender, 2, peer);
  const offer = (some: readonly Uint8Array[], meta: SnapshotMeta = source.meta) =>
    sender.network.sendSnapshot(2, { ...snapshotOf(some), meta });
  expect(
    await thrownBy(offer(chunks.slice(0, -1)), { code: 'snapshotRejected' }),
  ).toMatchInlineSnapshot(`"StoreError: the snapshot stream ended before its end"`);
  await expect(offer(chunks.slice(0, 1), { ...source.meta, index: 10 })).rejects.toThrow(
    'not the snapshot that was announced',
  );
  expect([await contents(store), disk.disk.paths()]).toEqual([before, [disk.path]]);
  await offer(chunks);
  expect(store.appliedIndex).toBe(9);
});
