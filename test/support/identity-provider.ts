// A small provider of OpenID Connect on loopback. It logs everybody in as `person` without asking, but is strict about
// the client, the redirect and PKCE.

import { generateKeyPairSync, hash, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { SignJWT } from 'jose';

type Fields = Readonly<Record<string, unknown>>;

const CLIENT_ID = 'console';
const CLIENT_SECRET = 'canary: secret/of the client';

function newKey() {
  return { kid: randomUUID(), ...generateKeyPairSync('ec', { namedCurve: 'P-256' }) };
}

export class IdentityProvider {
  /** The paths that were asked for. */
  readonly asked: string[] = [];
  /** Claims of the next ID tokens, above the usual ones. */
  person: Fields = {};
  /** Undefined: it offers none. Null: it fails. */
  userInfo: Fields | null | undefined;
  isDown = false;
  key = newKey();
  readonly #codes = new Map<string, URLSearchParams>();
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  static async start(): Promise<IdentityProvider> {
    const provider = new IdentityProvider();
    await once(provider.#server.listen(0, '127.0.0.1'), 'listening');
    return provider;
  }

  get issuer(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** The settings of a node that trusts it. */
  get flags(): Readonly<Record<string, string>> {
    return {
      'security.jwtIssuer': this.issuer,
      'security.jwtAudience': 'assent',
      'security.jwtRoles': 'developers=viewer,on-call=operator,owners=admin,programs=service',
      'security.oidcClientId': CLIENT_ID,
      'security.oidcClientSecret': CLIENT_SECRET,
      'security.oidcRedirectUrl': 'http://localhost/login',
    };
  }

  /** Unless `claims` say otherwise, it is for the operator ada, and lasts a day. */
  sign(claims: Fields = {}, header: Fields = {}): Promise<string> {
    const exp = Math.floor(Date.now() / 1_000) + 86_400;
    return new SignJWT({
      iss: this.issuer,
      aud: 'assent',
      sub: 'ada',
      roles: ['on-call'],
      exp,
      ...claims,
    })
      .setProtectedHeader({ alg: 'ES256', kid: this.key.kid, ...header })
      .sign(this.key.privateKey);
  }

  replaceKey(): void {
    this.key = newKey();
  }

  /** Goes to the provider as a browser does, and returns what it is sent back with. */
  async visit(url: string): Promise<{ readonly code: string; readonly state: string }> {
    const { headers } = await fetch(url, { redirect: 'manual' });
    const { searchParams } = new URL(headers.get('location') ?? '');
    return { code: searchParams.get('code') ?? '', state: searchParams.get('state') ?? '' };
  }

  async close(): Promise<void> {
    const closed = once(this.#server.close(), 'close');
    this.#server.closeAllConnections();
    await closed;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { issuer } = this;
    const { pathname, searchParams } = new URL(request.url ?? '', issuer);
    const send = (status: number, body: object): void => {
      response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
    };
    this.asked.push(pathname);
    if (this.isDown) send(503, {});
    else if (pathname === '/.well-known/openid-configuration') {
      send(200, {
        issuer,
        jwks_uri: `${issuer}/keys`,
        authorization_endpoint: `${issuer}/authorize`,
        token_endpoint: `${issuer}/token`,
        ...(this.userInfo !== undefined && { userinfo_endpoint: `${issuer}/me` }),
      });
    } else if (pathname === '/me') {
      const isAllowed = request.headers.authorization === 'Bearer for-user-info';
      send(isAllowed && this.userInfo ? 200 : 401, this.userInfo ?? {});
    } else if (pathname === '/keys') {
      send(200, { keys: [{ kid: this.key.kid, ...this.key.publicKey.export({ format: 'jwk' }) }] });
    } else if (pathname === '/authorize') {
      const code = randomUUID();
      this.#codes.set(code, searchParams);
      const back = new URL(searchParams.get('redirect_uri') ?? '');
      back.search = new URLSearchParams({
        code,
        state: searchParams.get('state') ?? '',
      }).toString();
      response.writeHead(302, { location: back.href, connection: 'close' }).end();
    } else if (pathname === '/token') {
      const jwt = await this.#redeem(request);
      if (jwt === undefined) send(400, { error: 'invalid_grant' });
      else send(200, { id_token: jwt, token_type: 'Bearer', access_token: 'for-user-info' });
    } else send(404, {});
  }

  async #redeem(request: IncomingMessage): Promise<string | undefined> {
    const form = new URLSearchParams(await text(request));
    const begun = this.#codes.get(form.get('code') ?? '');
    this.#codes.delete(form.get('code') ?? '');
    const isRight =
      begun?.get('client_id') === CLIENT_ID &&
      begun.get('response_type') === 'code' &&
      begun.get('redirect_uri') === form.get('redirect_uri') &&
      begun.get('code_challenge_method') === 'S256' &&
      begun.get('code_challenge') ===
        hash('sha256', form.get('code_verifier') ?? '', 'base64url') &&
      form.get('grant_type') === 'authorization_code' &&
      request.headers['content-type'] === 'application/x-www-form-urlencoded' &&
      request.headers.authorization ===
        `Basic ${btoa(`${CLIENT_ID}:${encodeURIComponent(CLIENT_SECRET)}`)}`;
    return isRight
      ? this.sign({ aud: CLIENT_ID, nonce: begun.get('nonce'), ...this.person })
      : undefined;
  }
}
