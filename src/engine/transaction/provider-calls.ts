// Calls to a provider: a service that has idempotency keys and no barrier (docs/protocol.md §15).

import { hashPayload } from './payloads.ts';
import type { IdempotencyKey, Transaction } from './types.ts';

export const KEY_HEADER = 'Idempotency-Key';
export const KEY_LIFETIME_MS = 86_400_000;
export const LOOKUP_SETTLE_MS = 5 * 60_000;
/** The placeholder for the action's key in the URL of a lookup. */
export const KEY_PLACEHOLDER = 'idempotency_key';
export const PLACEHOLDERS = /\{(\w+)\}/g;

/** The values of `IdempotencyKey.sender` that are no term. */
export const SENDER = {
  /** A call may have been sent. */
  anybody: 0,
  /** The run that holds the lease, which has reported no attempt so far. */
  worker: -1,
  /** This cluster has not sent it, but the cluster from which it was restored may have. */
  oldCluster: -2,
} as const;

/** A safety margin for network delay and the provider's clock skew. */
const MARGIN_SHARE = 0.1;
const MARGIN_MS_MAX = 60 * 60_000;
/** The slowest that cluster time runs (raft/core/cluster-time.ts). */
const SLEWED_RATE = 0.9;

/**
 * The time from which the provider may take a repeat for a new request. Infinite: nothing was sent.
 */
export function keyExpiresMs({ call, sinceMs, behindMs = 0 }: IdempotencyKey): number {
  if (sinceMs === undefined) return Number.POSITIVE_INFINITY;
  const { lifetimeMs = KEY_LIFETIME_MS } = call;
  const usableMs = lifetimeMs - Math.min(MARGIN_SHARE * lifetimeMs, MARGIN_MS_MAX);
  return sinceMs + Math.floor(SLEWED_RATE * usableMs) - behindMs;
}

/** A UUID. Providers store it, so its derivation must never change. */
export function keyTextOf({ definition, state }: Transaction, row: number): string {
  const { branchId, op } = definition.branches[row] ?? {};
  // A workflow that was started before seeds existed has none.
  const seed =
    definition.options.extensions?.keySeed ?? `${state.createTimeMs} ${definition.queryPrepared}`;
  const parts = [seed, definition.gid, branchId, op, state.branches[row]?.key?.generation ?? 0];
  const hex = hashPayload(new TextEncoder().encode(JSON.stringify(parts)));
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-a$4-');
}

export function placeholdersIn(url: string): readonly string[] {
  return Array.from(url.matchAll(PLACEHOLDERS), ([, name = '']) => name);
}

/** The action row of a compensation. In a saga it is the next row; in a workflow it may be any. */
export function actionRowOf({ definition: { branches } }: Transaction, row: number): number {
  const branchId = branches[row]?.branchId;
  const next = branches[row + 1];
  return next?.op === 'action' && next.branchId === branchId
    ? row + 1
    : branches.findIndex((one) => one.op === 'action' && one.branchId === branchId);
}

/** The payload of a workflow's keyed step is its fingerprint, a line break, and its body. */
export function splitStepPayload(text: string): {
  readonly fingerprint: string;
  readonly body: string;
} {
  const at = text.indexOf('\n');
  return { fingerprint: text.slice(0, at), body: text.slice(at + 1) };
}
