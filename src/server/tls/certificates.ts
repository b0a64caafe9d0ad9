// The TLS configuration of a node: which port uses which files, and when they are reloaded. A
// `Keyring` holds the current certificate, private key and CAs for one use.
//
// Invariant: unusable files make startup fail, as an invalid setting does. On a reload they never
// stop the node.

import { itemsOf } from '../../base/parse.ts';
import type { Cancel, Clock, Logger } from '../../base/ports.ts';
import { type Config, ConfigError, ownRegistryOf } from '../config/index.ts';
import { usesTls } from '../config/tls-checks.ts';
import type { Metrics } from '../metrics/index.ts';
import type { PortTls } from './handshakes.ts';
import { Keyring, type KeyringDeps, type TlsPurpose } from './keyring.ts';
import { expiryMsOf, type Files, UnusableFilesError } from './material.ts';
import type { Reloadable } from './secret-files.ts';
import { REJECTIONS, type Rejection, requireValidAsPeer, type Trust } from './trust.ts';

interface CertificatesDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

/** The files are polled, because a file watcher misses a symlink that is pointed elsewhere. */
const POLL_INTERVAL_MS = 2_000;
/** Warnings are rate-limited, because anyone who reaches a port can cause a rejection. */
const WARN_EVERY_MS = 10_000;

export class Certificates {
  readonly #deps: CertificatesDeps;
  readonly #isStrict: boolean;
  #cancelReading: Cancel | undefined;
  readonly keyrings: Keyring[] = [];
  readonly others: Reloadable[] = [];
  /** Each of these is undefined where plaintext is used. */
  readonly http: PortTls | undefined;
  readonly grpc: PortTls | undefined;
  readonly peer: PortTls | undefined;
  readonly participants: Keyring | undefined;
  readonly etcd: Keyring | undefined;

  /** @throws ConfigError */
  constructor(config: Config, deps: CertificatesDeps) {
    this.#deps = deps;
    this.#isStrict = config.security.profile === 'strict';
    const { tls, peerTls } = config;
    const files = filesOf(config);
    if (tls.certificatesFile !== '') {
      const keyring = this.#open('api', { files: files.api });
      const isCertificateRequired =
        tls.clientAuthoritiesFile !== '' && tls.clientCertificates === 'required';
      const trust = { isCertificateRequired };
      if (usesTls(config, 'http')) this.http = this.#port('http', keyring, trust);
      if (usesTls(config, 'grpc')) this.grpc = this.#port('grpc', keyring, trust);
    }
    if (peerTls.certificatesFile !== '') {
      const peerNames = itemsOf(peerTls.allowedNames);
      const keyring = this.#open('peer', {
        files: files.peer,
        check: (material) => requireValidAsPeer(files.peer, material, peerNames),
      });
      this.peer = this.#port('peer', keyring, { isCertificateRequired: true, peerNames });
    }
    if (config.participants.grpcTls) {
      this.participants = this.#open('participants', { files: files.participants });
    }
    if (ownRegistryOf(config)?.tls !== undefined) {
      this.etcd = this.#open('etcd', { files: files.etcd });
    }
    this.#report();
  }

  /** Adds other secret files to reload, report and monitor. To be called before `start`. */
  follow(files: Reloadable): void {
    this.others.push(files);
    this.#report();
  }

  /** Starts polling the files. */
  start(): void {
    if (this.keyrings.length + this.others.length === 0) return;
    this.#cancelReading = this.#deps.clock.after(POLL_INTERVAL_MS, () => {
      this.reload('whenSettled');
      this.start();
    });
  }

  stop(): void {
    this.#cancelReading?.();
  }

  /** `whenSettled` takes a change only after two equal reads, as a file may be half written. */
  reload(when: 'now' | 'whenSettled' = 'now'): void {
    for (const files of [...this.keyrings, ...this.others]) files.reload(when);
    this.#report();
  }

  #open(use: TlsPurpose, own: Pick<KeyringDeps, 'files' | 'check'>): Keyring {
    try {
      const keyring = new Keyring(use, { ...this.#deps, ...own, isStrict: this.#isStrict });
      this.keyrings.push(keyring);
      return keyring;
    } catch (error) {
      throw error instanceof UnusableFilesError ? new ConfigError([error.message]) : error;
    }
  }

  #port(name: 'http' | 'grpc' | 'peer', keyring: Keyring, trust: Trust): PortTls {
    const { clock, logger, metrics } = this.#deps;
    const warnedAtMs = new Map<Rejection, number>();
    const rejected = (code: Rejection, address: string | undefined): void => {
      metrics.tls.rejected(name, code);
      const nowMs = clock.monotonicMs();
      if (nowMs - (warnedAtMs.get(code) ?? -Infinity) < WARN_EVERY_MS) return;
      warnedAtMs.set(code, nowMs);
      logger.warn({ type: name, address, code, reason: REJECTIONS[code] }, 'rejected a connection');
    };
    return { ...trust, keyring, clock, rejected };
  }

  #report(): void {
    const { tls } = this.#deps.metrics;
    for (const { use, material, problem } of this.keyrings) {
      tls.filesRead(use, problem === undefined);
      tls.expires(use, 'certificate', material.certificates.map(expiryMsOf));
      tls.expires(use, 'authority', material.trustedCas.map(expiryMsOf));
    }
    for (const { use, certificates, problem } of this.others) {
      tls.filesRead(use, problem === undefined);
      tls.expires(use, 'certificate', certificates.map(expiryMsOf));
    }
  }
}

function filesOf(config: Config): Readonly<Record<TlsPurpose, Files>> {
  const { tls, peerTls, participants } = config;
  const etcd = ownRegistryOf(config)?.tls;
  return {
    api: {
      certificates: ['tls.certificatesFile', tls.certificatesFile],
      privateKey: ['tls.privateKeyFile', tls.privateKeyFile],
      trustedCas: ['tls.clientAuthoritiesFile', tls.clientAuthoritiesFile],
    },
    peer: {
      certificates: ['peerTls.certificatesFile', peerTls.certificatesFile],
      privateKey: ['peerTls.privateKeyFile', peerTls.privateKeyFile],
      trustedCas: ['peerTls.authoritiesFile', peerTls.authoritiesFile],
    },
    participants: {
      certificates: ['participants.grpcTlsCertificatesFile', participants.grpcTlsCertificatesFile],
      privateKey: ['participants.grpcTlsPrivateKeyFile', participants.grpcTlsPrivateKeyFile],
      trustedCas: ['participants.grpcTlsAuthoritiesFile', participants.grpcTlsAuthoritiesFile],
    },
    etcd: {
      certificates: ['certPath in discovery.target', etcd?.certPath ?? ''],
      privateKey: ['certKeyPath in discovery.target', etcd?.certKeyPath ?? ''],
      trustedCas: ['caPath in discovery.target', etcd?.caPath ?? ''],
    },
  };
}
