// RBAC: the permissions of each role (docs/reference/access.md). Both the receiving node and the leader check
// them.

import type { Permission } from '../../contract/index.ts';
import { queueAddressOf } from '../transaction/index.ts';
import type { Actor, Role } from './admin.ts';

const READERS = ['viewer', 'operator', 'admin'] as const;
const OPERATORS = ['operator', 'admin'] as const;

const ROLES_BY_PERMISSION = {
  'status:read': READERS,
  'txn:read': READERS,
  'txn:query': ['service', ...READERS],
  'txn:write': ['service', 'admin'],
  'txn:operate': OPERATORS,
  'txn:erase': OPERATORS,
  'schedule:operate': ['service', ...OPERATORS],
  'topic:write': OPERATORS,
  'cluster:operate': OPERATORS,
  'settings:write': OPERATORS,
  'audit:read': OPERATORS,
  'payload:read': ['admin'],
  'backup:read': ['admin'],
  'cluster:admin': ['admin'],
  'security:admin': ['admin'],
} as const satisfies Readonly<Record<Permission, readonly Role[]>>;

export const PERMISSIONS = Object.keys(ROLES_BY_PERMISSION) as readonly Permission[];

export function hasPermission({ method, roles }: Actor, permission: Permission): boolean {
  return (
    method === 'cluster' || ROLES_BY_PERMISSION[permission].some((role) => roles.includes(role))
  );
}

/** Why the actor is denied the permission, or undefined. */
export function permissionDenial(actor: Actor, permission: Permission): string | undefined {
  if (hasPermission(actor, permission)) return undefined;
  const has = actor.roles.length === 0 ? 'has no role' : `is ${actor.roles.join(' and ')}`;
  return `this needs the permission ${permission}, which comes with the role ${ROLES_BY_PERMISSION[permission].join(' or ')}, but ${actor.name} ${has}`;
}

export function isAllowedGid({ gidPrefix = '' }: Actor, gid: string): boolean {
  return gid.startsWith(gidPrefix);
}

/** `what` is a plural, such as `gids`. */
export function prefixDenial({ name, gidPrefix }: Actor, what: string): string {
  return `${name} may only use ${what} that begin with ${JSON.stringify(gidPrefix)}`;
}

/** Whether the URL is no queue's address, or that of a queue with the actor's prefix. */
export function isAllowedQueue(actor: Actor, url: string | undefined): boolean {
  const address = queueAddressOf(url);
  return address === undefined || isAllowedGid(actor, address.queue);
}

/**
 * Why the actor may not change these settings, or undefined. Those for security, egress, TLS, the
 * archive and backups need `security:admin`, or an operator could escalate privileges.
 */
export function settingsDenial(
  actor: Actor,
  changes: readonly { readonly name: string }[],
): string | undefined {
  const guarded = changes.find(({ name }) => /^(security|egress|tls|archive|backup)\./.test(name));
  const denial = permissionDenial(actor, 'security:admin');
  return guarded === undefined || denial === undefined
    ? undefined
    : `${guarded.name} would change; ${denial}`;
}
