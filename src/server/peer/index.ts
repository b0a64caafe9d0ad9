// The network between the nodes of a cluster.

export { type DialDeps, plainTcp, type SocketFactory } from './dialer.ts';
export type { JoiningNode, SelfIdentity } from './handshake.ts';
export { JoinListener, type Probe, probe } from './join-listener.ts';
export { DEFAULT_PEER_LIMITS, type PeerLimits, peerLimitsFor } from './limits.ts';
export { mutualTls } from './mutual-tls.ts';
export type { PeerObserver } from './peer.ts';
export { PeerNetwork } from './peer-network.ts';
export { joiningSecrets, type PeerTrust, probeSecrets, trustOf } from './secrets.ts';
