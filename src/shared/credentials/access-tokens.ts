// Fetches and caches the access token of one OAuth 2 client, with the client credentials grant
// (RFC 6749 §4.4).
//
// Invariants: one request at a time, and at most one a second. A token is renewed in the background
// before it expires, and is used until then even if that fails. A rejected token is kept until
// there is another, because other routes may accept it. An error text (`problem`) never quotes the
// response, which may echo the secret.

import { retryAfterMsOf } from '../responses/retry-after.ts';

export interface OAuth2Client {
  readonly tokenUrl: string;
  readonly clientId: string;
  readonly scope?: string | undefined;
  readonly audience?: string | undefined;
  readonly resource?: string | undefined;
  /** Default: `client_secret_basic`. */
  readonly authMethod?: 'client_secret_basic' | 'client_secret_post' | undefined;
}

/** A client certificate, in PEM. */
interface Tls {
  readonly cert?: string;
  readonly key?: string;
}

export interface TokenRequest {
  readonly method: 'POST';
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
  readonly timeoutMs: number;
  readonly bytesMax: number;
  readonly signal: AbortSignal;
  readonly tls: Tls | undefined;
}

interface TokenResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body: Uint8Array;
}

export interface TokenDeps {
  /** Sends the token request, and follows no redirect. */
  readonly request: (url: URL, request: TokenRequest) => Promise<TokenResponse>;
  readonly clock: {
    monotonicMs(): number;
    wallMs(): number;
    after(delayMs: number, run: () => void): () => void;
  };
  readonly logger: { warn(fields: { reason: string }, message: string): void };
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
}

export type TokenResult = { readonly token: string } | { readonly problem: string };

interface CachedToken {
  readonly token: string;
  readonly requestedAtMs: number;
  readonly renewAtMs: number;
  readonly expiresAtMs: number;
  /** The routes that have accepted it. */
  readonly routes: Set<string>;
  /** Set once it is rejected: from then on, a call waits for its replacement. */
  replaceAtMs?: number;
}

interface Failure {
  readonly reason: string;
  /** The time for which the endpoint wants no further request. */
  readonly waitMs?: number;
}

const TIMEOUT_MS = 5_000;
const INTERVAL_MS_MIN = 1_000;
/** After a 429 without Retry-After. */
const THROTTLED_WAIT_MS = 30_000;
/**
 * The longest time between two replacements of a token. A rejection by a route that has accepted
 * the token suggests a revocation. Any other route may reject every token, and must not use up the
 * issuer's quota.
 */
const BACKOFF_MS_MAX = { revoked: 30_000, neverAccepted: 900_000 };
/** A token that lasts this long before its first rejection ends the backoff. */
const SETTLED_MS = 300_000;
const ROUTES_MAX = 64;
const RESPONSE_BYTES_MAX = 64 * 1_024;
const LIFETIME_S_DEFAULT = 300;
const LIFETIME_S_MAX = 86_400;
const RENEWAL_FRACTION = 0.75;
/** The fraction of its lifetime for which a token is used. The rest covers network latency. */
const USABLE_FRACTION = 0.95;
const ACCESS_TOKEN = /^[!-~]{1,16384}$/;
/** RFC 6749 §5.2 and RFC 8707. */
const ERROR_CODE =
  /^(?:invalid_(?:request|client|grant|scope|target)|unauthorized_client|unsupported_grant_type|access_denied)$/;

/** Whether the header WWW-Authenticate or the body of a 403 asks for another token (RFC 6750 §3.1). */
export function lacksScope(text: string | undefined): boolean {
  return text?.includes('insufficient_scope') === true;
}

export class AccessTokens {
  readonly #client: OAuth2Client;
  readonly #deps: TokenDeps;
  readonly #request: Pick<TokenRequest, 'headers' | 'body' | 'tls'>;
  #cached: CachedToken | undefined;
  #problem: string | undefined;
  #fetching: Promise<TokenResult> | undefined;
  #nextFetchAtMs = -Infinity;
  /** How many tokens in a row were rejected soon after they were issued. */
  #rejectedCount = 0;

