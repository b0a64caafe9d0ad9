// The types that admin commands share (command.ts).

/** The first cluster version with admin commands, documents and actors in requests. */
export const ADMIN_VERSION = 3;
/** The first cluster version that may store the additions of 0.8, such as traces. */
export const PLATFORM_VERSION = 4;
/** From this cluster version on, what 0.9 has added may be stored and replicated. */
export const INTEGRITY_VERSION = 5;
/** Finished transactions go to history files. */
export const HISTORY_VERSION = 6;
/** From this cluster version on, what 0.12 has added may be stored and replicated. */
export const MANAGEMENT_VERSION = 7;
/** From this cluster version on, what 0.13 has added may be stored and replicated. */
export const IMPORT_VERSION = 8;
/** From this cluster version on, what 0.14 has added may be stored and replicated. */
export const AUTHORING_VERSION = 9;
/** From this cluster version on, what 0.16 has added may be stored and replicated. */
export const ROUTES_VERSION = 11;
/** From this cluster version on, what 0.17 has added may be stored and replicated. */
export const PROVIDERS_VERSION = 12;
/** Transactions that are stored in parts go to history files too. */
export const LARGE_HISTORY_VERSION = 11;

export type Role = 'viewer' | 'service' | 'operator' | 'admin';

/** The identity behind a request, as authenticated by the node that received it. */
export interface Actor {
  /** The authentication method. `cluster` stands for the work that a leader does by itself. */
  readonly method: 'anonymous' | 'local' | 'token' | 'jwt' | 'certificate' | 'cluster';
  readonly name: string;
  readonly roles: readonly Role[];
  readonly address: string;
  /** The actor may only use gids with this prefix. */
  readonly gidPrefix?: string | undefined;
  /** When the actor's credentials expire. */
  readonly expiresAtMs?: number | undefined;
  /** The leader checks by these hashes that the token and login are valid. Never shown. */
  readonly secretHash?: string | undefined;
  readonly loginHash?: string | undefined;
}

/** Who requests one of dtm's operations, and why. */
export interface Requester {
  readonly actor: Actor;
  readonly reason: string;
  /** An operator decides on behalf of a service, during a quarantine. */
  readonly isRescue?: true;
}

export const CLUSTER_ACTOR: Actor = { method: 'cluster', name: 'cluster', roles: [], address: '' };

/** Must be short, and contain no payload or secret. */
export interface AuditEvent {
  /** Such as `target.pause`. */
  readonly action: string;
  /** The gid, target, setting or the like. */
  readonly subject: string;
  readonly before?: unknown;
  readonly after?: unknown;
  /** Absent: it was done. */
  readonly outcome?: 'denied' | 'begun' | 'failed';
}

export type AdminRefusal =
  | 'BAD_REQUEST'
  | 'NO_SUCH_THING'
  | 'NOT_POSSIBLE'
  | 'FORBIDDEN'
  | 'UNAUTHENTICATED';

export type AdminOutcome<Result> =
  /** Without `auditEvent`, nothing is logged. The result is at most 32 KiB of JSON. */
  | { readonly kind: 'done'; readonly result: Result; readonly auditEvent?: AuditEvent }
  /** Nothing has been written. */
  | { readonly kind: 'refused'; readonly code: AdminRefusal; readonly message: string };

export function refuse(code: AdminRefusal, message: string): AdminOutcome<never> {
  return { kind: 'refused', code, message };
}
