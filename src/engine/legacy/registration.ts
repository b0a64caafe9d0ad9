// Registers branches and workflow steps as version 0.2 did, to migrate its data. Each is stored as
// branch rows, one for each op.

import { CALLBACK_ROW } from '../patterns/index.ts';
import {
  type BranchOp,
  type BranchStatus,
  type Registration,
  type Transaction,
  textProblem,
} from '../transaction/index.ts';
import type { Register } from './commands.ts';
import { freshProgress } from './creation.ts';
import { type Tables, withState } from './tables.ts';

const BRANCH_ID_BYTES_MAX = 1024;
const ROWS_MAX = 4096;
const BYTES_MAX = 4 * 1024 * 1024;
const STEP_OPS = ['action', 'commit', 'rollback', 'business'] as const;

interface NewRow {
  readonly op: BranchOp;
  readonly url: string;
  readonly status: BranchStatus;
}

export function registerBranch(tables: Tables, request: Register): void {
  const { gid, branchId, registration } = request;
  if (branchId === '' || textProblem('id', branchId, BRANCH_ID_BYTES_MAX) !== undefined) return;
  const stored = tables.load(gid);
  if (stored?.state.status !== 'prepared' || stored.definition.type !== registration.kind) return;
  const { branches, payloads, baseIntervalMs } = stored.definition;
  const rows = rowsOf(registration);
  // The first registration wins, whatever a repeat contains.
  const isKnown = branches.some(
    (row) => row.branchId === branchId && rows.some(({ op }) => op === row.op),
  );
  if (rows.length === 0 || isKnown || !fits(stored, request, rows)) return;
  const { timeMs } = tables;
  const { state } =
    registration.kind === 'workflow' ? postponeCallback(stored, timeMs, 'progress') : stored;
  const payload = request.payload.length === 0 ? undefined : payloads.length;
  const definition = {
    ...stored.definition,
    branches: [...branches, ...rows.map(({ op, url }) => ({ branchId, op, url, payload }))],
    payloads: payload === undefined ? payloads : [...payloads, request.payload],
  };
  const fresh = freshProgress(timeMs, baseIntervalMs);
  const added = rows.map(({ status }) =>
    status === 'prepared' ? fresh : { ...fresh, status, finishTimeMs: timeMs },
  );
  tables.update({ definition, state }, { branches: [...state.branches, ...added] });
}

/**
 * Postpones the callback that resumes a workflow, because its client is active. `progress` also
 * resets the backoff.
 */
export function postponeCallback(
  workflow: Transaction,
  timeMs: number,
  activity: 'progress' | 'run',
): Transaction {
  const { definition, state } = workflow;
  const row = state.branches[CALLBACK_ROW];
  if (row === undefined) throw new Error(`workflow ${definition.gid} has no callback row`);
  const intervalMs = activity === 'progress' ? definition.baseIntervalMs : row.intervalMs;
  const retryAtMs = Math.max(timeMs + intervalMs, activity === 'run' ? (row.retryAtMs ?? 0) : 0);
  const branches = state.branches.with(CALLBACK_ROW, { ...row, intervalMs, retryAtMs });
  return withState(workflow, { intervalMs, branches });
}

/** Returns no rows if the registration is invalid. */
function rowsOf(registration: Registration): readonly NewRow[] {
  switch (registration.kind) {
    case 'tcc':
      return [
        { op: 'cancel', url: registration.cancel, status: 'prepared' },
        { op: 'confirm', url: registration.confirm, status: 'prepared' },
      ];
    case 'xa':
      return [
        { op: 'rollback', url: registration.url, status: 'prepared' },
        { op: 'commit', url: registration.url, status: 'prepared' },
      ];
    case 'workflow': {
      const { status } = registration;
      const op = STEP_OPS.find((stepOp) => stepOp === registration.op);
      if (op === undefined || (status !== 'succeed' && status !== 'failed')) return [];
      return [{ op, url: '', status }];
    }
  }
}

function fits({ definition }: Transaction, request: Register, rows: readonly NewRow[]): boolean {
  const { branches, payloads } = definition;
  let bytes = request.payload.length;
  for (const { length } of payloads) bytes += length;
  for (const { branchId, url } of branches) bytes += branchId.length + url.length;
  for (const { url } of rows) bytes += request.branchId.length + url.length;
  return branches.length + rows.length <= ROWS_MAX && bytes <= BYTES_MAX;
}
