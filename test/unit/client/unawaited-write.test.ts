import { expect, it, vi } from 'vitest';
import { unawaitedWriteIn } from '../../../src/client/barrier/orm/unawaited-write.ts';
import { branchFromQuery, ormBarrier } from '../../../src/client/index.ts';

/** The test's own compiler would rewrite a real function. */
const handler = (body: string) =>
  Object.assign(async () => undefined, { toString: () => `async (tx) => { ${body} }` });

it.each([
  ["tx('a').where({ id }).decrement('cents', 100);", 'decrement'],
  ['await f(); if (a) tx.update(t).set({ a }).where(b)', 'update'],
  ['for (const a of b) { tx.wallet.updateMany({ a }); }', 'updateMany'],
  ["await tx('a').update(b);", undefined],
  ['return tx.insert(t).values(a)', undefined],
  ['const query = tx.update(t); await query', undefined],
  ['await Promise.all([tx.insert(a), tx.insert(b)])', undefined],
  ["tx.updateTable('a').set(b).execute();", undefined],
  ["tx('a').update(b).then(f);", undefined],
  ["tx.on('query', log); tx.updateCount = 1;", undefined],
  ['if (a) { const tx = redis.multi(); tx.del(k); await tx.exec(); }', undefined],
  ['if (a) { let b = 1, tx = redis.multi(); tx.del(k); }', undefined],
  ['sets.forEach((tx) => { tx.delete(k); });', undefined],
  ['function clear(tx) { tx.delete(k); }', undefined],
  ['tx.user.createWithAudit(a);', undefined],
  ['if (await has(tx)) { tx.insertInto(a); }', 'insertInto'],
  ['rows.map((row) => tx.insert(row))', undefined],
])('in %s, the write that is never sent is %s', (body, write) => {
  expect(unawaitedWriteIn(handler(body))).toBe(write);
});

it('such a write fails the barrier call before its transaction begins', async () => {
  const transaction = vi.fn();
  const barrier = ormBarrier({ dialect: 'postgres', hasLazyQueries: true, transaction });
  const branch = branchFromQuery('gid=g&trans_type=saga&branch_id=01&op=action');
  await expect(barrier.call(branch, handler('tx.insert(a);'))).rejects.toThrow(
    'insert() is never sent',
  );
  expect(transaction).not.toHaveBeenCalled();
});
