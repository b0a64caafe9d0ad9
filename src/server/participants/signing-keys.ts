// The keys with which this node signs its calls to services (docs/reference/credentials.md).
//
// Invariants: the first key of the file signs, and all public keys are published. If the file is
// unusable at startup, the node does not start. After a failed reload, the last good keys stay in
// use.

import { messageOf } from '../../base/errors.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { type Jwks, type Key, parseKeys, publicKeys } from '../../shared/signature/keys.ts';
import { type Signer, signerOf } from '../../shared/signature/token.ts';
import { ConfigError } from '../config/index.ts';
import {
  type NamedFile,
  type Reloadable,
  type ReloadTiming,
  SecretFiles,
  UnusableFilesError,
  unusable,
} from '../tls/index.ts';
import type { Sign } from './grant.ts';

export interface SigningDeps {
  readonly path: string;
  /** With `security.profile: strict`, a world-readable key file is rejected. */
  readonly isStrict: boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface KeySet {
  readonly text: string;
  readonly first: Key;
  readonly published: Jwks;
}

export class SigningKeys implements Reloadable {
  /** What the file is used for. */
  readonly use = 'signing';
  readonly certificates = [];
  problem: string | undefined;
  loadedAtMs: number;
  readonly #deps: SigningDeps;
  readonly #file: NamedFile;
  readonly #files: SecretFiles;
  #keys: KeySet;

  /** @throws ConfigError */
  constructor(deps: SigningDeps) {
    this.#deps = deps;
    this.loadedAtMs = deps.clock.wallMs();
    this.#file = ['participants.signingKeysFile', deps.path];
    this.#files = new SecretFiles(deps.isStrict);
    try {
      this.#keys = keySetOf(this.#file, this.#files.text(this.#file, true));
    } catch (error) {
      throw error instanceof UnusableFilesError ? new ConfigError([error.message]) : error;
    }
  }

  /** The public keys. HS256 keys have no public part, and are left out. */
  get published(): Jwks {
    return this.#keys.published;
  }

  /** `issuer` is a function, because a node that waits to join has no cluster id yet. */
  signAs(issuer: () => string): Sign {
    let cached: { readonly keys: KeySet; readonly signer: Signer } | undefined;
    return (call) => {
      const keys = this.#keys;
      if (cached?.keys !== keys) cached = { keys, signer: signerOf(keys.first, issuer()) };
      return cached.signer(call, this.#deps.clock.wallMs());
    };
  }

  reload(when: ReloadTiming): void {
    const { logger } = this.#deps;
    const files = this.#files;
    try {
      files.beginRound(when);
      const text = files.ifStable(() => files.text(this.#file, true));
      if (text === undefined) return;
      if (text !== this.#keys.text) {
        this.#keys = keySetOf(this.#file, text);
        this.loadedAtMs = this.#deps.clock.wallMs();
        logger.info(
          { type: this.use, id: this.#keys.first.kid },
          'this node uses new signing keys',
        );
      }
      this.problem = undefined;
    } catch (error) {
      if (!(error instanceof UnusableFilesError)) throw error;
      if (error.message !== this.problem) {
        logger.error(
          { type: this.use, reason: error.message },
          'the signing keys cannot be read; this node keeps using the previous ones',
        );
      }
      this.problem = error.message;
    }
  }
}

/** @throws UnusableFilesError */
function keySetOf(file: NamedFile, text: string): KeySet {
  let keys: readonly Key[];
  try {
    keys = parseKeys(text);
  } catch (error) {
    throw unusable(file, `cannot be used: ${messageOf(error)}`);
  }
  const [first] = keys;
  if (first?.aud !== undefined)
    throw unusable(file, "has a program's keys; name the file from which they were exported");
  if (first?.signing === undefined) throw unusable(file, 'must begin with a private key');
  // Only a workflow worker's key has `sub`: the caller identity that it signs for.
  if (keys.some(({ sub }) => sub !== undefined))
    throw unusable(file, "has a key with a sub, which is a worker's");
  return { text, first, published: publicKeys(keys) };
}
