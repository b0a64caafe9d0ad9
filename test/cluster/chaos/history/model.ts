// What one transaction would do on a single server that never fails. Histories are judged by this.
//
// It follows docs/reference/api.md and uses nothing of src/, so that a mistake there is not repeated here.

export type Status = 'absent' | 'prepared' | 'submitted' | 'aborting' | 'succeed' | 'failed';

/** What all clients and services of one gid have agreed on. */
export type Plan =
  | { readonly type: 'saga'; readonly isRefused: boolean }
  | { readonly type: 'tcc'; readonly atTimeout: 'never' | 'rollBack' }
  | { readonly type: 'msg'; readonly atTimeout: 'never' | 'rollBack' | 'deliver' };

export interface State {
  readonly status: Status;
  /** The registered branches of a TCC, in the order of their registration. */
  readonly branches: readonly string[];
}

export type Request =
  | { readonly kind: 'prepare' | 'submit' | 'submitAndWait' | 'abort' | 'query' }
  | { readonly kind: 'register'; readonly branch: string };

export type Outcome =
  | { readonly kind: 'ok' | 'noSuchGid' }
  /** A 409. Most of them name the status that stands in the way. */
  | { readonly kind: 'conflict'; readonly status?: string }
  | { readonly kind: 'seen'; readonly state: State }
  /** The request must never take effect. */
  | { readonly kind: 'nothingDone'; readonly why: string }
  /** The request may take effect at any time after it was sent, also after this answer, or never. */
  | { readonly kind: 'unknown'; readonly why: string }
  /** No client may ever get this answer. */
  | { readonly kind: 'wrong'; readonly why: string };

/** One attempt. A request that is repeated is a new operation. */
export interface Operation {
  readonly request: Request;
  readonly outcome: Outcome;
  readonly machine: string;
  readonly sentMs: number;
  readonly answeredMs: number;
}

export interface History {
  readonly gid: string;
  readonly plan: Plan;
  readonly operations: Operation[];
}

export const ABSENT: State = { status: 'absent', branches: [] };

export function isAtRest({ status }: State): boolean {
  return status === 'absent' || status === 'succeed' || status === 'failed';
}

/** What the coordinator may do next without being asked. */
export function stepByItself(plan: Plan, state: State): State | undefined {
  const to = (status: Status): State => ({ ...state, status });
  switch (state.status) {
    case 'prepared':
      if (plan.type === 'saga' || plan.atTimeout === 'never') return undefined;
      return to(plan.atTimeout === 'deliver' ? 'submitted' : abortedStatus(plan));
    case 'submitted':
      return to(plan.type === 'saga' && plan.isRefused ? 'aborting' : 'succeed');
    case 'aborting':
      return to('failed');
    case 'absent':
    case 'succeed':
    case 'failed':
      return undefined;
  }
}

/** A message has nothing to undo. */
function abortedStatus(plan: Plan): Status {
  return plan.type === 'msg' ? 'failed' : 'aborting';
}

interface Step {
  readonly outcome: Outcome;
  /** The same object as before, if nothing has changed. */
  readonly state: State;
}

export function carryOut(plan: Plan, state: State, request: Request): Step {
  const { status, branches } = state;
  const to = (next: Status): Step => ({
    outcome: { kind: 'ok' },
    state: { status: next, branches },
  });
  const repeatedIf = (...done: Status[]): Step => ({
    outcome: done.includes(status) ? { kind: 'ok' } : { kind: 'conflict', status },
    state,
  });
  switch (request.kind) {
    case 'query':
      return { outcome: { kind: 'seen', state }, state };
    case 'prepare':
      return status === 'absent' ? to('prepared') : repeatedIf('prepared');
    case 'submit':
    case 'submitAndWait':
      if (status === 'absent' || status === 'prepared') return to('submitted');
      return repeatedIf('submitted', 'succeed');
    case 'abort':
      if (status === 'absent') return { outcome: { kind: 'noSuchGid' }, state };
      return status === 'prepared' ? to(abortedStatus(plan)) : repeatedIf('aborting', 'failed');
    case 'register':
      if (status !== 'prepared' || branches.includes(request.branch)) return repeatedIf('prepared');
      return {
        outcome: { kind: 'ok' },
        state: { status, branches: [...branches, request.branch] },
      };
  }
}
