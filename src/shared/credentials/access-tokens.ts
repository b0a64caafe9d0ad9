// Fetches and caches the access token of one OAuth 2 client, with the client credentials grant
// (RFC 6749 §4.4).
//
// Invariants: one request at a time, and at most one a second. A token is renewed in the background
// before it expires, and is used until then even if that fails. An error text (`problem`) never
// quotes the response, which may echo the secret.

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

export interface TokenDeps {
  /** Sends the token request, and follows no redirect. */
  readonly request: (
    url: URL,
    request: TokenRequest,
  ) => Promise<{ readonly status: number; readonly body: Uint8Array }>;
  readonly clock: { monotonicMs(): number; after(delayMs: number, run: () => void): () => void };
  readonly logger: { warn(fields: { reason: string }, message: string): void };
  /** Aborts when the node stops. */
  readonly signal: AbortSignal;
}

export type TokenResult = { readonly token: string } | { readonly problem: string };

interface CachedToken {
  readonly token: string;
  readonly renewAtMs: number;
  readonly expiresAtMs: number;
}

const TIMEOUT_MS = 5_000;
const INTERVAL_MS_MIN = 1_000;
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

export class AccessTokens {
  readonly #client: OAuth2Client;
  readonly #deps: TokenDeps;
  readonly #request: Pick<TokenRequest, 'headers' | 'body' | 'tls'>;
  #cached: CachedToken | undefined;
  #problem: string | undefined;
  #fetching: Promise<TokenResult> | undefined;
  #nextFetchAtMs = -Infinity;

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
      if (nowMs >= cached.renewAtMs && mayFetch) void this.#fetchOnce();
      return cached;
    }
    const problem = this.#problem;
    return problem === undefined || mayFetch ? this.#fetchOnce() : { problem };
  }

  /** Discards this token. A late rejection of an earlier token leaves the current one in use. */
  rejected(token: string): void {
    if (this.#cached?.token === token) this.#cached = undefined;
  }

  #fetchOnce(): Promise<TokenResult> {
    this.#fetching ??= this.#fetch();
    return this.#fetching;
  }

  async #fetch(): Promise<TokenResult> {
    const { clock, logger } = this.#deps;
    await this.#waitForRateLimit();
    const found = await this.#requestToken().catch(
      (error: unknown) => `gave none: ${error instanceof Error ? error.message : String(error)}`,
    );
    this.#fetching = undefined;
    this.#nextFetchAtMs = clock.monotonicMs() + INTERVAL_MS_MIN;
    if (typeof found !== 'string') {
      this.#cached = found;
      this.#problem = undefined;
      return found;
    }
    const problem = `the token endpoint at ${new URL(this.#client.tokenUrl).origin} ${found}`;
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

  async #requestToken(): Promise<CachedToken | string> {
    const { request, clock, signal } = this.#deps;
    const requestedAtMs = clock.monotonicMs();
    const { status, body } = await request(new URL(this.#client.tokenUrl), {
      ...this.#request,
      method: 'POST',
      timeoutMs: TIMEOUT_MS,
      bytesMax: RESPONSE_BYTES_MAX,
      signal,
    });
    return readTokenResponse(status, Buffer.from(body).toString(), requestedAtMs);
  }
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
  if (typeof type !== 'string' || type.toLowerCase() !== 'bearer')
    return 'sent a token_type other than Bearer';
  // Some servers send the number as a string.
  const lifetimeS = Number(seconds) > 0 ? Number(seconds) : LIFETIME_S_DEFAULT;
  const lifetimeMs = 1_000 * Math.min(lifetimeS, LIFETIME_S_MAX);
  return {
    token,
    renewAtMs: requestedAtMs + RENEWAL_FRACTION * lifetimeMs,
    expiresAtMs: requestedAtMs + USABLE_FRACTION * lifetimeMs,
  };
}
