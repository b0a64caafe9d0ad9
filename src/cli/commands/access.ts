// assent token, assent login and assent whoami.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, choice, duration, optional, orElse, text } from '../parameters.ts';
import { makeOutputPrivate } from '../private-output.ts';
import type { Session } from '../session.ts';
import { timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

type IssuedSecret = ResponseOf<'POST /v1/tokens'>;

const args = { name: text('name', 'Token name, as shown in the audit log.') };

function tokenText({ name, role, expiresAtMs }: IssuedSecret['token']): string {
  return `The token ${name} has the role ${role}, and ${expiresAtMs === null ? 'does not expire' : `expires at ${timeText(expiresAtMs)}`}.`;
}

/** Only the secret goes to stdout, so that it can be captured in a file or a variable. */
function withSecretNotes(issued: IssuedSecret, session: Session): IssuedSecret {
  const { token, secret } = issued;
  if (secret === null) return issued;
  makeOutputPrivate(session);
  session.note(tokenText(token));
  if (token.previousExpiresAtMs !== null)
    session.note(`The previous secret expires at ${timeText(token.previousExpiresAtMs)}.`);
  session.note('The secret is shown only once.');
  return issued;
}

function showIssued({ token, secret }: IssuedSecret): string {
  return secret ?? tokenText(token);
}

function showRevoked(
  { token, warnings, index }: ResponseOf<'POST /v1/tokens/{name}/revoke'>,
  view: View,
): Lines {
  return [
    index === null
      ? [tokenText(token), 'Clients that use it will be rejected immediately.']
      : `The token ${token.name} is revoked.`,
    warnings.map((warning) => view.wrapped(warning, view.colors.yellow('Warning: '))),
  ];
}

function showRevokedLogin({ login, index }: ResponseOf<'POST /v1/logins/{id}/revoke'>): string[] {
  return [
    `The login of ${login.name} from ${login.address} ${index === null ? 'will end immediately' : 'is revoked'}.`,
  ];
}

export const ACCESS_COMMANDS = [
  command({
    name: 'token list',
    summary: 'List tokens, without their secrets.',
    prints: ['GET /v1/tokens'],
    run: (_input, { cluster }) => cluster.call('GET /v1/tokens', {}),
    show: ({ tokens }, view) => [
      tokens.length === 0 && 'There are no tokens.',
      view.table(tokens, {
        name: ({ name }) => name,
        role: ({ role }) => role,
        'gid prefix': ({ gidPrefix }) => gidPrefix,
        expires: ({ expiresAtMs }) =>
          expiresAtMs !== null && expiresAtMs <= view.nowMs
            ? view.state('expired')
            : (view.when(expiresAtMs) ?? 'never'),
        rotated: ({ rotatedAtMs }) => view.when(rotatedAtMs),
        created: ({ createdAtMs, createdBy }) => `${timeText(createdAtMs)} by ${createdBy}`,
      }),
    ],
  }),
  command({
    name: 'token create',
    summary: 'Create a token and print its secret.',
    example: 'alice --role operator --expires-in 90d',
    args,
    options: {
      role: choice('role', 'Role to grant.', ['viewer', 'service', 'operator', 'admin']),
      gidPrefix: optional(text('prefix', 'Restrict a service to gids with this prefix.')),
      expiresIn: optional(duration('Lifetime. By default, the token does not expire.')),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/tokens'],
    run: async ({ name, role, gidPrefix, expiresIn: expiresInMs, reason, dryRun }, session) =>
      withSecretNotes(
        await session.cluster.call('POST /v1/tokens', {
          name,
          role,
          gidPrefix,
          expiresInMs,
          reason,
          dryRun,
        }),
        session,
      ),
    show: showIssued,
  }),
  command({
    name: 'token rotate',
    summary: 'Rotate a token and print its new secret.',
    example: 'alice --grace 1d',
    args,
    options: {
      grace: orElse('1h', duration('How long the current secret stays valid.')),
      expiresIn: optional(
        duration('Lifetime of the new secret. Defaults to that of the current one.'),
      ),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/tokens/{name}/rotate'],
    run: async ({ name, grace: graceMs, expiresIn: expiresInMs, reason, dryRun }, session) =>
      withSecretNotes(
        await session.cluster.call('POST /v1/tokens/{name}/rotate', {
          name,
          graceMs,
          expiresInMs,
          reason,
          dryRun,
        }),
        session,
      ),
    show: showIssued,
  }),
  command({
    name: 'token revoke',
    summary: 'Revoke a token and its logins immediately.',
    example: 'alice',
    args,
    options: CHANGE_OPTIONS,
    prints: ['POST /v1/tokens/{name}/revoke'],
    run: ({ name, reason }, session) =>
      session.previewed(
        (dryRun) => session.cluster.call('POST /v1/tokens/{name}/revoke', { name, reason, dryRun }),
        showRevoked,
      ),
    show: showRevoked,
  }),
  command({
    name: 'login list',
    summary: 'List browser logins, by token and by OIDC.',
    prints: ['GET /v1/logins'],
    run: (_input, { cluster }) => cluster.call('GET /v1/logins', {}),
    show: ({ logins }, view) => [
      logins.length === 0 && 'Nobody is logged in.',
      view.table(logins, {
        id: ({ id }) => id,
        name: ({ name }) => name,
        roles: ({ roles }) => roles.join(', ') || 'none',
        'auth method': ({ method }) => method,
        address: ({ address }) => address,
        expires: ({ expiresAtMs }) => view.when(expiresAtMs),
      }),
    ],
  }),
  command({
    name: 'login revoke',
    summary: 'Revoke a login immediately.',
    example: '3f2a9c41d07be865',
    args: { id: text('id', 'Login id, from `assent login list`.') },
    options: CHANGE_OPTIONS,
    prints: ['POST /v1/logins/{id}/revoke'],
    run: ({ id, reason }, session) =>
      session.previewed(
        (dryRun) => session.cluster.call('POST /v1/logins/{id}/revoke', { id, reason, dryRun }),
        showRevokedLogin,
      ),
    show: showRevokedLogin,
  }),
  command({
    name: 'whoami',
    summary: 'Show your identity and permissions.',
    prints: ['GET /v1/whoami'],
    run: (_input, { cluster }) => cluster.call('GET /v1/whoami', {}),
    show: ({ actor, permissions, gidPrefix, expiresAtMs }, view) =>
      view.facts({
        name: view.colors.bold(actor.name),
        roles: actor.roles.join(', ') || 'none',
        'auth method': actor.method,
        address: actor.address,
        'gid prefix': gidPrefix,
        expires: expiresAtMs && timeText(expiresAtMs),
        permissions: permissions.join(', ') || 'none',
      }),
  }),
];
