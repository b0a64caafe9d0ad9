// Who may have sent an idempotency key: the typed view of `IdempotencyKey.sender`, and its
// transitions. Only this file knows how that is stored.

import type { IdempotencyKey, ProviderCall } from './step-types.ts';

export type KeyState =
  | { readonly kind: 'unsent' }
  /** Only the leader of that term may have sent it, and has recorded no result so far. */
  | { readonly kind: 'announced'; readonly term: number }
  /** Only the worker that holds the workflow's lease may have, and has reported no attempt so far. */
  | { readonly kind: 'issued' }
  /** Any leader or worker may have sent it. */
  | { readonly kind: 'sent' }
  /** This cluster has not sent it, but the one whose backup it was restored from may have. */
  | { readonly kind: 'restored' };

/** The stored values, besides a leader's Raft term. */
export const SENDER = { unknown: 0, worker: -1, oldCluster: -2 } as const;

export function keyStateOf(key: IdempotencyKey | undefined): KeyState {
  if (key?.sinceMs === undefined) return { kind: 'unsent' };
  if (key.sender === SENDER.unknown) return { kind: 'sent' };
  if (key.sender === SENDER.worker) return { kind: 'issued' };
  return key.sender === SENDER.oldCluster
    ? { kind: 'restored' }
    : { kind: 'announced', term: key.sender };
}

export function isAnnouncedIn(key: IdempotencyKey | undefined, term: number | undefined): boolean {
  const state = keyStateOf(key);
  return state.kind === 'announced' && state.term === term;
}

export function newKey(call: ProviderCall): IdempotencyKey {
  return { call, generation: 0, sender: SENDER.unknown };
}

/** Resets the idempotency key to "never sent". */
export function asUnsent(key: IdempotencyKey): IdempotencyKey {
  return {
    ...key,
    sinceMs: undefined,
    term: undefined,
    behindMs: undefined,
    sender: SENDER.unknown,
  };
}

export function asAnnounced(key: IdempotencyKey, sinceMs: number, term: number): IdempotencyKey {
  return { ...key, sinceMs, term, sender: term };
}

export function asIssued(key: IdempotencyKey, sinceMs: number, term: number): IdempotencyKey {
  return { ...key, sinceMs, term, sender: SENDER.worker };
}

export function asSent(key: IdempotencyKey): IdempotencyKey {
  return { ...key, sender: SENDER.unknown };
}

export function asRestored(key: IdempotencyKey, sinceMs: number): IdempotencyKey {
  return { ...key, sinceMs, sender: SENDER.oldCluster };
}
