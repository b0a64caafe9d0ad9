// Where a service gets the keys that verify the signatures of Assent's calls: an inline key set
// (JWKS), a file, an environment variable or a URL. All but the first are reloaded, so that keys
// rotate without a restart.

import { Agent } from 'node:https';
import { type Jwks, type Key, parseVerifyingKeys } from '../../shared/signature/keys.ts';
import { sendHttp } from '../coordinator/http-request.ts';
import { secureContextOf } from '../coordinator/identity.ts';
import { checkFields } from '../core/arguments.ts';
import { messageOf, UsageError } from '../core/errors.ts';
import {
  isSecretSource,
  Secret,
  type SecretDeps,
  type SecretSource,
} from '../credentials/secret.ts';

export interface KeysUrl {
  /**
   * The URL of a key set, such as `https://assent:36789/v1/signing-keys`. With several, the first
   * that responds counts.
   */
  readonly url: string | readonly string[];
  /** The CA certificates, in PEM. Default: Node's. */
  readonly ca?: string | Uint8Array;
}

export type KeySource = Jwks | SecretSource | KeysUrl;

/** Supplies the current verification keys of one `KeySource`. */
export interface KeyRing {
  /** `isMissing` is true if a call names a key that the last result did not have. Never rejects. */
  keys(isMissing: boolean): readonly Key[] | Promise<readonly Key[]>;
  /** Why the keys may be out of date. */
  readonly problem?: string | undefined;
}

const REFRESH_MS = 60_000;
/** Limits refreshes, because anybody can send a call with an unknown key. */
const FETCH_INTERVAL_MS_MIN = 1_000;
const FETCH_TIMEOUT_MS = 2_000;
const RESPONSE_BYTES_MAX = 1024 * 1024;
const URLS_MAX = 16;
const NO_KEYS = /^\{"keys":\[\]\}\s*$/;

/** @throws UsageError */
export function keyRingOf(source: KeySource, option: string, deps: SecretDeps): KeyRing {
  if (isSecretSource(source)) {
    const secret = new Secret(source, option, parseVerifyingKeys, deps);
    return { keys: () => secret.get() };
  }
  const fields = Object(source) as Partial<Jwks & KeysUrl>;
  if (fields.url !== undefined) return new FetchedKeys(source as KeysUrl, option, deps);
  if (fields.keys === undefined) {
    throw new UsageError(`${option} must be { file }, { env }, { url } or a JWKS`);
  }
  try {
    const keys = parseVerifyingKeys(source);
    return { keys: () => keys };
  } catch (error) {
    throw new UsageError(`${option} cannot be used: ${messageOf(error)}`);
  }
}

class FetchedKeys implements KeyRing {
  problem: string | undefined;
  readonly #urls: readonly string[];
  readonly #agent: Agent | undefined;
  readonly #deps: SecretDeps;
  #keys: readonly Key[] = [];
  #fetchedAtMs = -Infinity;
  #fetching: Promise<readonly Key[]> | undefined;

  constructor(source: KeysUrl, option: string, deps: SecretDeps) {
    checkFields(source, option, { url: true, ca: true });
    const { url, ca } = source;
    this.#urls = [url].flat();
    const { length } = this.#urls;
    if (length === 0 || length > URLS_MAX || !this.#urls.every(isHttp)) {
      throw new UsageError(`${option}.url must be an HTTP URL, or a list of 1 to ${URLS_MAX}`);
    }
    this.#agent =
      ca === undefined ? undefined : new Agent({ secureContext: secureContextOf({ ca }) });
    this.#deps = deps;
  }

  /**
   * Waits for a refresh that is due. Otherwise a rarely called service would accept a key that was
   * removed.
   */
  keys(isMissing: boolean): readonly Key[] | Promise<readonly Key[]> {
    const ageMs = this.#deps.nowMs() - this.#fetchedAtMs;
    if (ageMs < (isMissing ? FETCH_INTERVAL_MS_MIN : REFRESH_MS)) return this.#keys;
    this.#fetching ??= this.#refresh();
    return this.#fetching;
  }

  async #refresh(): Promise<readonly Key[]> {
    let problem: string | undefined;
    for (const url of this.#urls) {
      try {
        this.#keys = await this.#fetch(url);
        problem = undefined;
        break;
      } catch (error) {
        problem = `no keys from ${new URL(url).origin}: ${messageOf(error).replace(/^GET \S+: /, '')}`;
      }
    }
    this.#fetchedAtMs = this.#deps.nowMs();
    this.#fetching = undefined;
    if (problem !== undefined && problem !== this.problem) {
      this.#deps.onProblem(new Error(problem), 'fetching signing keys');
    }
    this.problem = problem;
    return this.#keys;
  }

  async #fetch(url: string): Promise<readonly Key[]> {
    const { status, bytes } = await sendHttp({
      method: 'GET',
      url,
      agent: url.startsWith('https:') ? this.#agent : undefined,
      signal: AbortSignal.timeout(FETCH_TIMEOUT_MS),
      rawBytesMax: RESPONSE_BYTES_MAX,
    });
    if (status !== 200) throw new Error(`it answered ${status}`);
    const text = Buffer.from(bytes).toString();
    if (NO_KEYS.test(text)) throw new Error('it has none: only EdDSA keys are published');
    const keys = parseVerifyingKeys(text);
    if (keys.some(({ alg }) => alg === 'HS256')) {
      throw new Error('it publishes a secret, with which anybody could sign');
    }
    return keys;
  }
}

function isHttp(url: unknown): boolean {
  return typeof url === 'string' && /^https?:\/\//.test(url) && URL.canParse(url);
}
