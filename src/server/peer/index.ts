// The door of the peer network.

export { plainTcp, type SocketFactory } from './dialer.ts';
export type { PeerErrorCode } from './errors.ts';
export type { Lane, RefusalCode, SelfIdentity } from './handshake.ts';
export type { PeerLimits } from './limits.ts';
export type { PeerAddress, PeerObserver } from './peer.ts';
export { type PeerConnectivity, PeerNetwork, type PeerNetworkDeps } from './peer-network.ts';
