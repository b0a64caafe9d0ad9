// The mTLS client certificate for one target service. It has its own connections, so that no other
// call is sent with it.

import { Agent } from 'node:https';
import type { ClientCertificate } from '../../shared/credentials/entry.ts';
import { GrpcChannels } from '../coordinator/grpc-channels.ts';
import { secureContextOf } from '../coordinator/identity.ts';
import { messageOf, UsageError } from '../core/errors.ts';
import { Secret, type SecretDeps } from './secret.ts';

export interface Connections {
  readonly agent: Agent;
  /**
   * The agent for the OAuth token endpoint (RFC 8705). It presents the same certificate, but does
   * not use the target service's CAs to verify the server.
   */
  readonly tokenAgent: Agent;
  readonly channels: GrpcChannels;
}

/**
 * The settings of Node's global agent. Idle sockets close, so a replaced agent need not be
 * destroyed.
 */
const POOLING = { keepAlive: true, timeout: 5_000 };

export class Certificate {
  readonly #option: string;
  readonly #deps: SecretDeps;
  readonly #files: readonly Secret<string>[];
  #pems: readonly string[];
  #connections: Connections;

  /** @throws UsageError */
  constructor(config: ClientCertificate, option: string, deps: SecretDeps) {
    this.#option = option;
    this.#deps = deps;
    this.#files = (['certificatesFile', 'privateKeyFile', 'authoritiesFile'] as const)
      .filter((name) => config[name] !== undefined)
      .map((name) => new Secret({ file: config[name] }, `${option}.${name}`, pemIn, deps));
    this.#pems = this.#files.map((file) => file.get());
    this.#connections = this.#open();
  }

  /**
   * Reloads changed files. The old certificate and key stay in use while the new ones do not match,
   * as when only one of the two files has been replaced so far.
   */
  get(): Connections {
    const pems = this.#files.map((file) => file.get());
    if (pems.every((pem, at) => pem === this.#pems[at])) return this.#connections;
    this.#pems = pems;
    try {
      const old = this.#connections;
      this.#connections = this.#open();
      old.channels.close();
    } catch (error) {
      this.#deps.onProblem(error, 'reading a client certificate, whose last value stays in use');
    }
    return this.#connections;
  }

  close(): void {
    this.#connections.channels.close();
  }

  #open(): Connections {
    const [cert = '', key = '', ca] = this.#pems;
    try {
      const tokenContext = secureContextOf({ cert, key });
      const secureContext =
        ca === undefined ? tokenContext : secureContextOf({ cert, key, ca }, 'service');
      return {
        agent: new Agent({ secureContext, ...POOLING }),
        tokenAgent: new Agent({ secureContext: tokenContext }),
        channels: new GrpcChannels(secureContext),
      };
    } catch (error) {
      throw new UsageError(messageOf(error).replace(/^tls/, this.#option));
    }
  }
}

function pemIn(text: string): string {
  if (!text.includes('-----BEGIN ')) throw new Error('it is not in PEM format');
  return text;
}
