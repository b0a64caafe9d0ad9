// What a barrier concludes from the row count that an application's adapter reports.

import { describe, expect, it, vi } from 'vitest';
import { branchFromQuery, ormBarrier, UsageError } from '../../../src/client/index.ts';

const QUERY = 'http://bank/debit?gid=transfer-1&trans_type=saga&branch_id=01&op=action';

function debitWith(count: unknown, debit: () => Promise<void>): Promise<unknown> {
  const barrier = ormBarrier({
    dialect: 'postgres',
    transaction: (work) =>
      work({
        handle: undefined,
        execute: async () => count as number,
        query: async (sql) => [[sql.includes('current_setting') ? 'open' : 'action']],
      }),
  });
  return barrier.call(branchFromQuery(new URL(QUERY).searchParams), debit);
}

describe("the row count of an adapter's insert", () => {
  it.each([
    [1, 'done'],
    [0, 'skipped'],
  ])('of %d means that the call is %s', async (count, kind) => {
    await expect(debitWith(count, async () => {})).resolves.toMatchObject({ kind });
  });

  it.each([[undefined], [Number.NaN], [[[], 1]], [{ rowCount: 1 }], ['1'], [1n]])(
    'of %o fails the call, which would otherwise succeed without its work',
    async (count) => {
      const debit = vi.fn(async () => {});
      await expect(debitWith(count, debit)).rejects.toThrow(UsageError);
      expect(debit).not.toHaveBeenCalled();
    },
  );
});
