// The error of a rollback has the outcome `none` only if nothing remains.

import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { createClient, FailureError, serveBranch } from '../../../src/client/index.ts';
import {
  outcomeOfRollback,
  parseTransactionRecord,
} from '../../../src/client/transactions/transaction-record.ts';
import { SUCCESS, startServer, stopServers } from './lib/fake-dtm.ts';
import { QUERY, TCC } from './lib/repeated-calls.ts';
import { LONG_TIMEOUTS } from './lib/timeouts.ts';
import { S, world } from './typed-workflows/world.ts';

class SoldOut extends FailureError {
  readonly #item = 'lamp';

  get item(): string {
    return this.#item;
  }
}
const SOLD_OUT = new SoldOut('sold out');

afterEach(stopServers);

/** A client of a coordinator that has this record, and states no outcome. */
async function clientOfDtm(record: object) {
  const { url } = await startServer(({ route }) =>
    route === 'query' || route === 'prepareWorkflow' ? { body: record } : SUCCESS,
  );
  return createClient({ endpoints: [url], ...LONG_TIMEOUTS });
}

it.each([
  [TCC.cancel, 'none'],
  ['', 'unknown'],
])('a TCC with the cancel %j has the outcome %s', async (cancel, outcome) => {
  const { cluster } = await world();
  const query = vi.spyOn(HttpCoordinator.prototype, 'query');
  onTestFinished(() => query.mockRestore());
  const failed = cluster.run(
    cluster.client.tcc(async (tcc) => {
      await tcc.callBranch({ ...TCC, cancel });
      throw SOLD_OUT;
    }),
  );
  await expect(failed).rejects.toBeInstanceOf(SoldOut);
  await expect(failed).rejects.toMatchObject({ outcome, message: 'sold out', item: 'lamp' });
  expect(SOLD_OUT.outcome).toBe('none');
  // The response to the abort has stated it.
  expect(query).not.toHaveBeenCalled();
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

it('a handler does not refuse with a group of failures whose TCC leaves a try', async () => {
  const { cluster } = await world();
  const handler = () =>
    cluster.client.tcc(
      async (tcc) => {
        await tcc.callBranch({ ...TCC, cancel: '' });
        await Promise.any([Promise.reject(SOLD_OUT)]);
      },
      { gid: 'hold' },
    );
  expect(await cluster.run(serveBranch(QUERY, handler))).toMatchObject({ status: 500 });
});

it.each([
  [S, 'none'],
  ['', 'unknown'],
  [undefined, 'unknown'],
])(
  "with dtm, a TCC whose record has a participant's cancel %j ends with %s",
  async (url, outcome) => {
    const client = await clientOfDtm({
      transaction: url === undefined ? null : { trans_type: 'tcc', status: 'aborting' },
      branches: [{ branch_id: '0101', op: 'cancel', url, status: 'prepared' }],
    });
    await expect(client.tcc(() => Promise.reject(SOLD_OUT))).rejects.toMatchObject({
      code: 'FAILURE',
      outcome,
    });
  },
);

it.each(['prepared', 'failed'])(
  'with dtm, a %s workflow reports a step that stays',
  async (status) => {
    const client = await clientOfDtm({
      transaction: { gid: 'g', status },
      progresses: [{ branch_id: '01', op: 'action', status: 'succeed' }],
    });
    const engine = client.workflows({ callback: S }).register('order', async (run) => {
      await run.newBranch().do(() => Promise.resolve());
      throw SOLD_OUT;
    });
    await expect(engine.execute('order', 'g')).rejects.toMatchObject({
      code: 'FAILURE',
      outcome: 'unknown',
    });
  },
);
