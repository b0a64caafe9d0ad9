// The lease of a workflow: which run of its client may take steps. A run that names no id, as those
// of dtm's clients, neither holds a lease nor is stopped by one.
//
// Invariants
//   WL1. A run gets the lease only when the last one was released or has expired.
//   WL2. Only the run that got the lease last can record a step, renew the lease or end the
//       workflow. An expired lease that nobody has taken over is still its own.
//   WL3. Nobody can renew a lease while there is no leader. So before a lease of an earlier term is
//       taken over, its holder gets one more period.

import {
  draftOf,
  error,
  type OperationResult,
  type Transaction,
  type TransactionDefinition,
  type WorkflowLease,
} from '../transaction/index.ts';

/** Long enough for a client to fail over to another node, short enough to resume a dead run. */
const LEASE_MS_MIN = 5_000;
const LEASE_MS_MAX = 15_000;
const INTERVALS_PER_LEASE = 1.5;

/** Clients match this text (docs/protocol.md §5.10). */
const NOT_HELD = 'this run does not hold the lease of the workflow';

export function leaseMsOf({ baseIntervalMs }: TransactionDefinition): number {
  const wantedMs = Math.round(baseIntervalMs * INTERVALS_PER_LEASE);
  return Math.min(LEASE_MS_MAX, Math.max(LEASE_MS_MIN, wantedMs));
}

/** 0: no run holds it. */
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

/** The error for a fenced run (WL2). Not a 409, which a client would take for a failed step. */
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

/** An empty lease stays, so that a client can tell a free lease from a server that grants none. */
export function releaseLease(stored: Transaction): Transaction {
  return withLease(stored, { run: '', untilMs: 0, term: 0 });
}

function withLease({ definition, state }: Transaction, lease: WorkflowLease): Transaction {
  const draft = draftOf(state);
  draft.lease = lease;
  return { definition, state: draft };
}
