// The lease of a workflow decides which run may execute steps. A run is one execution of the
// workflow function in a client, which gives it an id. A run without an id, as in dtm's clients,
// neither holds a lease nor is stopped by one.
//
// Invariants
//   WL1. A run gets the lease only when the last one was released or has expired.
//   WL2. Only the run that got the lease last can record a step, renew the lease or end the
//        workflow. It keeps these rights after the lease expires, until another run takes over.
//   WL3. Nobody can renew a lease while there is no leader. So before a lease from an earlier Raft
//        term is taken over, it is extended once more for its holder.

import {
  draftOf,
  error,
  FROZEN,
  type OperationResult,
  type Transaction,
  type TransactionDefinition,
  type WorkflowLease,
} from '../transaction/index.ts';

/** Long enough for a client to fail over to another node, short enough to resume a dead run. */
const LEASE_MS_MIN = 5_000;
const LEASE_MS_MAX = 15_000;
/** Within those bounds, a lease lasts this many of the workflow's retry intervals. */
const INTERVALS_PER_LEASE = 1.5;

/** The error message for a run without the lease. Clients match it (docs/internals/protocol.md §5.10). */
const NOT_HELD = FROZEN.leaseNotHeld;

export function leaseMsOf({ baseIntervalMs }: TransactionDefinition): number {
  const wantedMs = Math.round(baseIntervalMs * INTERVALS_PER_LEASE);
  return Math.min(LEASE_MS_MAX, Math.max(LEASE_MS_MIN, wantedMs));
}

/** When the lease expires, or 0 if no run holds it. */
export function leasedUntilMs({ state }: Transaction): number {
  return state.lease?.untilMs ?? 0;
}

/** Requests the lease for `run`. The resulting state shows who holds it. */
export function acquireLease(
  stored: Transaction,
  run: string,
  { timeMs, term }: { readonly timeMs: number; readonly term: number },
): Transaction {
  const { lease } = stored.state;
  const untilMs = timeMs + leaseMsOf(stored.definition);
  if (lease === undefined || lease.run === '' || lease.run === run) {
    return withLease(stored, { run, untilMs, term });
  }
  if (timeMs < lease.untilMs) return stored;
  return withLease(
    stored,
    lease.term === term ? { run, untilMs, term } : { ...lease, untilMs, term },
  );
}

/**
 * Returns an error if `run` does not hold the lease (WL2). It is not a 409, which a client would
 * take for a failed step.
 */
export function fence(
  { state }: Transaction,
  run: string | undefined,
): OperationResult | undefined {
  const holds = state.status === 'prepared' && state.lease?.run === run;
  return run === undefined || holds ? undefined : error(NOT_HELD);
}

/** Renews the lease of a run that has passed `fence`. */
export function extendLease(stored: Transaction, timeMs: number): Transaction {
  const { lease } = stored.state;
  if (lease === undefined) return stored;
  const untilMs = timeMs + leaseMsOf(stored.definition);
  return withLease(stored, { run: lease.run, untilMs, term: lease.term });
}

/**
 * Stores an empty lease instead of deleting it, so that a client can tell a free lease from a
 * server that grants none.
 */
export function releaseLease(stored: Transaction): Transaction {
  return withLease(stored, { run: '', untilMs: 0, term: 0 });
}

function withLease({ definition, state }: Transaction, lease: WorkflowLease): Transaction {
  const draft = draftOf(state);
  draft.lease = lease;
  return { definition, state: draft };
}
