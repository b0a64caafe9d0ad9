// Performs the TLS handshake on accepted connections, for HTTP, gRPC and the peer port.
// Invariants: by its deadline every connection is handed on or closed, however slowly its bytes
// come. Nothing that a rejected one sends is handed on.

import { constants } from 'node:crypto';
import type { Socket } from 'node:net';
import { createServer, type Server, type TLSSocket, type TlsOptions } from 'node:tls';
import type { Cancel, Clock } from '../../base/ports.ts';
import { clientOf, FairShare } from '../listener/fair-share.ts';
import { HandshakePacer } from './handshake-pacer.ts';
import type { Keyring, Retire } from './keyring.ts';
import { type Material, optionsOf } from './material.ts';
import { peerCertificateOf, type Rejection, rejectionOf, type Trust } from './trust.ts';

/** What the settings say about TLS on one port. */
export interface PortTls extends Trust {
  readonly keyring: Keyring;
  readonly clock: Clock;
  readonly rejected: (reason: Rejection, address: string | undefined) => void;
}

export interface HandshakesOptions {
  readonly protocol: Pick<TlsOptions, 'ALPNProtocols' | 'minVersion'>;
  readonly timeoutMs: number;
  /**
   * Beyond this limit, the busiest address's oldest connection is closed. Absent: only the port's
   * connection limit applies.
   */
  readonly pendingMax?: number;
  /**
   * Takes over a connection, and returns a function that ends it gracefully. `wire` is the TCP
   * socket below TLS.
   */
  readonly secured: (socket: TLSSocket, wire: Socket) => Retire;
  /** Takes over a connection that does not begin with a handshake. Absent: it is rejected. */
  readonly plain?: ((socket: Socket) => void) | undefined;
  /** Builds the response, in the port's protocol, that explains a rejection. */
  readonly explain: (reason: Rejection) => string | Buffer | undefined;
}

interface Pending {
  readonly address: string | undefined;
  readonly key: string;
  readonly cancel: Cancel;
  /** The client has sent data, unlike a TCP health check, and was not yet counted as rejected. */
  isCountable: boolean;
}

const HANDSHAKE_RECORD = 0x16;
const SERVER_OPTIONS: TlsOptions = {
  minVersion: 'TLSv1.2',
  ciphers: 'ECDHE+AESGCM:ECDHE+CHACHA20',
  honorCipherOrder: true,
  // A session that is resumed or negotiated again would escape the check of its certificate.
  secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
  // Certificates are checked in trust.ts, which also says why.
  rejectUnauthorized: false,
};

/** What identifies a connection among those of one port. */
function keyOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return [remoteAddress, remotePort, localAddress].join(' ');
}

export class Handshakes {
  readonly #tls: PortTls;
  readonly #options: HandshakesOptions;
  readonly #pending = new Map<Socket, Pending>();
  /** The pending connections by `keyOf`, because a TLS socket does not name the one below it. */
  readonly #wires = new Map<string, Socket>();
  readonly #shares = new FairShare<Socket>();
  /** A handshake costs a millisecond or more, and thousands of clients may connect at once. */
  readonly #pacer: HandshakePacer<Socket>;
  readonly #servers = new WeakMap<Material, Server>();

  constructor(tls: PortTls, options: HandshakesOptions) {
    this.#tls = tls;
    this.#options = options;
    this.#pacer = new HandshakePacer({
      clock: tls.clock,
      begin: (wire) => {
        if (!wire.destroyed) this.#server().emit('connection', wire);
      },
      evict: (wire) => this.#drop(wire, 'crowded'),
    });
  }

  accept(wire: Socket): void {
    const { timeoutMs, pendingMax = Infinity } = this.#options;
    const [oldest] = this.#pending.size >= pendingMax ? this.#shares.largest() : [];
    if (oldest !== undefined) this.#drop(oldest, 'crowded');
    this.#shares.add(clientOf(wire), wire);
    const cancel = this.#tls.clock.after(timeoutMs, () => this.#drop(wire, 'timeout'));
    const key = keyOf(wire);
    this.#wires.set(key, wire);
    this.#pending.set(wire, { address: wire.remoteAddress, key, cancel, isCountable: false });
    for (const event of ['error', 'end', 'close']) {
      wire.on(event, () => this.#drop(wire, 'handshake'));
    }
    wire.once('data', (bytes: Buffer) => this.#onFirstBytes(wire, bytes));
  }

  /** Closes the connections that have not been handed on. */
  close(): void {
    for (const wire of this.#pending.keys()) {
      this.#release(wire);
      wire.destroy();
    }
  }

  #onFirstBytes(wire: Socket, bytes: Buffer): void {
    const pending = this.#pending.get(wire);
    if (pending === undefined) return;
    pending.isCountable = true;
    wire.pause();
    wire.unshift(bytes);
    const { plain } = this.#options;
    if (bytes[0] === HANDSHAKE_RECORD) {
      this.#pacer.add(clientOf(wire), wire);
    } else if (plain === undefined) {
      this.#reject(wire, wire, 'plain_text');
    } else {
      this.#release(wire);
      plain(wire);
      wire.resume();
    }
  }

  /**
   * A TLS server that never listens. There is one per set of certificate files (`Material`), so
   * that each handshake can be attributed to the set that it used.
   */
  #server(): Server {
    const { material } = this.#tls.keyring;
    const known = this.#servers.get(material);
    if (known !== undefined) return known;
    const server = createServer({
      ...SERVER_OPTIONS,
      ...this.#options.protocol,
      ...optionsOf(material.pem),
      requestCert: material.trustedCas.length > 0,
    });
    server.on('secureConnection', (socket) => this.#onSecureConnection(socket, material));
    server.on('tlsClientError', (_error, socket) => socket.destroy());
    this.#servers.set(material, server);
    return server;
  }

  #onSecureConnection(socket: TLSSocket, material: Material): void {
    // On a TLS record that was tampered with, Node emits an error but does not close the socket.
    socket.on('error', () => socket.destroy());
    const wire = this.#wires.get(keyOf(socket));
    if (wire === undefined) {
      socket.destroy();
      return;
    }
    const presented = peerCertificateOf(socket);
    const reason = rejectionOf(socket, presented, this.#tls);
    if (reason !== undefined) {
      this.#reject(wire, socket, reason);
    } else if (this.#release(wire) && !wire.destroyed) {
      this.#tls.keyring.watch(socket, material, presented, this.#options.secured(socket, wire));
    } else {
      socket.destroy();
    }
  }

  #reject(wire: Socket, socket: Socket, reason: Rejection): void {
    this.#count(wire, reason);
    const response = this.#options.explain(reason);
    if (response === undefined) socket.destroy();
    // Clients do not expect a response before their request.
    else socket.once('data', () => socket.end(response, () => socket.destroy())).resume();
  }

  #drop(wire: Socket, reason: Rejection): void {
    this.#count(wire, reason);
    if (this.#release(wire)) wire.destroy();
  }

  #count(wire: Socket, reason: Rejection): void {
    const pending = this.#pending.get(wire);
    if (pending?.isCountable !== true) return;
    pending.isCountable = false;
    this.#tls.rejected(reason, pending.address);
  }

  #release(wire: Socket): boolean {
    const pending = this.#pending.get(wire);
    pending?.cancel();
    if (pending && this.#wires.get(pending.key) === wire) this.#wires.delete(pending.key);
    this.#shares.delete(wire);
    this.#pacer.delete(wire);
    return this.#pending.delete(wire);
  }
}
