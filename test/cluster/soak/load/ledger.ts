// The bank's accounts and barrier, and the audit of every transfer. Pure.
//
// A transfer has two legs, a debit and a credit. It is audited when its transaction has ended, and kept for a while
// longer, so that late calls meet the barrier. Then it is forgotten, which bounds the memory.

import { Balances } from '../../../support/bank.ts';

export const ACCOUNTS = 100;

export interface Leg {
  /** The gid of the transfer. A child workflow calls with another. */
  readonly transfer: string;
  readonly account: number;
  /** Negative for the debit. */
  readonly cents: number;
  /** The bank refuses this leg. */
  readonly isRefused: boolean;
}

export interface Call {
  readonly gid: string;
  readonly branchId: string;
  readonly op: string;
}

export type End = 'succeed' | 'failed';

interface Entry {
  readonly legs: readonly Leg[];
  /** The barrier: the ops that each branch has had, and what it has booked. */
  readonly branches: Map<string, { readonly leg: Leg; readonly ops: Set<string>; cents: number }>;
  end?: End;
}

const UNDOING = ['compensate', 'cancel'];

export class Ledger {
  readonly #balances = new Balances();
  /** What the transfers that have succeeded should have made of the balances. */
  readonly #expected = new Balances();
  readonly #entries = new Map<string, Entry>();
  /** The oldest first. */
  readonly #ended: { readonly gid: string; readonly end: End; readonly atMs: number }[] = [];
  readonly #onProblem: (problem: string) => void;

  constructor(onProblem: (problem: string) => void) {
    this.#onProblem = onProblem;
  }

  open(gid: string, legs: readonly Leg[]): void {
    this.#entries.set(gid, { legs, branches: new Map() });
  }

  /** False: the bank refuses. A TCC books in its confirm. */
  book({ gid, branchId, op }: Call, leg: Leg): boolean {
    const entry = this.#entries.get(leg.transfer);
    if (entry === undefined) {
      this.#onProblem(`${gid} got ${op} ${branchId}, but was never sent or ended long ago`);
      return false;
    }
    const key = `${gid} ${branchId}`;
    const branch = entry.branches.get(key) ?? { leg, ops: new Set(), cents: 0 };
    entry.branches.set(key, branch);
    const { ops } = branch;
    const isUndone = UNDOING.some((one) => ops.has(one));
    if (ops.has(op) || (isUndone && op !== 'confirm')) return true;
    if (leg.isRefused && (op === 'action' || op === 'try')) return false;
    const isEmptyUndo = entry.end === 'failed' && UNDOING.includes(op) && ops.size === 0;
    if (entry.end !== undefined && !isEmptyUndo)
      this.#onProblem(`${gid} got its first ${op} ${branchId} after the status ${entry.end}`);
    ops.add(op);
    const cents = op === 'action' || op === 'confirm' ? leg.cents : 0;
    this.#balances.add(leg.account, cents - branch.cents);
    branch.cents = cents;
    return true;
  }

  /** Checks that the transfer has taken effect exactly once, or not at all. */
  close(gid: string, end: End, nowMs: number): void {
    const entry = this.#entries.get(gid)!;
    entry.end = end;
    this.#ended.push({ gid, end, atMs: nowMs });
    const branches = [...entry.branches.values()];
    const isRight =
      end === 'succeed'
        ? branches.every(({ ops }) => ['action', 'try,confirm'].includes([...ops].join())) &&
          textOf(branches.map(({ leg }) => leg)) === textOf(entry.legs)
        : branches.every(
            ({ ops }) =>
              ops.size === 0 || (!ops.has('confirm') && UNDOING.some((op) => ops.has(op))),
          );
    if (!isRight) {
      const calls = [...entry.branches].map(([key, { ops }]) => `${key}: ${[...ops].join(', ')}`);
      this.#onProblem(`${gid} has the status ${end} after [${calls.join('; ')}]`);
    }
    if (end === 'succeed') for (const leg of entry.legs) this.#expected.add(leg.account, leg.cents);
  }

  /** Compares every balance, less what open transfers have booked, with the transfers that have succeeded. */
  audit(): void {
    const balances = new Balances(this.#balances);
    for (const { branches, end } of this.#entries.values()) {
      if (end !== undefined) continue;
      for (const { leg, cents } of branches.values()) balances.add(leg.account, -cents);
    }
    for (const problem of balances.audit(this.#expected)) this.#onProblem(problem);
  }

  /** Forgets the transfers that ended before `beforeMs`, and returns their gids. */
  forget(beforeMs: number): readonly string[] {
    const kept = this.#ended.findIndex(({ atMs }) => atMs >= beforeMs);
    const gids = this.#ended
      .splice(0, kept === -1 ? this.#ended.length : kept)
      .map(({ gid }) => gid);
    for (const gid of gids) this.#entries.delete(gid);
    return gids;
  }

  /** The gids of the last transfers that have succeeded. */
  lastSucceeded(count: number): readonly string[] {
    return this.#ended.flatMap(({ gid, end }) => (end === 'succeed' ? [gid] : [])).slice(-count);
  }
}

function textOf(legs: readonly Leg[]): string {
  return legs
    .map(({ account, cents }) => `${account}:${cents}`)
    .sort()
    .join();
}
