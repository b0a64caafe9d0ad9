// The certified provider `oidc-provider` on loopback. With its defaults, the claims of scopes are
// only in UserInfo. Everybody is logged in as ada, and agrees to everything.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import Provider from 'oidc-provider';

const CLIENT = { client_id: 'console', client_secret: 'a secret/with+odd=characters' };
const SCOPES = 'openid email groups';

export async function startOidcProvider(redirectUrl: string, groups: readonly string[]) {
  const server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const provider = new Provider(issuer, {
    clients: [{ ...CLIENT, redirect_uris: [redirectUrl] }],
    claims: { email: ['email', 'email_verified'], groups: ['groups'] },
    // Its own pages load fonts from the internet.
    features: { devInteractions: { enabled: false } },
    renderError: (context, out) => {
      context.body = out;
    },
    findAccount: (_context, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: 'ada@example.com', email_verified: true, groups }),
    }),
  });
  async function agree(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const accountId = 'u1';
    const grant = new provider.Grant({ accountId, clientId: CLIENT.client_id });
    grant.addOIDCScope(SCOPES);
    const result = { login: { accountId }, consent: { grantId: await grant.save() } };
    await provider.interactionFinished(request, response, result);
  }
  const asked: string[] = [];
  const serve = provider.callback();
  server.on('request', (request: IncomingMessage, response: ServerResponse) => {
    const { url = '' } = request;
    asked.push(url);
    void (url.startsWith('/interaction/') ? agree : serve)(request, response);
  });
  return {
    asked,
    close: () => server.close().closeAllConnections(),
    flags: {
      'security.jwtIssuer': issuer,
      'security.jwtRolesClaim': 'groups',
      'security.oidcClientId': CLIENT.client_id,
      'security.oidcClientSecret': CLIENT.client_secret,
      'security.oidcRedirectUrl': redirectUrl,
      'security.oidcScopes': SCOPES,
    },
  };
}
