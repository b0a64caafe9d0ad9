// The settings of the section `security` that say who may ask a node for what (docs/security.md).

import { choice, count, DAY_MS, HOUR_MS, live, ms, secret, text } from '../values.ts';

export const ACCESS_SETTINGS = {
  profile: choice(
    ['open', 'strict'],
    'open',
    "With open, dtm's routes and the metrics need no credentials, and security.localAdmins says who is an admin without them. With strict, everything but the probes needs credentials.",
  ),
  localAdmins: choice(
    ['owner', 'all', 'none'],
    'owner',
    'Who on the machine of the node is an admin without credentials under the open profile: root and the user of the node (`owner`, which needs Linux), every user and every proxy that does not name itself (`all`), or nobody (`none`).',
  ),
  adminToken: secret(
    text(
      '',
      'A token of at least 32 random characters that makes its holder an admin at this node, also without a majority. Several are separated by commas.',
    ),
  ),
  certificateRoles: text(
    '',
    'The roles of client certificates, such as `CN:billing=service,DNS:ops.example=operator,URI:spiffe://example/ada=admin`.',
  ),
  jwtIssuer: text('', 'The URL of the identity provider, exactly as its JWTs have it in `iss`.'),
  jwtAudience: text(
    '',
    'What a JWT must have in `aud`. If it is empty, JWTs are not taken in place of tokens.',
  ),
  jwksUrl: text(
    '',
    'Where the provider has its keys. If it is empty, the provider is asked for this.',
  ),
  jwtRolesClaim: text(
    'roles',
    'The claim that has the groups or roles, such as `groups` or `realm_access.roles`.',
  ),
  jwtRoles: text(
    '',
    'The roles that the values of this claim give, such as `on-call=operator,developers=viewer`.',
  ),
  oidcClientId: text(
    '',
    'The id that the provider has given to the console. If it is empty, there is no login by OIDC.',
  ),
  oidcClientSecret: secret(text('', 'The secret that belongs to this id, if there is one.')),
  oidcRedirectUrl: text('', 'The page to which the provider sends a browser back.'),
  oidcScopes: text(
    'openid email',
    'What the provider is asked for, separated by spaces. Some name groups only with the scope `groups`.',
  ),
  loginMs: ms(8 * HOUR_MS, 1_000, 30 * DAY_MS, 'How long the login of a browser lasts.'),
  allowedHosts: text(
    '',
    'The names under which clients reach the HTTP port, separated by commas. If there are any, other names are refused. Addresses and localhost are always taken.',
  ),
  allowedAddresses: live(
    text(
      '',
      'Addresses and ranges, such as `10.0.0.0/8,::1`. If there are any, other clients are refused.',
    ),
  ),
  deniedAddresses: live(
    text('', 'Addresses and ranges whose clients are refused, even if they are allowed.'),
  ),
  trustedProxies: live(
    text('', 'Addresses and ranges of the proxies whose header X-Forwarded-For is believed.'),
  ),
  actorRequestsPerSecond: live(
    count(
      0,
      0,
      1_000_000,
      'How many requests a node takes from one token, person or certificate. 0 means no limit.',
    ),
  ),
  addressRequestsPerSecond: live(
    count(0, 0, 1_000_000, 'How many requests a node takes from one address. 0 means no limit.'),
  ),
  failedLoginsPerMinute: live(
    count(
      30,
      1,
      1_000_000,
      'After so many wrong credentials from one address, a node takes from there only those that it knows already.',
    ),
  ),
} as const;
