// The endpoints for tokens and logins (docs/security.md).

import { z } from 'zod';
import { dryRun, type Endpoints, NO_INPUT, raftIndex, reason, text } from './endpoint.ts';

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
const changeFields = { reason: reason.optional(), dryRun };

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
    .describe('When the previous secret expires, after a rotation.'),
});

const issued = z.object({
  token,
  secret: z.string().nullable().describe('Returned only once. Null for a dry run.'),
  index: raftIndex.nullable(),
});

const login = z.object({
  id: z.string(),
  method: z.string().describe('`token`, or `jwt` for a JWT and for OIDC.'),
  name: z.string(),
  roles: z.array(role).describe('According to the current settings of the responding node.'),
  address: z.string().describe('The client address at login.'),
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
      'CSRF token. Cookie-authenticated clients send it with every change, in the Assent-Csrf header.',
    ),
});

export const ACCESS_ENDPOINTS = {
  'GET /v1/whoami': {
    needs: 'credentials',
    summary: 'Get the identity and permissions of the caller. Works without a quorum.',
    input: NO_INPUT,
    response: identity,
  },
  'GET /v1/tokens': {
    needs: 'security:admin',
    summary: 'List tokens, including expired ones.',
    input: NO_INPUT,
    response: z.object({ tokens: z.array(token) }),
  },
  'POST /v1/tokens': {
    needs: 'security:admin',
    summary: 'Create a token.',
    input: z.strictObject({
      name,
      role,
      gidPrefix: text(64)
        .min(1)
        .optional()
        .describe('Restricts a service to gids with this prefix.'),
      expiresInMs: expiresInMs.describe('If omitted, the token does not expire.'),
      ...changeFields,
    }),
    response: issued,
  },
  'POST /v1/tokens/{name}/rotate': {
    needs: 'security:admin',
    summary: 'Rotate the secret of a token.',
    input: z.strictObject({
      name,
      graceMs: z
        .int()
        .min(0)
        .max(90 * DAY_MS)
        .default(HOUR_MS)
        .describe('How long the current secret stays valid.'),
      expiresInMs: expiresInMs.describe('Defaults to the lifetime of the current secret.'),
      ...changeFields,
    }),
    response: issued,
  },
  'POST /v1/tokens/{name}/revoke': {
    needs: 'security:admin',
    summary: 'Revoke a token and its logins immediately.',
    input: z.strictObject({ name, ...changeFields }),
    response: z.object({
      token,
      warnings: z.array(z.string()).describe('What stops with it, such as its schedules.'),
      index: raftIndex.nullable(),
    }),
  },
  'GET /v1/login': {
    needs: 'nothing',
    summary: 'List the login methods available to this client. Needs no credentials.',
    input: NO_INPUT,
    response: z.object({
      profile: z.enum(['open', 'strict']),
      // The login methods. A local admin is a trusted OS user on the node's host.
      ways: z
        .array(z.enum(['local', 'token', 'oidc']))
        .describe('`local` means that the client is a local admin, and needs no login.'),
    }),
  },
  'POST /v1/login': {
    needs: 'credentials',
    summary:
      'Exchange the credentials in the Authorization header for a cookie that is valid on every node.',
    input: NO_INPUT,
    response: identity,
  },
  'POST /v1/login/oidc': {
    needs: 'nothing',
    summary: 'Start an OIDC login. The page then redirects the browser to `url`.',
    input: NO_INPUT,
    response: z.object({ url: z.string() }),
  },
  'POST /v1/login/oidc/finish': {
    needs: 'nothing',
    summary: 'Exchange the authorization code sent to security.oidcRedirectUrl for a cookie.',
    input: z.strictObject({ code: text(4_096).min(1), state: text(256).min(1) }),
    response: identity,
  },
  'POST /v1/logout': {
    needs: 'credentials',
    summary: 'End the login of this cookie on every node.',
    input: NO_INPUT,
    response: z.object({ index: raftIndex.nullable() }),
  },
  'GET /v1/logins': {
    needs: 'security:admin',
    summary: 'List browser logins.',
    input: NO_INPUT,
    response: z.object({ logins: z.array(login) }),
  },
  'POST /v1/logins/{id}/revoke': {
    needs: 'security:admin',
    summary: 'Revoke a login and its event streams on every node.',
    input: z.strictObject({
      id: z.string().regex(/^[0-9a-f]{16}$/, 'must be 16 hex digits'),
      ...changeFields,
    }),
    response: z.object({ login, index: raftIndex.nullable() }),
  },
} as const satisfies Endpoints;
