// RBAC: the permissions of each role (docs/security.md). Both the receiving node and the leader
// check them.

import type { Permission } from '../../contract/index.ts';
import type { Actor, Role } from './admin.ts';

const READERS = ['viewer', 'operator', 'admin'] as const;
const OPERATORS = ['operator', 'admin'] as const;

const HOLDERS = {
  'status:read': READERS,
  'txn:read': READERS,
  'txn:query': ['service', ...READERS],
  'txn:write': ['service', 'admin'],
  'txn:operate': OPERATORS,
  'topic:write': OPERATORS,
  'cluster:operate': OPERATORS,
  'settings:write': OPERATORS,
  'audit:read': OPERATORS,
  'payload:read': ['admin'],
  'backup:read': ['admin'],
  'cluster:admin': ['admin'],
  'security:admin': ['admin'],
} as const satisfies Readonly<Record<Permission, readonly Role[]>>;

export const PERMISSIONS = Object.keys(HOLDERS) as readonly Permission[];

export function may({ method, roles }: Actor, permission: Permission): boolean {
  return method === 'cluster' || HOLDERS[permission].some((role) => roles.includes(role));
}

/** Says what the actor lacks, or undefined. */
export function lackOf(actor: Actor, permission: Permission): string | undefined {
  if (may(actor, permission)) return undefined;
  const has = actor.roles.length === 0 ? 'has no role' : `is ${actor.roles.join(' and ')}`;
  return `this needs the permission ${permission}, which comes with the role ${HOLDERS[permission].join(' or ')}, but ${actor.name} ${has}`;
}

export function isOwnGid({ gidPrefix = '' }: Actor, gid: string): boolean {
  return gid.startsWith(gidPrefix);
}

/** Security, egress and destination settings would let an operator escalate privileges. */
export function lackForSettings(
  actor: Actor,
  changes: readonly { readonly name: string }[],
): string | undefined {
  const guarded = changes.find(({ name }) => /^(security|egress|tls|archive|backup)\./.test(name));
  const lack = lackOf(actor, 'security:admin');
  return guarded === undefined || lack === undefined
    ? undefined
    : `${guarded.name} would change; ${lack}`;
}
