// The endpoints for tokens and logins (docs/security.md).

import { z } from 'zod';
import { dryRun, type Endpoints, NOTHING, raftIndex, reason, text } from './endpoint.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const role = z.enum(['viewer', 'service', 'operator', 'admin']);
const name = z
  .string()
  .regex(
    /^\w[\w.@-]{0,63}$/,
    'must be 1 to 64 letters, digits or _ . @ -, and not begin with . @ -',
  );
const expiresInMs = z
  .int()
  .min(1)
  .max(3_650 * DAY_MS)
  .optional();
const changing = { reason: reason.optional(), dryRun };

const token = z.object({
  name: z.string(),
  role,
  gidPrefix: z.string().nullable(),
  createdAtMs: z.int(),
  createdBy: z.string(),
  rotatedAtMs: z.int().nullable(),
  expiresAtMs: z.int().nullable(),
  previousExpiresAtMs: z
    .int()
    .nullable()
    .describe('When the secret ends that it had before its last rotation.'),
});

const issued = z.object({
  token,
  secret: z.string().nullable().describe('It is shown only this once. A dry run has none.'),
  index: raftIndex.nullable(),
});

const login = z.object({
  id: z.string(),
  method: z.string().describe('`token`, or `jwt` for a JWT and for OIDC.'),
  name: z.string(),
  roles: z.array(role).describe('By the present settings of the node that is asked.'),
  address: z.string().describe('From where it was made.'),
  expiresAtMs: z.int(),
});

const identity = z.object({
  actor: z.object({
    method: z.string(),
    name: z.string(),
    roles: z.array(role),
    address: z.string(),
  }),
  permissions: z.array(z.string()),
  gidPrefix: z.string().nullable(),
  expiresAtMs: z.int().nullable(),
  csrf: z
    .string()
    .nullable()
    .describe(
      'Whoever is logged in by a cookie sends this with every change, in the header Assent-Csrf.',
    ),
});

export const ACCESS_ENDPOINTS = {
  'GET /v1/whoami': {
    summary: 'Says who the client is, and what it may do. It needs no majority.',
    input: NOTHING,
    answer: identity,
  },
  'GET /v1/tokens': {
    summary: 'Lists the tokens, also those that have expired.',
    input: NOTHING,
    answer: z.object({ tokens: z.array(token) }),
  },
  'POST /v1/tokens': {
    summary: 'Creates a token.',
    input: z.strictObject({
      name,
      role,
      gidPrefix: text(64)
        .min(1)
        .optional()
        .describe('Confines a service to the gids that begin so.'),
      expiresInMs: expiresInMs.describe('Without it, the token does not expire.'),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/tokens/{name}/rotate': {
    summary: 'Gives a token a new secret.',
    input: z.strictObject({
      name,
      graceMs: z
        .int()
        .min(0)
        .max(90 * DAY_MS)
        .default(HOUR_MS)
        .describe('How long the present secret stays valid.'),
      expiresInMs: expiresInMs.describe(
        'Without it, the new secret gets the lifetime that the present one got.',
      ),
      ...changing,
    }),
    answer: issued,
  },
  'POST /v1/tokens/{name}/revoke': {
    summary: 'Deletes a token. Its secrets and its logins end at once.',
    input: z.strictObject({ name, ...changing }),
    answer: z.object({ token, index: raftIndex.nullable() }),
  },
  'GET /v1/login': {
    summary: 'Says in which ways this client can log in. It needs no credentials.',
    input: NOTHING,
    answer: z.object({
      profile: z.enum(['open', 'strict']),
      ways: z
        .array(z.enum(['local', 'token', 'oidc']))
        .describe('`local` means that it is an admin without a login.'),
    }),
  },
  'POST /v1/login': {
    summary:
      'Exchanges the credentials in the header Authorization for a cookie that is valid on every node.',
    input: NOTHING,
    answer: identity,
  },
  'POST /v1/login/oidc': {
    summary: 'Begins a login at the identity provider. The page then sends the browser to `url`.',
    input: NOTHING,
    answer: z.object({ url: z.string() }),
  },
  'POST /v1/login/oidc/finish': {
    summary:
      'Exchanges what the provider has given to the page at security.oidcRedirectUrl for a cookie.',
    input: z.strictObject({ code: text(4_096).min(1), state: text(256).min(1) }),
    answer: identity,
  },
  'POST /v1/logout': {
    summary: 'Ends the login of the cookie, on every node.',
    input: NOTHING,
    answer: z.object({ index: raftIndex.nullable() }),
  },
  'GET /v1/logins': {
    summary: 'Lists the logins of browsers.',
    input: NOTHING,
    answer: z.object({ logins: z.array(login) }),
  },
  'POST /v1/logins/{id}/revoke': {
    summary: 'Ends a login and its streams of events, on every node.',
    input: z.strictObject({
      id: z.string().regex(/^[0-9a-f]{16}$/, 'must be 16 hex digits'),
      ...changing,
    }),
    answer: z.object({ login, index: raftIndex.nullable() }),
  },
} as const satisfies Endpoints;
