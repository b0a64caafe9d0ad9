// `explore` finds work that a barrier's function does outside its transaction.

import Database from 'libsql';
import { expect, it } from 'vitest';
import { barrierSchema, serveBranch, sqliteBarrier } from '../../../src/client/index.ts';
import { explore } from '../../../src/testing/index.ts';

function exploreDebit(isInside: boolean): ReturnType<typeof explore> {
  return explore({
    depth: 1,
    allow: ({ kind }) => kind === 'failed-commit',
    setup(cluster) {
      const [own, other] = [new Database(':memory:'), new Database(':memory:')];
      for (const database of [own, other])
        database.exec(`${barrierSchema('sqlite').join(';')}; CREATE TABLE debits (amount)`);
      const ledger = isInside ? own : other;
      const debit = (): void => void ledger.exec('INSERT INTO debits VALUES (1)');
      cluster.serve('http://bank', async ({ url }) => {
        const answer = await serveBranch(
          url,
          async (branch) => void sqliteBarrier(own).call(branch, debit),
        );
        return new Response(answer.body, answer);
      });
      return ledger;
    },
    transaction: ({ client }) =>
      client.saga().add({ action: 'http://bank/debit', compensate: '' }).submit(),
    invariant: (ledger) => ledger.prepare('SELECT * FROM debits').all().length === 1,
  });
}

it('passes a debit in the transaction', async () => {
  expect(await exploreDebit(true)).toMatchObject({ runs: 2, isComplete: true });
});

it('reports a debit on another connection', async () => {
  await expect(exploreDebit(false)).rejects.toThrow(/barrier in .* fails to commit/);
});
