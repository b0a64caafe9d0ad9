// The limits and timeouts of the connections between nodes, with their defaults. Two nodes have one
// connection ("lane") for each kind of traffic: control, append, forward and snapshot.

import { ENTRY_BYTES_MAX } from '../../engine/replica/index.ts';

export interface PeerLimits {
  /**
   * Largest frame after the handshake. An append always carries at least one entry, however large,
   * and that entry may have been created under other size settings than this node's. So this is
   * twice the largest configurable request body, because a command may contain the body twice.
   */
  readonly frameBytesMax: number;
  /** Largest frame before the handshake is complete. */
  readonly helloBytesMax: number;
  /** Connections whose handshake is not complete. */
  readonly unauthenticatedMax: number;
  /** Bytes that wait to be written, per peer and lane; one frame is always allowed. */
  readonly controlQueueBytesMax: number;
  readonly appendQueueBytesMax: number;
  readonly forwardQueueBytesMax: number;
  /** Forwarded requests without a reply, per peer and direction. */
  readonly forwardInflightMax: number;
  /** A forwarded request without a reply counts as lost after this long. */
  readonly forwardTimeoutMs: number;
  readonly connectMsMax: number;
  readonly handshakeMsMax: number;
  /** Upper limit of the reconnect backoff. */
  readonly reconnectMsMax: number;
  readonly keepaliveMs: number;
  /** A connection on which nothing arrives for this long is half open: it is closed. */
  readonly idleMsMax: number;
  /** A snapshot stream without progress for this long is aborted. */
  readonly snapshotStallMs: number;
  /** Bytes of a snapshot that are buffered: received, but not yet consumed. */
  readonly snapshotBufferBytesMax: number;
  /** Minimum interval between reports that a peer is unreachable, and likewise that it refused. */
  readonly reportMs: number;
  /**
   * How long a removed node stays connected, to learn of its removal and serve its last clients.
   */
  readonly removedPeerGraceMs: number;
  /** How long to wait for a connection or the listener to close gracefully. */
  readonly closeMsMax: number;
}

const MIB = 1024 * 1024;

export const DEFAULT_PEER_LIMITS: PeerLimits = {
  frameBytesMax: ENTRY_BYTES_MAX,
  helloBytesMax: 8192,
  unauthenticatedMax: 64,
  controlQueueBytesMax: MIB,
  appendQueueBytesMax: 32 * MIB,
  forwardQueueBytesMax: 32 * MIB,
  forwardInflightMax: 16_384,
  forwardTimeoutMs: 10_000,
  connectMsMax: 1_000,
  handshakeMsMax: 1_000,
  reconnectMsMax: 100,
  keepaliveMs: 800,
  idleMsMax: 2_000,
  snapshotStallMs: 30_000,
  snapshotBufferBytesMax: 4 * MIB,
  reportMs: 50,
  removedPeerGraceMs: 15_000,
  closeMsMax: 500,
};

/**
 * Scales the timeouts with the election timeout. Operators raise that for slow machines, whose
 * handshakes are slow too.
 */
export function peerLimitsFor(electionTimeoutMs: number): PeerLimits {
  const atLeast = (key: keyof PeerLimits, timeouts: number): number =>
    Math.max(DEFAULT_PEER_LIMITS[key], timeouts * electionTimeoutMs);
  return {
    ...DEFAULT_PEER_LIMITS,
    connectMsMax: atLeast('connectMsMax', 1),
    // With TLS a handshake takes four round trips, and public-key operations on both nodes for
    // every lane.
    handshakeMsMax: atLeast('handshakeMsMax', 5),
    idleMsMax: atLeast('idleMsMax', 2),
    // Longer than the ten election timeouts for which the leader sends a removed node the log.
    removedPeerGraceMs: 15 * electionTimeoutMs,
  };
}