  /** `tls`: a client certificate, which is presented to the token endpoint too (RFC 8705). */
  constructor(client: OAuth2Client, secret: string, tls: Tls | undefined, deps: TokenDeps) {
    this.#client = client;
    this.#deps = deps;
    this.#request = { ...tokenRequestOf(client, secret), tls };
  }

  /** Never rejects. */
  get(): TokenResult | Promise<TokenResult> {
    const nowMs = this.#deps.clock.monotonicMs();
    const cached = this.#cached;
    const mayFetch = nowMs >= this.#nextFetchAtMs;
    if (cached !== undefined && nowMs < cached.expiresAtMs) {
      const isDue = nowMs >= (cached.replaceAtMs ?? Infinity);
      if (isDue && (mayFetch || this.#problem === undefined))
        return this.#fetchOnce().then((next) => ('token' in next ? next : cached));
      if (nowMs >= cached.renewAtMs && mayFetch) void this.#fetchOnce();
      return cached;
    }
    const problem = this.#problem;
    return problem === undefined || mayFetch ? this.#fetchOnce() : { problem };
  }

  /** Notes that a call of this URL has succeeded with the token. */
  accepted(token: string, url: string): void {
    const cached = this.#cached;
    if (cached?.token === token && cached.routes.size < ROUTES_MAX) cached.routes.add(routeOf(url));
  }

  /** Schedules the token's replacement. A late rejection of an earlier token changes nothing. */
  rejected(token: string, url: string): void {
    const cached = this.#cached;
    if (cached?.token !== token) return;
    const { requestedAtMs, replaceAtMs = Infinity } = cached;
    if (replaceAtMs === Infinity) {
      const isSettled = this.#deps.clock.monotonicMs() - requestedAtMs >= SETTLED_MS;
      this.#rejectedCount = isSettled ? 1 : this.#rejectedCount + 1;
    }
    const maxMs = BACKOFF_MS_MAX[cached.routes.has(routeOf(url)) ? 'revoked' : 'neverAccepted'];
    const backoffMs = INTERVAL_MS_MIN * (2 ** Math.max(0, this.#rejectedCount - 1) - 1);
    cached.replaceAtMs = Math.min(replaceAtMs, requestedAtMs + Math.min(backoffMs, maxMs));
  }

  /** Ends any backoff, and has the next call fetch a token: its permissions may have changed. */
  refresh(): void {
    const soonMs = this.#deps.clock.monotonicMs() + INTERVAL_MS_MIN;
    this.#nextFetchAtMs = Math.min(this.#nextFetchAtMs, soonMs);
    this.#rejectedCount = 0;
    if (this.#cached !== undefined) this.#cached.replaceAtMs = -Infinity;
  }

  #fetchOnce(): Promise<TokenResult> {
    this.#fetching ??= this.#fetch();
    return this.#fetching;
  }

  async #fetch(): Promise<TokenResult> {
    const { clock, logger } = this.#deps;
    await this.#waitForRateLimit();
    const found = await this.#requestToken().catch(
      (error: unknown): Failure => ({
        reason: `gave none: ${error instanceof Error ? error.message : String(error)}`,
      }),
    );
    this.#fetching = undefined;
    const waitMs = 'token' in found ? 0 : (found.waitMs ?? 0);
    this.#nextFetchAtMs = clock.monotonicMs() + Math.max(INTERVAL_MS_MIN, waitMs);
    if ('token' in found) {
      this.#cached = found;
      this.#problem = undefined;
      return found;
    }
    const problem = `the token endpoint at ${new URL(this.#client.tokenUrl).origin} ${found.reason}`;
    if (problem !== this.#problem && !this.#deps.signal.aborted)
      logger.warn({ reason: problem }, 'this node got no OAuth 2 access token');
    this.#problem = problem;
    return { problem };
  }

  async #waitForRateLimit(): Promise<void> {
    const { clock, signal } = this.#deps;
    const waitMs = this.#nextFetchAtMs - clock.monotonicMs();
    if (waitMs <= 0 || signal.aborted) return;
    await new Promise<void>((resolve) => {
      const end = (): void => {
        cancel();
        signal.removeEventListener('abort', end);
        resolve();
      };
      const cancel = clock.after(waitMs, end);
      signal.addEventListener('abort', end);
    });
  }

  async #requestToken(): Promise<CachedToken | Failure> {
    const { request, clock, signal } = this.#deps;
    const requestedAtMs = clock.monotonicMs();
    const { status, headers, body } = await request(new URL(this.#client.tokenUrl), {
      ...this.#request,
      method: 'POST',
      timeoutMs: TIMEOUT_MS,
      bytesMax: RESPONSE_BYTES_MAX,
      signal,
    });
    const found = readTokenResponse(status, Buffer.from(body).toString(), requestedAtMs);
    if (typeof found !== 'string') return found;
    const askedMs = retryAfterMsOf(headers?.['retry-after'], clock.wallMs());
    return { reason: found, waitMs: askedMs === 0 && status === 429 ? THROTTLED_WAIT_MS : askedMs };
  }
}

function routeOf(url: string): string {
  return url.split('?', 1)[0] ?? '';
}

function tokenRequestOf(
  client: OAuth2Client,
  secret: string,
): Pick<TokenRequest, 'headers' | 'body'> {
  const form = new URLSearchParams({ grant_type: 'client_credentials' });
  for (const name of ['scope', 'audience', 'resource'] as const) {
    const value = client[name];
    if (value !== undefined) form.set(name, value);
  }
  const headers: Record<string, string> = {
    'content-type': 'application/x-www-form-urlencoded',
    accept: 'application/json',
  };
  if (client.authMethod === 'client_secret_post') {
    form.set('client_id', client.clientId);
    form.set('client_secret', secret);
  } else {
    const pair = `${formEncoded(client.clientId)}:${formEncoded(secret)}`;
    headers['authorization'] = `Basic ${Buffer.from(pair).toString('base64')}`;
  }
  return { headers, body: form.toString() };
}

/**
 * URL-encodes as Go does, which leaves `~` unescaped. A secret with `~` then also works with a
 * server that does not URL-decode Basic credentials.
 */
function formEncoded(text: string): string {
  const pair = new URLSearchParams({ '': text }).toString();
  return pair.slice(1).replaceAll('%7E', '~').replaceAll('*', '%2A');
}

function fieldsIn(json: string): Readonly<Record<string, unknown>> {
  try {
    return Object(JSON.parse(json)) as Readonly<Record<string, unknown>>;
  } catch {
    return {};
  }
}

function readTokenResponse(
  status: number,
  text: string,
  requestedAtMs: number,
): CachedToken | string {
  const fields = fieldsIn(text);
  const { access_token: token, token_type: type = 'Bearer', expires_in: seconds, error } = fields;
  if (status !== 200) {
    const code = typeof error === 'string' && ERROR_CODE.test(error) ? ` (${error})` : '';
    return `answered ${status}${code}`;
  }
  if (typeof token !== 'string' || !ACCESS_TOKEN.test(token)) return 'sent no access_token';
  // Apigee calls it BearerToken.
  if (typeof type !== 'string' || !/^bearer(?:token)?$/i.test(type))
    return 'sent a token_type other than Bearer';
  // Some servers send the number as a string.
  const lifetimeS = Number(seconds) > 0 ? Number(seconds) : LIFETIME_S_DEFAULT;
  const lifetimeMs = 1_000 * Math.min(lifetimeS, LIFETIME_S_MAX);
  return {
    token,
    requestedAtMs,
    routes: new Set(),
    renewAtMs: requestedAtMs + RENEWAL_FRACTION * lifetimeMs,
    expiresAtMs: requestedAtMs + USABLE_FRACTION * lifetimeMs,
  };
}
