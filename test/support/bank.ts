// What every bank of the tests is: the rule of the branch barrier, balances, and their audit.
// It judges the product, so it imports nothing from src/.
//
// Source: docs/internals/protocol.md §10.1.

/** The op whose work an op undoes. */
const ORIGINS: Readonly<Record<string, string>> = {
  compensate: 'action',
  rollback: 'action',
  cancel: 'try',
};

export class Barrier {
  /** Such as `gid 01 action`. */
  readonly rows = new Set<string>();

  /** True when the row is new. */
  insert(gid: string, branchId: string, op: string): boolean {
    const count = this.rows.size;
    return this.rows.add(`${gid} ${branchId} ${op}`).size > count;
  }

  /** False for a repeat, for undoing what was never done, and for work that comes after its undoing. */
  passes(gid: string, branchId: string, op: string, origin = ORIGINS[op]): boolean {
    const isEmptyUndo = origin !== undefined && this.insert(gid, branchId, origin);
    return this.insert(gid, branchId, op) && !isEmptyUndo;
  }
}

/** What each account has gained since it was opened. */
export class Balances extends Map<string | number, number> {
  add(account: string | number, amount: number): void {
    this.set(account, (this.get(account) ?? 0) + amount);
  }

  /** A sentence for each account that does not have what is due. */
  audit(due: Balances): readonly string[] {
    return [...new Set([...this.keys(), ...due.keys()])].flatMap((account) => {
      const off = (this.get(account) ?? 0) - (due.get(account) ?? 0);
      return off === 0 ? [] : `account ${account} is off by ${off}`;
    });
  }
}
