// One other node: its three lanes, and what is known of it.
//
// Owns: which message travels in which lane, the newest boot seen, the bound on reports about the
// peer. Does not own: connections from the peer (inbound.ts).
//
// A report of `refused` says that the process of the peer is gone. Consensus then elects another leader without waiting for the
// dispatch lease of this one, so it must be true. A refused connection alone is no proof, because a firewall can refuse for a
// living process. So the connections that the peer had opened to us must all be over, too, and its own machine must have closed
// at least one of them. Without this proof, the election timeout decides.
//
// Invariant: reports are deferred and at most one per kind in `reportMs`, so that a driver which
// answers a report with a message to the same dead peer does not loop.

import type { Buffer } from 'node:buffer';
import type { ForwardResult } from '../../engine/index.ts';
import {
  type BootId,
  type Clock,
  encodeMessage,
  type Logger,
  type Message,
  type NodeId,
  type Random,
} from '../../raft/index.ts';
import type { DialFailure, DialTarget, SocketFactory } from './dialer.ts';
import { PeerError } from './errors.ts';
import { ForwardClient } from './forwarding.ts';
import { FRAME, FRAME_HEADER_BYTES, makeFrame, sealFrame } from './frames.ts';
import {
  encodeHello,
  type Hello,
  judgeWelcome,
  type KnownPeer,
  type Lane,
  type RefusalCode,
  type SelfIdentity,
} from './handshake.ts';
import type { PeerLimits } from './limits.ts';
import { OutboundLane } from './outbound-lane.ts';

export interface PeerAddress {
  readonly nodeId: NodeId;
  readonly host: string;
  readonly port: number;
  /** Checked when known. */
  readonly birthId?: string;
}

export interface PeerDeps {
  readonly self: SelfIdentity;
  readonly sockets: SocketFactory;
  readonly clock: Clock;
  readonly random: Random;
  readonly limits: PeerLimits;
  readonly logger: Logger;
  readonly observer: PeerObserver;
  readonly unreachable: (peer: NodeId) => void;
  readonly refused: (peer: NodeId) => void;
}

type KeptLane = Exclude<Lane, 'snapshot'>;

function laneOf(message: Message): KeptLane {
  return message.kind === 'appendEntries' || message.kind === 'appendEntriesResponse'
    ? 'append'
    : 'control';
}

