// The money of a run: a bank behind barriers, every call that it got, and the audit at the end.
//
// A saga or a message takes its amount from one account in the first step, and gives it to another in
// the second. Each branch of a TCC takes it in its try, and gives it in its confirm.

import type { Answer } from '../../../../cluster/demo/bank.ts';
import { Bank } from '../../../../cluster/demo/bank.ts';
import type { Plan, State } from './model.ts';

export const ACCOUNTS = 40;
/** So much that no account runs dry: only a plan makes a saga fail. */
const OPENING_BALANCE = 1_000_000_000;

export interface Transfer {
  readonly plan: Plan;
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

const DONE: Answer = { status: 200, body: { dtm_result: 'SUCCESS' } };
const REFUSED: Answer = { status: 409, body: { dtm_result: 'FAILURE' } };

export class Books {
  readonly #bank = new Bank(ACCOUNTS, OPENING_BALANCE);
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
      const path = isUndo ? `${side}Undo?op=compensate` : `${side}?op=action`;
      const url = new URL(`http://bank/${path}&gid=${gid}&branch_id=${branch}-${side}`);
      const receiver = plan.type === 'saga' && plan.isRefused ? 'nobody' : to;
      const account = side === 'out' ? from : receiver;
      return this.#bank.handle(url, JSON.stringify({ account, amount }));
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
    const moved = new Map<string, number>();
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
      moved.set(from, (moved.get(from) ?? 0) - sum);
      moved.set(to, (moved.get(to) ?? 0) + sum);
    }
    for (const [account, held] of Object.entries(this.#bank.ledger().balances)) {
      const due = OPENING_BALANCE + (moved.get(account) ?? 0);
      if (held !== due) problems.push(`account ${account} is off by ${held - due}`);
    }
    return problems;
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
