// The credentials with which a node calls target services, and their rotation.
//
// Invariants: an unusable file prevents the node from starting. After the start, the last good
// contents stay in use. An edited credentials file is adopted whole or not at all, but the secrets
// of each entry rotate on their own, so that one broken secret file blocks no other.

import type { X509Certificate } from 'node:crypto';
import { dirname, resolve } from 'node:path';
import type { Logger } from '../../../base/ports.ts';
import type { TokenDeps } from '../../../shared/credentials/access-tokens.ts';
import { ConfigError } from '../../config/index.ts';
import {
  type NamedFile,
  type Reloadable,
  type ReloadTiming,
  SecretFiles,
  UnusableFilesError,
  unusable,
} from '../../tls/index.ts';
import { type Credential, readCredential, type Sources } from './credential.ts';
import { parseEntries } from './entries.ts';

export interface CredentialStoreDeps extends Omit<TokenDeps, 'signal'> {
  readonly clock: Sources['clock'];
  readonly logger: Logger;
  readonly path: string;
  readonly isStrict: boolean;
  readonly environment: Sources['environment'];
}

export class CredentialStore implements Reloadable {
  readonly use = 'credentials';
  problem: string | undefined;
  loadedAtMs: number;
  readonly #file: NamedFile;
  readonly #sources: Sources;
  readonly #stopping = new AbortController();
  #text: string | undefined;
  #all: readonly Credential[] = [];
  #byTarget = new Map<string, Credential[]>();

  /** @throws ConfigError */
  constructor(deps: CredentialStoreDeps) {
    this.#file = ['participants.credentialsFile', resolve(deps.path)];
    this.#sources = {
      ...deps,
      files: new SecretFiles(deps.isStrict),
      directory: dirname(this.#file[1]),
      signal: this.#stopping.signal,
    };
    this.loadedAtMs = deps.clock.wallMs();
    const problems = this.#read('now');
    if (problems.length > 0) throw new ConfigError(problems);
  }

  get certificates(): readonly X509Certificate[] {
    return this.#all.flatMap(({ certificates }) => certificates);
  }

  /** The target's credentials: the longest path prefix first, and otherwise in file order. */
  of(target: string): readonly Credential[] | undefined {
    return this.#byTarget.get(target);
  }

  reload(when: ReloadTiming): void {
    const { logger } = this.#sources;
    const before = this.#all;
    const [problem] = this.#read(when);
    // Only an operator asks for `now`, perhaps after granting the client a permission.
    if (when === 'now') for (const { accessTokens } of this.#all) accessTokens?.refresh();
    if (problem !== undefined && problem !== this.problem) {
      logger.error(
        { type: this.use, reason: problem },
        'the credentials of targets cannot be read; this node keeps using the previous ones',
      );
    }
    this.problem = problem;
    if (this.#all !== before) logger.info({ type: this.use }, 'this node uses new credentials');
  }

  /** Aborts pending requests for access tokens. */
  close(): void {
    this.#stopping.abort();
  }

  /** Returns the problems. */
  #read(when: ReloadTiming): readonly string[] {
    const { files } = this.#sources;
    const problems: string[] = [];
    const attempt = <T>(read: () => T): T | undefined => {
      try {
        return files.ifStable(read);
      } catch (error) {
        if (!(error instanceof UnusableFilesError)) throw error;
        problems.push(error.message);
        return undefined;
      }
    };
    files.beginRound(when);
    const edited = attempt(() => this.#readEdited());
    this.#text = edited?.text ?? this.#text;
    const reread = (one: Credential): Credential =>
      attempt(() => readCredential(one.entry, [one], this.#sources)) ?? one;
    this.#adopt(edited?.all ?? this.#all.map(reread));
    return problems;
  }

  /** Undefined: the file is unchanged. @throws UnusableFilesError */
  #readEdited(): { readonly text: string; readonly all: readonly Credential[] } | undefined {
    const text = this.#sources.files.text(this.#file, false);
    if (text === this.#text) return undefined;
    const entries = parseEntries(text);
    if (typeof entries === 'string') throw unusable(this.#file, entries);
    return { text, all: entries.map((one) => readCredential(one, this.#all, this.#sources)) };
  }

  #adopt(all: readonly Credential[]): void {
    if (all.length === this.#all.length && all.every((one, at) => one === this.#all[at])) return;
    this.#all = all;
    this.loadedAtMs = this.#sources.clock.wallMs();
    this.#byTarget = new Map();
    for (const one of all.toSorted((a, b) => b.pathPrefix.length - a.pathPrefix.length))
      this.#byTarget.set(one.target, [...(this.#byTarget.get(one.target) ?? []), one]);
  }
}
