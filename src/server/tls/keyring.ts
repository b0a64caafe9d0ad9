// The certificate, private key and CAs (the `Material`) for one use of TLS, such as the API or the
// peers. Rotates them, and tracks the connections that depend on them.
//
// Invariants: the three are replaced together, and only by files that are valid and match each
// other. A connection is retired (closed gracefully) when one of its certificates expires, or when
// a CA that was trusted at its handshake is dropped. Node does not say which CA verified a
// connection, and the peer can send a misleading chain. So dropping a CA retires every connection
// that was opened while it was trusted.

import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import type { Clock, Logger } from '../../base/ports.ts';
import {
  expiryMsOf,
  type Files,
  isSamePem,
  type Material,
  materialOf,
  type Pem,
  readPem,
  requireValid,
  UnusableFilesError,
} from './material.ts';

/** What a set of TLS files is used for. */
export type TlsPurpose = 'api' | 'peer' | 'participants' | 'etcd';

export interface KeyringDeps {
  readonly files: Files;
  readonly isStrict: boolean;
  /** Further validation for this use. @throws UnusableFilesError */
  readonly check?: (material: Material) => void;
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Ends a connection without failing a request. It is called repeatedly until the connection has
 * ended. `isLate`: the other side has had time to disconnect by itself.
 */
export type Retire = (isLate: boolean) => void;

interface WatchedConnection {
  readonly material: Material;
  readonly expiryMs: number;
  readonly retire: Retire;
  retiredAtMs?: number;
}

const DISCONNECT_GRACE_MS = 5_000;
/** A retired connection is destroyed after this long. */
const RETIRED_MS_MAX = 60_000;

/** The current certificate, private key and CAs for one use of TLS, with their rotation. */
export class Keyring {
  readonly use: TlsPurpose;
  readonly #deps: KeyringDeps;
  readonly #connections = new Map<TLSSocket, WatchedConnection>();
  readonly #listeners: ((material: Material) => void)[] = [];
  #lastRead: Pem;
  material: Material;
  loadedAtMs: number;
  /** Why the files cannot be used as they are now. */
  problem: string | undefined;

  /** @throws UnusableFilesError */
  constructor(use: TlsPurpose, deps: KeyringDeps) {
    this.use = use;
    this.#deps = deps;
    this.#lastRead = readPem(deps.files, deps.isStrict);
    this.material = this.#checked(materialOf(deps.files, this.#lastRead));
    this.loadedAtMs = deps.clock.wallMs();
  }

  onReplaced(listener: (material: Material) => void): void {
    this.#listeners.push(listener);
  }

  /** `whenSettled` requires two equal reads, because a half-written CA bundle can look complete. */
  reload(when: 'now' | 'whenSettled'): void {
    const { files, isStrict, logger } = this.#deps;
    try {
      const before = this.#lastRead;
      this.#lastRead = readPem(files, isStrict);
      if (when === 'now' || isSamePem(before, this.#lastRead)) this.#adopt(this.#lastRead);
    } catch (error) {
      if (!(error instanceof UnusableFilesError)) throw error;
      if (error.message !== this.problem) {
        logger.error(
          { type: this.use, reason: error.message },
          'the TLS files cannot be used; this node keeps using the previous ones',
        );
      }
      this.problem = error.message;
    }
    this.#retireStale();
  }

  /**
   * Tracks a connection. `material` was used in its handshake, and `presented` is the peer's
   * certificate.
   */
  watch(
    socket: TLSSocket,
    material: Material,
    presented: DetailedPeerCertificate | undefined,
    retire: Retire,
  ): void {
    const chain = new Set<DetailedPeerCertificate>();
    for (let one = presented; one !== undefined && !chain.has(one); one = one.issuerCertificate) {
      chain.add(one);
    }
    const [leafMs = Infinity, ...aboveMs] = [...chain].map((one) => Date.parse(one.valid_to));
    // The handshake has succeeded, so it did not depend on certificates that had already expired.
    const nowMs = this.#deps.clock.wallMs();
    const othersMs = [...aboveMs, ...material.certificates.map(expiryMsOf)];
    const expiryMs = Math.min(leafMs, ...othersMs.filter((atMs) => atMs > nowMs));
    const { logger } = this.#deps;
    if (logger.isDebugging?.())
      logger.debug(
        { type: this.use, address: socket.remoteAddress, version: socket.getProtocol() },
        'a handshake has succeeded',
      );
    this.#connections.set(socket, { material, expiryMs, retire });
    socket.once('close', () => this.#connections.delete(socket));
  }

  #adopt(pem: Pem): void {
    const { files, clock, logger } = this.#deps;
    if (isSamePem(pem, this.material.source)) {
      requireValid(files, this.material, clock.wallMs());
    } else {
      this.material = this.#checked(materialOf(files, pem));
      this.loadedAtMs = clock.wallMs();
      logger.info({ type: this.use }, 'this node uses new TLS files');
      for (const listener of this.#listeners) listener(this.material);
    }
    this.problem = undefined;
  }

  #checked(material: Material): Material {
    const { files, clock, check } = this.#deps;
    requireValid(files, material, clock.wallMs());
    check?.(material);
    return material;
  }

  #retireStale(): void {
    const { clock } = this.#deps;
    const [wallMs, nowMs] = [clock.wallMs(), clock.monotonicMs()];
    const trusted = new Set(this.material.trustedCas.map((one) => one.fingerprint256));
    const isTrusted = (material: Material): boolean =>
      material === this.material ||
      material.trustedCas.every((one) => trusted.has(one.fingerprint256));
    for (const [socket, watched] of this.#connections) {
      if (wallMs > watched.expiryMs || !isTrusted(watched.material)) watched.retiredAtMs ??= nowMs;
      if (watched.retiredAtMs === undefined) continue;
      const retiredMs = nowMs - watched.retiredAtMs;
      if (retiredMs >= RETIRED_MS_MAX) socket.destroy();
      else watched.retire(retiredMs >= DISCONNECT_GRACE_MS);
    }
  }
}
