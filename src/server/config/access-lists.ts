// Parses the `security` settings that are lists (addresses, hosts and role grants), and
// cross-checks the access settings.

import { isIP } from 'node:net';
import ipaddr from 'ipaddr.js';
import { itemsOf } from '../../base/parse.ts';
import type { Role } from '../../engine/commands/index.ts';
import type { Config } from './schema.ts';

type Security = Config['security'];
export type AddressRange = [ipaddr.IPv4 | ipaddr.IPv6, number];

/** The value of `security.trustedNetworks` that confirms the default. */
const NO_NETWORKS = 'none';

const ROLES: readonly Role[] = ['viewer', 'service', 'operator', 'admin'];

/**
 * Parses an IP address or a CIDR range in standard notation. Rejects an IPv4-mapped IPv6 address,
 * which would never match a client.
 */
export function rangeOf(item: string): AddressRange | undefined {
  const family = isIP(item.split('/')[0] ?? '');
  const text = item.includes('/') ? item : `${item}/${family === 4 ? 32 : 128}`;
  const range = family !== 0 && ipaddr.isValidCIDR(text) ? ipaddr.parseCIDR(text) : undefined;
  return range?.[0].range() === 'ipv4Mapped' ? undefined : range;
}

/** Gives a role to a JWT claim value or to a name in a client certificate. */
export interface Grant {
  readonly name: string;
  readonly role: Role;
}

/** Leaves out what is not written as `name=role`. */
export function grantsOf(list: string): readonly Grant[] {
  return itemsOf(list).flatMap((item) => {
    const at = item.lastIndexOf('=');
    const role = ROLES.find((one) => one === item.slice(at + 1));
    return at > 0 && role !== undefined ? [{ name: item.slice(0, at), role }] : [];
  });
}

/**
 * Whether a URL for JWT or OIDC uses https, or http to this machine, and has no credentials. An
 * attacker who can replace the identity provider's keys in transit can impersonate anyone.
 */
export function isSafeUrl(text: string): boolean {
  if (!URL.canParse(text)) return false;
  const { protocol, hostname, username, password } = new URL(text);
  const isLocalhost = /^(localhost|127(\.\d+){3}|\[::1\])$/.test(hostname);
  return (
    username + password === '' && (protocol === 'https:' || (protocol === 'http:' && isLocalhost))
  );
}

function listProblems(security: Security): readonly string[] {
  const each = (key: keyof Security, form: string, fits: (item: string) => boolean) =>
    itemsOf(String(security[key]))
      .filter((item) => !fits(item))
      .map((item) => `security.${key} must list ${form}, not "${item.slice(0, 80)}"`);
  const roles = `with a role of ${ROLES.join(', ')}`;
  return [
    ...(['allowedAddresses', 'deniedAddresses', 'trustedProxies'] as const).flatMap((key) =>
      each(key, 'addresses or ranges such as 10.0.0.0/8', (item) => rangeOf(item) !== undefined),
    ),
    ...each(
      'trustedNetworks',
      'addresses or ranges such as 10.0.0.0/8, or be none',
      (item) => rangeOf(item) !== undefined || security.trustedNetworks === NO_NETWORKS,
    ),
    ...(security.profile === 'strict' && !['', NO_NETWORKS].includes(security.trustedNetworks)
      ? ['security.trustedNetworks admits nobody, because security.profile is strict']
      : []),
    ...each('allowedHosts', 'names without a port', (item) => /^[\w.-]+$/.test(item)),
    ...each('jwtRoles', `value=role, ${roles}`, (item) => grantsOf(item).length > 0),
    ...each('certificateRoles', `CN:name=role, DNS:name=role or URI:name=role, ${roles}`, (item) =>
      grantsOf(item).some(({ name }) => /^(CN|DNS|URI):./.test(name)),
    ),
  ];
}

const DEPENDENCIES = [
  ['jwtAudience', 'jwtIssuer'],
  ['jwksUrl', 'jwtIssuer'],
  ['jwtIssuer', 'jwtRoles'],
  ['oidcClientId', 'jwtIssuer'],
  ['oidcClientId', 'oidcRedirectUrl'],
  ['oidcClientSecret', 'oidcClientId'],
] as const;

export function accessProblems({ security }: Config): readonly string[] {
  const problems = [...listProblems(security)];
  if (itemsOf(security.adminToken).some((token) => !/^[\w+/=-]{32,256}$/.test(token))) {
    problems.push(
      'security.adminToken must be 32 to 256 characters of hex or base64; "openssl rand -hex 32" makes such a token',
    );
  }
  for (const key of ['jwtIssuer', 'jwksUrl', 'oidcRedirectUrl'] as const) {
    if (security[key] === '' || isSafeUrl(security[key])) continue;
    problems.push(
      `security.${key} must be an https URL without a user or password; http is only taken for this machine`,
    );
  }
  for (const [dependent, needed] of DEPENDENCIES) {
    if (security[dependent] !== '' && security[needed] === '')
      problems.push(`security.${dependent} needs security.${needed}`);
  }
  if (security.jwtIssuer !== '' && security.jwtAudience + security.oidcClientId === '') {
    problems.push('security.jwtIssuer needs security.jwtAudience or security.oidcClientId');
  }
  return problems;
}
