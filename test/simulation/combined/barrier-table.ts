// The SDK's own barrier, on a table in memory. Its transactions end within one event of virtual
// time, so they never overlap.

import type { BarrierRow } from '../../../src/client/barrier/rules.ts';
import { SqlBarrier, type SqlSession } from '../../../src/client/barrier/sql-barrier.ts';

function keyOf({ gid, branchId, op, barrierId }: BarrierRow): string {
  return `${gid} ${branchId} ${op} ${barrierId}`;
}

class MemoryBarrier extends SqlBarrier<undefined> {
  readonly #rows: () => Map<string, string>;

  constructor(session: () => SqlSession<undefined>, rows: () => Map<string, string>) {
    super(() => Promise.resolve(session()));
    this.#rows = rows;
  }

  protected override removeRow(row: BarrierRow): Promise<void> {
    if (this.#rows().get(keyOf(row)) === row.reason) this.#rows().delete(keyOf(row));
    return Promise.resolve();
  }
}

export class BarrierTable {
  readonly barrier: SqlBarrier<undefined> = new MemoryBarrier(
    () => this.#session(),
    () => this.#rows,
  );
  /** The `reason` of each row. */
  #rows = new Map<string, string>();
  #lostRows = new Map<string, string>();

  /** As if they had expired, or were pruned too early. */
  loseRows(): void {
    this.#lostRows = this.#rows;
    this.#rows = new Map();
  }

  restoreRows(): void {
    for (const [key, reason] of this.#lostRows) this.#rows.set(key, reason);
  }

  #session(): SqlSession<undefined> {
    const rows = new Map(this.#rows);
    const session: Partial<SqlSession<undefined>> = {
      begin: () => Promise.resolve(),
      insert: (row) => {
        const isNew = !rows.has(keyOf(row));
        if (isNew) rows.set(keyOf(row), row.reason);
        return Promise.resolve(isNew);
      },
      readReason: (row) => Promise.resolve(rows.get(keyOf(row))),
      commit: () => {
        this.#rows = rows;
        return Promise.resolve();
      },
      rollback: () => Promise.resolve(),
      release: () => undefined,
    };
    return session as SqlSession<undefined>;
  }
}
