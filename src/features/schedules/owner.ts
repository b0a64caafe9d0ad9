// Who owns a schedule, and so who may see and change it. Pure.
//
// Invariant
//   OQ9. A service neither sees nor changes the schedule of another identity that is still valid.

import { BOOTSTRAP_NAME, TOKENS } from '../../engine/authorization/index.ts';
import { type Actor, hasPermission } from '../../engine/commands/index.ts';
import type { ReadableState } from '../../engine/state/index.ts';
import type { Owner, Schedule } from './schedule.ts';

/**
 * Leaves out the hashes of secrets, so that the owner stays the same after a token's rotation or a
 * new login.
 */
export function ownerOf(state: ReadableState, { method, name, roles, gidPrefix }: Actor): Owner {
  const token = method === 'token' && name !== BOOTSTRAP_NAME ? TOKENS.get(state, name) : undefined;
  return {
    actor: { method, name, roles, address: '', gidPrefix },
    tokenCreatedMs: token?.createdAtMs ?? null,
  };
}

export function isOperator(actor: Actor): boolean {
  return hasPermission(actor, 'txn:operate');
}

/** Roles are not compared, because the roles in a JWT can change. */
export function isOwnedBy(state: ReadableState, { owner }: Schedule, actor: Actor): boolean {
  return (
    owner.actor.method === actor.method &&
    owner.actor.name === actor.name &&
    owner.tokenCreatedMs === ownerOf(state, actor).tokenCreatedMs
  );
}

export function notOwnedText({ id, owner }: Schedule): string {
  return `the schedule ${id} belongs to ${owner.actor.name}, and only its owner or an operator may use it`;
}

/** Why no run may start in the owner's name any more, or undefined. */
export function revocationOf(
  state: ReadableState,
  { actor: { name }, tokenCreatedMs }: Owner,
  nowMs: number,
): string | undefined {
  if (tokenCreatedMs === null) return undefined;
  const token = TOKENS.get(state, name);
  if (token?.createdAtMs !== tokenCreatedMs) return `the token ${name} was revoked`;
  const { expiresAtMs } = token.secrets[0];
  return expiresAtMs !== null && expiresAtMs <= nowMs ? `the token ${name} has expired` : undefined;
}

/**
 * Returns the owner after a declaration by `actor`, or the reason why the declaration is refused.
 * An operator's declaration keeps a valid owner, because otherwise that owner's workers could no
 * longer declare the schedule.
 */
export function nextOwnerOf(
  state: ReadableState,
  stored: Schedule | undefined,
  actor: Actor,
  nowMs: number,
): Owner | string {
  const isFree =
    stored === undefined ||
    stored.owner.actor.method === 'anonymous' ||
    revocationOf(state, stored.owner, nowMs) !== undefined;
  if (isFree || isOwnedBy(state, stored, actor)) return ownerOf(state, actor);
  return isOperator(actor) ? stored.owner : notOwnedText(stored);
}
