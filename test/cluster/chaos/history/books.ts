// The money of a run: a bank behind barriers, every call that it got, and the audit at the end.
//
// A saga or a message takes its amount from one account in the first step, and gives it to another in
// the second. Each branch of a TCC takes it in its try, and gives it in its confirm.

import type { Answer } from '../../../../cluster/demo/bank.ts';
import { Balances, Barrier } from '../../../support/bank.ts';
import type { Plan, State } from './model.ts';

export const ACCOUNTS = 40;

export interface Transfer {
  readonly plan: Plan;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

const DONE: Answer = { status: 200, body: { dtm_result: 'SUCCESS' } };
const REFUSED: Answer = { status: 409, body: { dtm_result: 'FAILURE' } };

export class Books {
  readonly #barrier = new Barrier();
  readonly #balances = new Balances();
  readonly #transfers = new Map<string, Transfer & { readonly calls: Set<string> }>();
  readonly #strangers = new Set<string>();

  announce(gid: string, transfer: Transfer): void {
    this.#transfers.set(gid, { ...transfer, calls: new Set() });
  }

  /** A call by the coordinator, or the try of a client. */
  call(gid: string, branch: string, op: string): Answer {
    const transfer = this.#transfers.get(gid);
    if (transfer === undefined) {
      this.#strangers.add(gid);
      return REFUSED;
    }
    const { plan, from, to, amount, calls } = transfer;
    if (op === 'msg') return plan.type === 'msg' && plan.atTimeout === 'deliver' ? DONE : REFUSED;
    const move = (side: 'out' | 'in', isUndo: boolean): Answer => {
      if (side === 'in' && !isUndo && plan.type === 'saga' && plan.isRefused) return REFUSED;
      const gain = side === 'out' ? -amount : amount;
      if (this.#barrier.passes(gid, `${branch}-${side}`, isUndo ? 'compensate' : 'action'))
        this.#balances.add(side === 'out' ? from : to, isUndo ? -gain : gain);
      return DONE;
    };
    if (op === 'try') return move('out', false);
    calls.add(`${op} ${branch}`);
    if (op === 'cancel') return move('out', true);
    if (op !== 'confirm') return move(branch === '01' ? 'out' : 'in', op === 'compensate');
    // Another client may have submitted before the one that registered the branch came to its try.
    move('out', false);
    return move('in', false);
  }

  /** What is wrong, if the transactions have ended like this. */
  audit(ends: ReadonlyMap<string, State>): readonly string[] {
    const problems = [...this.#strangers].map((gid) => `${gid} was called, but nobody sent it`);
    const moved = new Balances();
    for (const [gid, { plan, from, to, amount, calls }] of this.#transfers) {
      const end = ends.get(gid);
      if (end === undefined) {
        problems.push(`${gid} has not ended`);
        continue;
      }
      const [got, due] = [[...calls], callsDue(plan, end)].map((list) =>
        list.toSorted().join(', '),
      );
      if (got !== due)
        problems.push(`${gid} is ${end.status} after [${got!}] instead of [${due!}]`);
      if (end.status !== 'succeed') continue;
      const sum = amount * (plan.type === 'tcc' ? end.branches.length : 1);
      moved.add(from, -sum);
      moved.add(to, sum);
    }
    return [...problems, ...this.#balances.audit(moved)];
  }
}

/** Each of these must have been called at least once (P5), and nothing else (P2). */
function callsDue({ type }: Plan, { status, branches }: State): readonly string[] {
  const hasSucceeded = status === 'succeed';
  if (type === 'tcc') return branches.map((id) => `${hasSucceeded ? 'confirm' : 'cancel'} ${id}`);
  const actions = ['action 01', 'action 02'];
  if (hasSucceeded) return actions;
  if (type === 'msg' || status === 'absent') return [];
  return [...actions, 'compensate 01', 'compensate 02'];
}