export class Peer {
  readonly #address: PeerAddress;
  readonly #deps: PeerDeps;
  readonly #lanes: Readonly<Record<KeptLane, OutboundLane>>;
  readonly #forwarding: ForwardClient;
  readonly #reportedAtMs = {
    unreachable: Number.NEGATIVE_INFINITY,
    refused: Number.NEGATIVE_INFINITY,
  };
  #bootId: BootId | undefined;
  /** Connections from the peer, without those for snapshots, which end whenever one is complete. */
  #inboundCount = 0;
  /** The peer has closed one of them, and has opened none since. */
  #hasHungUp = false;
  /** By lane, because after a restart of the peer they lead to different programs for a moment. */
  readonly #versionMax = { control: 1, append: 1, forward: 1 };
  #lastRefusal = '';
  #closed = false;

  constructor(address: PeerAddress, deps: PeerDeps) {
    this.#address = address;
    this.#deps = deps;
    const { limits } = deps;
    this.#lanes = {
      control: this.#lane('control', limits.controlQueueBytesMax),
      append: this.#lane('append', limits.appendQueueBytesMax),
      forward: this.#lane('forward', limits.forwardQueueBytesMax),
    };
    this.#forwarding = new ForwardClient(deps.clock, limits, (frame, written) =>
      this.#lanes.forward.send(frame, written),
    );
  }

  get known(): KnownPeer {
    const { nodeId, birthId } = this.#address;
    return { nodeId, birthId, bootId: this.#bootId };
  }

  get connectedLanes(): readonly KeptLane[] {
    return (['control', 'append', 'forward'] as const).filter((lane) => this.#lanes[lane].isOpen);
  }

  get queuedBytes(): number {
    const { append, control, forward } = this.#lanes;
    return append.queuedBytes + control.queuedBytes + forward.queuedBytes;
  }

  get forwardsInflight(): number {
    return this.#forwarding.inflight;
  }

  get clusterVersionMax(): number | undefined {
    return this.#lanes.forward.isOpen ? this.#versionMax.forward : undefined;
  }

  start(): void {
    for (const lane of Object.values(this.#lanes)) lane.start();
  }

  send(message: Message): void {
    const lane = laneOf(message);
    const frame = sealFrame(
      FRAME.message,
      encodeMessage(this.#readable(message), FRAME_HEADER_BYTES),
    );
    if (frame.length > this.#deps.limits.frameBytesMax) {
      throw new PeerError('frameTooLarge', `a ${message.kind} of ${frame.length} bytes`);
    }
    if (this.#lanes[lane].sendNow(frame)) return;
    this.#deps.observer.dropped(this.#address.nodeId, lane);
    this.#report('unreachable');
  }

  forward(request: Uint8Array, done: (result: ForwardResult) => void): void {
    this.#forwarding.forward(request, done);
  }

  notify(bytes: Uint8Array): void {
    if (this.#lanes.forward.send(makeFrame(FRAME.notify, bytes))) return;
    this.#deps.observer.dropped(this.#address.nodeId, 'forward');
  }

  /** A process of this peer has connected to this node: it lives. */
  inboundOpened({ bootId, lane: opened }: Hello): void {
    if (opened !== 'snapshot') this.#inboundCount += 1;
    this.#hasHungUp = false;
    const renewed = this.#bootId !== undefined && bootId > this.#bootId;
    this.#bootId = Math.max(bootId, this.#bootId ?? bootId);
    for (const lane of Object.values(this.#lanes)) {
      if (renewed) lane.renew();
      lane.nudge();
    }
  }

  inboundEnded({ lane }: Hello, wasEndedByPeer: boolean): void {
    if (lane === 'snapshot') return;
    this.#inboundCount -= 1;
    this.#hasHungUp ||= wasEndedByPeer;
    // Refusals that came before this moment were no proof. The next one is.
    if (this.#hasHungUp && this.#inboundCount === 0) this.#lanes.control.nudge();
  }

  /** How to reach this peer for a lane. */
  target(lane: Lane): DialTarget {
    const { host, nodeId, port } = this.#address;
    const { self } = this.#deps;
    return {
      host,
      port,
      hello: () =>
        encodeHello({ ...self, lane, toNodeId: nodeId, toBirthId: this.#address.birthId ?? '' }),
      judge: (welcome) => judgeWelcome(welcome, self, this.known),
    };
  }

  close(): void {
    this.#closed = true;
    for (const lane of Object.values(this.#lanes)) lane.close();
    this.#forwarding.disconnected();
  }

  /** The message without what the version of the peer does not know. */
  #readable(message: Message): Message {
    if (message.kind !== 'heartbeatResponse' || this.#versionMax.control > 1) return message;
    const { kind, from, to, term, fromBoot, round, wallMs } = message;
    return { kind, from, to, term, fromBoot, round, wallMs };
  }

  #lane(name: KeptLane, queueBytesMax: number): OutboundLane {
    const { nodeId } = this.#address;
    const { observer } = this.#deps;
    return new OutboundLane({
      ...this.#deps,
      queueBytesMax,
      target: this.target(name),
      opened: (identity) => {
        this.#lastRefusal = '';
        this.#versionMax[name] = identity.clusterVersionMax ?? 1;
        this.#bootId = Math.max(identity.bootId, this.#bootId ?? identity.bootId);
        observer.connected(nodeId, name);
      },
      lost: (error) => {
        observer.disconnected(nodeId, name);
        if (error !== undefined) this.#broke(name, error);
        if (name === 'forward') this.#forwarding.disconnected();
        this.#report('unreachable');
      },
      failed: (failure) => this.#failed(failure),
      frame: (type, payload) => this.#frame(name, type, payload),
    });
  }

  #frame(lane: KeptLane, type: number, payload: Buffer): void {
    if (lane !== 'forward' || type !== FRAME.forwardReply) {
      throw new PeerError('unexpectedFrame', `frame ${type} in the lane ${lane}`);
    }
    this.#forwarding.reply(payload);
  }

  #failed(failure: DialFailure): void {
    switch (failure.kind) {
      case 'refused':
        this.#report(this.#hasHungUp && this.#inboundCount === 0 ? 'refused' : 'unreachable');
        return;
      case 'unreachable':
        this.#report('unreachable');
        return;
      case 'handshake':
        this.#deps.observer.handshakeRefused(failure.refusal.code);
        if (this.#lastRefusal !== failure.refusal.code) {
          this.#lastRefusal = failure.refusal.code;
          this.#deps.logger.warn(
            { peer: this.#address.nodeId, ...failure.refusal },
            'a connection to another node was refused',
          );
        }
        this.#report('unreachable');
    }
  }

  #broke(lane: Lane, error: PeerError): void {
    const { logger, observer } = this.#deps;
    observer.protocolError(error.code);
    logger.warn(
      { peer: this.#address.nodeId, lane, code: error.code, error: error.message },
      'another node sent something that is not part of the protocol; the connection was closed',
    );
  }

  #report(kind: 'unreachable' | 'refused'): void {
    const { clock, limits } = this.#deps;
    const now = clock.monotonicMs();
    if (this.#closed || now - this.#reportedAtMs[kind] < limits.reportMs) return;
    this.#reportedAtMs[kind] = now;
    clock.defer(() => {
      if (!this.#closed) this.#deps[kind](this.#address.nodeId);
    });
  }
}

// ------------------------------------------------------------------------------------------------
// What the peer network counts.

export interface PeerObserver {
  connected(peer: NodeId, lane: Lane): void;
  disconnected(peer: NodeId, lane: Lane): void;
  /** By either side. */
  handshakeRefused(code: RefusalCode): void;
  /** A message found no open connection or a full queue. */
  dropped(peer: NodeId, lane: Lane): void;
  protocolError(code: string): void;
}

export const NO_PEER_OBSERVER: PeerObserver = {
  connected: () => undefined,
  disconnected: () => undefined,
  handshakeRefused: () => undefined,
  dropped: () => undefined,
  protocolError: () => undefined,
};
