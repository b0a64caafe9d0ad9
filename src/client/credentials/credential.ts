// The current credentials for one target service: one entry of the client option `targets`.

import { AccessTokens, type TokenDeps } from '../../shared/credentials/access-tokens.ts';
import type { HeaderCredential, TargetCredentials } from '../../shared/credentials/entry.ts';
import { type Echo, echoesOf, longestFirst } from '../../shared/credentials/redaction.ts';
import { prefixed, secretProblem } from '../../shared/credentials/rules.ts';
import { ANY_PRINCIPAL, type Scope } from '../../shared/credentials/scope.ts';
import { AttemptError } from '../coordinator/failover.ts';
import { sendHttp } from '../coordinator/http-request.ts';
import { messageOf, warn } from '../core/errors.ts';
import type { ClientDeps } from '../deps.ts';
import { Certificate, type Connections } from './certificate.ts';
import { Secret, type SecretDeps } from './secret.ts';

/** The credentials were missing or rejected. An earlier attempt may still have taken effect. */
export class CredentialsError extends AttemptError {}

/** The credentials with which one call is sent. */
export interface CallCredentials {
  /** The headers to add, by lowercase name. */
  readonly headers: Readonly<Record<string, string>>;
  /** The forms in which a response may echo the secrets in `headers`. */
  readonly echoes: readonly Echo[];
  readonly connections: Connections | undefined;
  /** Reports that the service wants other credentials for this URL. */
  readonly rejected: (url: string) => void;
  /** Reports that a call of this URL has succeeded. */
  readonly accepted: (url: string) => void;
}

interface Header {
  readonly value: string;
  readonly echoes: readonly Echo[];
}

export class Credential implements Scope {
  readonly target: string;
  readonly pathPrefix: string;
  /** Who may use the credentials: everybody, because a worker makes only its own calls. */
  readonly tokens = [ANY_PRINCIPAL];
  readonly #headers: readonly (readonly [string, Pick<Secret<Header>, 'get'>])[];
  readonly #accessTokens: Secret<AccessTokens> | undefined;
  readonly #certificate: Certificate | undefined;

  /** @throws UsageError */
  constructor(entry: TargetCredentials & { pathPrefix: string }, option: string, deps: ClientDeps) {
    const { headers = {}, oauth2, clientCertificate } = entry;
    const secretDeps = { nowMs: () => deps.clock.nowMs(), onProblem: warn };
    this.target = entry.target;
    this.pathPrefix = entry.pathPrefix;
    this.#headers = Object.entries(headers).map(([name, source]) => [
      name.toLowerCase(),
      headerOf(name.toLowerCase(), source, `${option}.headers.${name}`, secretDeps),
    ]);
    this.#certificate =
      clientCertificate &&
      new Certificate(clientCertificate, `${option}.clientCertificate`, secretDeps);
    const tokenDeps = tokenDepsOf(deps, this.#certificate);
    this.#accessTokens =
      oauth2 &&
      new Secret(
        oauth2.clientSecret,
        `${option}.oauth2.clientSecret`,
        (text) => new AccessTokens(oauth2, checked(text), undefined, tokenDeps),
        secretDeps,
      );
  }

  /** Returns the credentials for one call. @throws CredentialsError if there is no access token. */
  async grant(): Promise<CallCredentials> {
    const accessTokens = this.#accessTokens?.get();
    const access = await accessTokens?.get();
    if (access !== undefined && 'problem' in access)
      throw new CredentialsError(`no access token, so nothing was sent: ${access.problem}`, 'none');
    const all = this.#headers.map(([name, header]) => [name, header.get()] as const);
    if (access !== undefined)
      all.push(['authorization', secretHeader('authorization', 'Bearer', access.token)]);
    return {
      headers: Object.fromEntries(all.map(([name, { value }]) => [name, value])),
      echoes: longestFirst(all.flatMap(([, { echoes }]) => echoes)),
      connections: this.#certificate?.get(),
      rejected: (url) => accessTokens?.rejected(access?.token ?? '', url),
      accepted: (url) => accessTokens?.accepted(access?.token ?? '', url),
    };
  }

  close(): void {
    this.#certificate?.close();
  }
}

function checked(secret: string, isSecret = true): string {
  const problem = secretProblem(secret, isSecret);
  if (problem !== undefined) throw new Error(`it ${problem}`);
  return secret;
}

function secretHeader(name: string, prefix: string, secret: string): Header {
  const value = prefixed(name, prefix, secret);
  return { value, echoes: echoesOf(name, secret, value) };
}

function headerOf(
  name: string,
  source: HeaderCredential,
  option: string,
  deps: SecretDeps,
): Pick<Secret<Header>, 'get'> {
  const { prefix = '', value }: { prefix?: string; value?: string } = source;
  const plain = (text: string): Header => ({ value: prefixed(name, prefix, text), echoes: [] });
  if (value !== undefined) return { get: () => plain(value) };
  const parse = (text: string): Header =>
    source.secret === false
      ? plain(checked(text, false))
      : secretHeader(name, prefix, checked(text));
  return new Secret(source, option, parse, deps);
}

function tokenDepsOf({ clock, transport }: ClientDeps, certificate?: Certificate): TokenDeps {
  return {
    clock: {
      monotonicMs: () => clock.nowMs(),
      wallMs: () => clock.wallMs(),
      after: (delayMs, run) => clock.after(delayMs, run),
    },
    logger: { warn: ({ reason }) => warn(reason, 'getting an OAuth 2 access token') },
    // Never aborted, because a closed client can be used again. Each request has a timeout.
    signal: new AbortController().signal,
    async request(url, { method, headers, body, timeoutMs, bytesMax: rawBytesMax }) {
      const abort = new AbortController();
      const timeoutError = new Error(`no response within ${timeoutMs} ms`);
      const cancel = clock.after(timeoutMs, () => abort.abort(timeoutError));
      const agent = url.protocol === 'https:' ? certificate?.get().tokenAgent : undefined;
      const request = { method, url: url.href, headers, body, agent, rawBytesMax };
      try {
        const { status, bytes, raw } = await sendHttp(
          { ...request, signal: abort.signal },
          transport,
        );
        return { status, headers: { 'retry-after': raw?.retryAfter }, body: bytes };
      } catch (error) {
        // Without the URL, whose query may hold a secret.
        throw new Error(messageOf(error).replace(/^POST \S+: /, ''), { cause: error });
      } finally {
        cancel();
      }
    },
  };
}
