// The peer port of a node that has no data yet, and how others ask who waits there.
//
// The node has drawn a birth id, and refuses every hello with it. A cluster that is to admit the node commits a configuration
// with this birth id, and its members then dial the node like any other. Their hello tells it who it is.
//
// Invariant: the node takes an identity only for its own birth id. So a node that was wiped is never taken for the one that
// was at its address before.

import type { Buffer } from 'node:buffer';
import { once } from 'node:events';
import type { Server, Socket } from 'node:net';
import type { Identity } from '../../engine/index.ts';
import { CLUSTER_VERSION_MAX } from '../../raft/index.ts';
import type { HostPort } from '../addresses.ts';
import { type DialDeps, dial } from './dialer.ts';
import { PeerError } from './errors.ts';
import { FRAME, FrameParser, makeFrame } from './frames.ts';
import { encodeHello, encodeRefusal, type Hello, type Newcomer, readHello } from './handshake.ts';

export class WaitingRoom {
  readonly #deps: DialDeps;
  readonly #self: Newcomer;
  readonly #admitted: (identity: Identity) => void;
  readonly #server: Server;
  readonly #sockets = new Set<Socket>();

  constructor(deps: DialDeps, self: Newcomer, admitted: (identity: Identity) => void) {
    this.#deps = deps;
    this.#self = self;
    this.#admitted = admitted;
    this.#server = deps.sockets.createServer((socket) => this.#accept(socket));
    this.#server.maxConnections = deps.limits.strangersMax;
  }

  async listen(address: HostPort): Promise<void> {
    await once(this.#server.listen(address), 'listening');
    // A connection that could not be accepted is tried again by whoever made it.
    this.#server.on('error', () => undefined);
  }

  /** Nobody is answered from this call on. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    const { clock, limits } = this.#deps;
    const cancel = clock.after(limits.handshakeMsMax, () => socket.destroy());
    const parser = new FrameParser(limits.helloBytesMax, (type, payload) => {
      parser.close();
      if (type === FRAME.hello) this.#greeted(socket, payload);
    });
    this.#sockets.add(socket);
    socket.on('data', (chunk: Buffer) => {
      try {
        parser.push(chunk);
      } catch (cause) {
        if (!(cause instanceof PeerError)) throw cause;
        socket.destroy();
      }
    });
    socket.on('error', () => undefined);
    socket.on('close', () => {
      cancel();
      this.#sockets.delete(socket);
    });
  }

  #greeted(socket: Socket, payload: Buffer): void {
    const hello = readHello(payload);
    const { birthId } = this.#self;
    if (hello.ok && hello.value.toBirthId === birthId && hello.value.founding !== undefined) {
      const { clusterId, toNodeId: nodeId, founding } = hello.value;
      this.#admitted({ clusterId, nodeId, birthId, ...founding, isIdAssigned: true });
      return;
    }
    const message = 'the node at this address has no data, and waits to be admitted';
    const refusal = encodeRefusal({ code: 'waiting', message, newcomer: this.#self });
    socket.end(makeFrame(FRAME.refuse, refusal));
  }
}

export type Probe =
  | { readonly kind: 'waiting'; readonly newcomer: Newcomer }
  /** A node of some cluster, and whether it is the one that was sought. */
  | { readonly kind: 'formatted'; readonly isSought?: boolean }
  | { readonly kind: 'unreachable'; readonly reason: string };

const NOBODY = {
  nodeId: 0,
  birthId: '',
  clusterId: '',
  bootId: 0,
  clusterVersionMax: CLUSTER_VERSION_MAX,
  toNodeId: 0,
  toBirthId: '',
};

/** Says hello as nobody. Every node refuses that, and its refusal shows what it is. */
export function probe(
  deps: DialDeps,
  address: HostPort,
  sought: Partial<Pick<Hello, 'clusterId' | 'toNodeId'>> = {},
): Promise<Probe> {
  return new Promise((resolve) => {
    dial(
      deps,
      {
        ...address,
        hello: () => encodeHello({ ...NOBODY, ...sought, lane: 'control' }),
        judge: () => ({
          ok: false,
          refusal: { code: 'malformed', message: 'nobody was welcomed' },
        }),
      },
      {
        opened: (socket) => socket.destroy(),
        failed: (failure) => {
          if (failure.kind === 'handshake' && failure.refusal.code === 'tls') {
            resolve({ kind: 'unreachable', reason: failure.refusal.message });
          } else if (failure.kind === 'handshake') {
            const { code, newcomer } = failure.refusal;
            // The right node finds nothing wrong with the hello but its sender.
            const isSought = code === 'unknownPeer' || code === 'notReady';
            resolve(
              newcomer === undefined
                ? { kind: 'formatted', isSought }
                : { kind: 'waiting', newcomer },
            );
          } else {
            const reason = failure.kind === 'refused' ? 'nobody listens there' : failure.reason;
            resolve({ kind: 'unreachable', reason });
          }
        },
      },
    );
  });
}
