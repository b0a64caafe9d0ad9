// The error of a rollback has the outcome `none` only if nothing remains.

import { expect, it } from 'vitest';
import { FailureError } from '../../../src/client/index.ts';
import {
  outcomeOfRollback,
  parseTransactionRecord,
} from '../../../src/client/transactions/transaction-record.ts';
import { TCC } from './lib/repeated-calls.ts';
import { S, world } from './typed-workflows/world.ts';

class SoldOut extends FailureError {}
const SOLD_OUT = new SoldOut('sold out');

it.each([
  [TCC.cancel, 'none'],
  ['', 'unknown'],
])('a TCC with the cancel %j has the outcome %s', async (cancel, outcome) => {
  const { cluster } = await world();
  const failed = cluster.run(
    cluster.client.tcc(async (tcc) => {
      await tcc.callBranch({ ...TCC, cancel });
      throw SOLD_OUT;
    }),
  );
  await expect(failed).rejects.toBeInstanceOf(SoldOut);
  await expect(failed).rejects.toMatchObject({ outcome, message: 'sold out' });
  expect(SOLD_OUT.outcome).toBe('none');
});

it.each(['none', 'unknown'])(
  "a dtm workflow and its repeat have the cluster's outcome %s",
  async (outcome) => {
    const { cluster } = await world();
    const engine = cluster.client.workflows({ callback: S }).register('order', async (run) => {
      const branch = run.newBranch();
      if (outcome === 'none') branch.onRollback(() => Promise.resolve());
      await branch.call({ url: `${S}/pay` });
      throw SOLD_OUT;
    });
    for (let call = 0; call < 2; call += 1)
      await expect(cluster.run(engine.execute('order', 'g'))).rejects.toMatchObject({
        code: 'FAILURE',
        outcome,
      });
  },
);

it.each([
  ['compensated', 'succeed', S, 'succeed', 'none'],
  ['refused', 'failed', '', 'succeed', 'none'],
  ['never begun', 'prepared', '', 'prepared', 'none'],
  ['done for good', 'succeed', '', 'succeed', 'unknown'],
  ['in doubt', 'prepared', '', 'succeed', 'unknown'],
  ['stopped before its compensation', 'succeed', S, 'prepared', 'unknown'],
])(
  "without a stated outcome, a saga's step that is %s decides",
  (_, action, url, status, outcome) => {
    const record = parseTransactionRecord('g', { trans_type: 'saga', status: 'failed' }, [
      { branch_id: '01', op: 'compensate', url, status },
      { branch_id: '01', op: 'action', url: S, status: action },
    ]);
    expect(record && outcomeOfRollback(record)).toBe(outcome);
  },
);
