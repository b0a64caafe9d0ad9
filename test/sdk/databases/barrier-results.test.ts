// Barriers that store their result, on every database (docs/reference/barriers.md).

import { Redis } from 'ioredis';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { Branch, FailureError, redisBarrier } from '../../../src/client/index.ts';
import { thrownBy } from '../../support/wording.ts';
import { type Skipped, startRedis } from './index.ts';
import { BANKS, type Bank } from './lib/banks.ts';
import { add } from './lib/ledger.ts';

let gids = 0;
let gid = '';
beforeEach(() => {
  gids += 1;
  gid = `g${gids}`;
});
const step = (op: string, branchId = 'charge'): Branch =>
  new Branch({ gid, transactionType: 'workflow', branchId, op });

describe.each(BANKS)('a barrier that remembers, on %s', (name, open) => {
  let opened: Bank | Skipped;
  let bank: Bank;
  let before: number;
  const moved = async () => (await bank.balance()) - before;

  beforeAll(async () => {
    opened = await open();
  });
  afterAll(async () => {
    if (opened.kind === 'open') await opened.close();
  });
  beforeEach(async ({ skip }) => {
    if (opened.kind === 'skipped') return skip(`${name}: ${opened.reason}`);
    bank = opened;
    before = await bank.balance();
  });

  it.each([{ id: "ü'\\\u0000😀", list: [1, null] }, null, undefined, 'null', 0])(
    'answers a repeat with the first result: %j',
    async (result) => {
      expect(await bank.remember(step('action'), 5, result)).toEqual(result);
      expect(await bank.remember(step('action'), 5, 'other')).toEqual(result);
      expect(await moved()).toBe(5);
    },
  );

  it('gives calls that race the same result', async () => {
    const all = await Promise.all([1, 2, 3, 4].map((id) => bank.remember(step('action'), 5, id)));
    expect(new Set(all).size).toBe(1);
    expect(await moved()).toBe(5);
  });

  it('commits nothing if the result cannot be stored', async () => {
    await expect(bank.remember(step('action'), 5, { a: Number.NaN })).rejects.toThrow(
      'result.a is NaN',
    );
    await expect(bank.remember(step('action'), 5, 'x'.repeat(2 ** 20))).rejects.toThrow('up to');
    expect(await moved()).toBe(0);
    expect(await bank.remember(step('action'), 5, 'x'.repeat(100_000))).toHaveLength(100_000);
    expect(await bank.remember(step('action'), 5, '')).toHaveLength(100_000);
  });

  it.each(['compensate', 'rollback'])('gives the result to its %s, once', async (op) => {
    const longest = `aZ0_.:-${'x'.repeat(93)}`;
    await bank.remember(step('action', longest), 7, { amount: 7 });
    expect(await bank.undo(step(op, longest))).toMatchObject({ kind: 'done' });
    expect(await bank.undo(step(op, longest))).toEqual({ kind: 'skipped', why: 'repeated' });
    expect(await moved()).toBe(0);
  });

  it('refuses an action that comes after its compensation', async () => {
    expect(await bank.undo(step('compensate'))).toMatchObject({ why: 'nothing-to-compensate' });
    await expect(bank.remember(step('action'), 5, 1)).rejects.toThrow(FailureError);
    expect(await bank.remember(step('compensate'), 5, 1)).toBeUndefined();
    expect(await moved()).toBe(0);
  });

  it('neither invents a result nor refuses, if the action ran without storing one', async () => {
    await bank.call(step('action'), 5);
    await expect(bank.remember(step('action'), 5, 1)).rejects.toMatchObject({ code: 'USAGE' });
    expect(
      await thrownBy(bank.undo(step('compensate')), { code: 'USAGE' }, { GID: gid }),
    ).toMatchInlineSnapshot(
      `"the action of branch charge of GID has taken effect without \`remember\`, so its result is not stored"`,
    );
    expect(await bank.call(step('compensate'), -5)).toMatchObject({ kind: 'done' });
  });

  if (name === 'MariaDB' || name === 'MySQL')
    it.each(['call', 'undo'] as const)(
      'leaves it to a compensation when its snapshot begins: %s',
      async (method) => {
        const ledger = bank.ledger!;
        await bank.remember(step('action'), 0, 1);
        let read: unknown;
        await ledger.barrier[method](step('compensate'), async (teller) => {
          // As a transaction for whose lock it has waited.
          await add(ledger, 1, 3);
          await teller.query('SELECT id FROM account WHERE id = 1 FOR UPDATE');
          [read] = (await teller.query('SELECT balance FROM account WHERE id = 1')) as unknown[];
        });
        expect(read).toEqual([{ balance: before + 3 }]);
      },
    );

  it('tells steps apart whose names differ in case only', async () => {
    expect(await bank.remember(step('action', 'pay'), 1, 'lower')).toBe('lower');
    expect(await bank.remember(step('action', 'Pay'), 1, 'upper')).toBe('upper');
  });

  if (name === 'MariaDB' || name === 'MySQL')
    it('never skips a step for another, in a table that ignores case', async () => {
      await bank.sql!(`DELETE FROM ${bank.table}`);
      await bank.sql!(
        `ALTER TABLE ${bank.table} CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_general_ci`,
      );
      await bank.call(step('action', 'pay'), 1);
      expect(await bank.call(step('action', 'pay'), 1)).toMatchObject({ why: 'repeated' });
      await expect(bank.call(step('compensate', 'Pay'), -1)).rejects.toThrow('collation');
      const error = await bank.call(step('action', 'Pay'), 1).catch((thrown: unknown) => thrown);
      await bank.sql!(String(error).split('Run: ')[1]!);
      expect(await bank.call(step('action', 'Pay'), 1)).toMatchObject({ kind: 'done' });
      expect(await moved()).toBe(2);
    });

  if (name !== 'MongoDB')
    it("works on dtm's table, and says how to add the column", async () => {
      await bank.sql!(`ALTER TABLE ${bank.table} DROP COLUMN result`);
      expect(await bank.call(step('action', 'plain'), 1)).toMatchObject({ kind: 'done' });
      const error = await bank.remember(step('action'), 5, 1).catch((thrown: unknown) => thrown);
      expect(await moved()).toBe(1);
      await bank.sql!(String(error).split('Run: ')[1]!);
      expect(await bank.remember(step('action'), 5, 1)).toBe(1);
    });
});

it('on Redis, a repeat gets the first balance, and names with hyphens do not collide', async ({
  skip,
}) => {
  const server = await startRedis();
  if (server.kind === 'skipped') return skip(server.reason);
  const redis = new Redis(server.url);
  try {
    const barrier = redisBarrier(redis);
    await redis.set('account', 9_007_199_254_740_000);
    const first = await barrier.remember(step('action', 'a-b'), 'account', -1);
    await barrier.adjust(step('action', 'other'), 'account', -1);
    expect(first).toBe(9_007_199_254_739_999);
    expect(await barrier.remember(step('action', 'a-b'), 'account', -1)).toBe(first);
    expect(await redis.ttl(`${gid}-a%2Db-action-01`)).toBeGreaterThan(0);
    expect(await barrier.adjust(step('compensate', 'a-b'), 'account', 1)).toMatchObject({
      kind: 'done',
    });
    gid += '-a';
    expect(await barrier.adjust(step('action', 'b'), 'account', -1)).toMatchObject({
      kind: 'done',
    });
    expect(await barrier.remember(step('compensate'), 'account', 1)).toBeUndefined();
    await expect(barrier.remember(step('action'), 'account', -1)).rejects.toThrow(FailureError);
  } finally {
    redis.disconnect();
    await server.stop();
  }
});
