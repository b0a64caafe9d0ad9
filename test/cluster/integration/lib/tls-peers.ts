// Peer networks with TLS, and two authorities for them.

import { onTestFinished } from 'vitest';
import { systemClock } from '../../../../src/base/system.ts';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { Metrics } from '../../../../src/server/metrics/index.ts';
import { FRAME, makeFrame } from '../../../../src/server/peer/frames.ts';
import { encodeHello, type Hello } from '../../../../src/server/peer/handshake.ts';
import { DEFAULT_PEER_LIMITS, mutualTls } from '../../../../src/server/peer/index.ts';
import { Certificates } from '../../../../src/server/tls/index.ts';
import { introduce, lanes, PeerFixture } from '../../../support/peer-fixture.ts';
import { configWith, RecordingLog } from '../../../unit/server/fakes.ts';
import { until } from '../../../unit/server/real-nodes.ts';
import { newAuthority, PemFiles, type Pems } from './ca.ts';

export const [own, other] = [newAuthority(), newAuthority()];
export const host = '127.0.0.1';
/** No deadline for a connection is reached, however busy the machine is. */
const LONG_TIMEOUTS = {
  connectMsMax: 60_000,
  handshakeMsMax: 60_000,
  idleMsMax: 60_000,
  keepaliveMs: 30_000,
};
export const limits = { ...DEFAULT_PEER_LIMITS, ...LONG_TIMEOUTS };

export async function open(
  nodeId: number,
  pems: Pems = own.peer,
  bounds = limits,
  isBindingRequired = false,
) {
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
  const peer = await fixture.open(nodeId, {
    sockets,
    limits: bounds,
    trust: { isBindingRequired, isCertified: true },
  });
  return Object.assign(peer, { files, certificates, sockets, rejected });
}

export async function pair(first = own.peer, second = own.peer) {
  const [one, two] = [await open(1, first), await open(2, second)];
  introduce(one, 2, two);
  introduce(two, 1, one);
  await until(async () => lanes(one, 2).length + lanes(two, 1).length === 6);
  return [one, two] as const;
}

/** What node 2 says to node 1. */
export function hello(changes: Partial<Hello> = {}): Buffer {
  const self = {
    nodeId: 2,
    birthId: 'birth-2',
    clusterId: 'cluster-a',
    bootId: 1,
    clusterVersionMax: CLUSTER_VERSION_MAX,
  };
  const to = { lane: 'control', toNodeId: 1, toBirthId: 'birth-1' } as const;
  return makeFrame(FRAME.hello, encodeHello({ ...self, ...to, ...changes }));
}
