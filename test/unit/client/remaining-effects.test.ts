// The error of a rollback has the outcome `none` only if nothing remains.

import { afterEach, expect, it, onTestFinished, vi } from 'vitest';
import { GrpcCoordinator } from '../../../src/client/coordinator/grpc-coordinator.ts';
import { HttpCoordinator } from '../../../src/client/coordinator/http-coordinator.ts';
import { markOutcomeUnknown, withOutcome } from '../../../src/client/core/errors.ts';
import {
  createClient,
  FailureError,
  httpAnswerOf,
  serveBranch,
} from '../../../src/client/index.ts';
import {
  outcomeOfRollback,
  parseTransactionRecord,
} from '../../../src/client/transactions/transaction-record.ts';
import { SUCCESS, startServer, stopServers } from './lib/fake-dtm.ts';
import { FakeGrpcDtm } from './lib/fake-grpc-dtm.ts';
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
const RESTORED = { outcome: 'unknown', effects: [{ gid: 'g', step: '*', state: 'in_doubt' }] };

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
  // The response to the abort has stated it. Only the record shows what remains.
  expect(query).toHaveBeenCalledTimes(outcome === 'none' ? 0 : 1);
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

it.each([
  ['a failure', () => Promise.reject(SOLD_OUT)],
  ['a group of failures', () => Promise.any([Promise.reject(SOLD_OUT)])],
])('a handler refuses with %s of a TCC whose try only reads', async (_, fail) => {
  const { cluster } = await world();
  const handler = () =>
    cluster.client.tcc(
      async (tcc) => {
        await tcc.callBranch({ ...TCC, cancel: '' });
        await fail();
      },
      { gid: 'hold' },
    );
  expect(await cluster.run(serveBranch(QUERY, handler))).toMatchObject({ status: 409 });
});

it('a handler and its repeat refuse with the failure of a dtm workflow whose step only reads', async () => {
  const { cluster } = await world();
  const engine = cluster.client.workflows({ callback: S }).register('order', async (run) => {
    await run.newBranch().call({ url: `${S}/price` });
    throw SOLD_OUT;
  });
  const deliver = () => cluster.run(serveBranch(QUERY, () => engine.execute('order', 'g')));
  expect([await deliver(), await deliver()]).toMatchObject([{ status: 409 }, { status: 409 }]);
});

it.each([
  ['a cancel was never sent', { trans_type: 'tcc', status: 'failed' }],
  ['the cluster lists a branch', { trans_type: 'tcc', status: 'aborting', not_undone: ['02'] }],
  ['a restore leaves it in doubt', { trans_type: 'tcc', status: 'aborting', ...RESTORED }],
  ['the record omits the effects', { trans_type: 'tcc', status: 'aborting', outcome: 'unknown' }],
  ['the record is missing', null],
])('a handler does not refuse with the failure of a TCC if %s', async (_, transaction) => {
  const client = await clientOfDtm({
    transaction,
    branches: [
      { branch_id: '01', op: 'cancel', url: '', status: 'prepared' },
      { branch_id: '02', op: 'cancel', url: S, status: 'prepared' },
    ],
  });
  for (const fail of [
    () => Promise.reject(SOLD_OUT),
    () => Promise.any([Promise.reject(SOLD_OUT)]),
  ]) {
    const handler = () => client.tcc(fail, { gid: 'hold' });
    expect(await serveBranch(QUERY, handler)).toMatchObject({ status: 500 });
  }
});

it.each([
  ['force-stopped', { rollback_reason: 'force stopped by ann' }],
  ['restored', RESTORED],
])('a handler does not refuse with the failure of a %s dtm workflow', async (_, fields) => {
  const client = await clientOfDtm({
    transaction: { gid: 'g', trans_type: 'workflow', status: 'failed', ...fields },
    progresses: [{ branch_id: '01', op: 'action', status: 'succeed' }],
  });
  const engine = client.workflows({ callback: S }).register('order', () => Promise.resolve(''));
  expect(await serveBranch(QUERY, () => engine.execute('order', 'g'))).toMatchObject({
    status: 500,
  });
});

it.each([
  ['uncompensated', '', 409],
  ['uncompensated', TCC.cancel, 409],
  ['unknown', '', 500],
  ['unknown', TCC.cancel, 500],
  [undefined, '', 409],
] as const)(
  'over gRPC, a stated %s with the cancel %j causes a %i',
  async (stated, cancel, status) => {
    const [dtm, service] = [await FakeGrpcDtm.start(), await startServer(() => SUCCESS)];
    const client = createClient({
      endpoints: [dtm.address],
      protocol: 'grpc',
      withoutReceipts: [service.url],
      ...LONG_TIMEOUTS,
    });
    const abort = vi.spyOn(GrpcCoordinator.prototype, 'abort').mockResolvedValue(stated);
    onTestFinished(() => {
      abort.mockRestore();
      client.close();
      dtm.stop();
    });
    const handler = () =>
      client.tcc(
        async (tcc) => {
          await tcc.callBranch({ ...TCC, try: service.url, cancel });
          throw SOLD_OUT;
        },
        { gid: 'hold' },
      );
    expect(await serveBranch(QUERY, handler)).toMatchObject({ status });
  },
);

it('a failure no longer refuses once the operation around it has left an effect', () => {
  const failure = withOutcome(SOLD_OUT, 'uncompensated');
  expect(httpAnswerOf(withOutcome(failure, 'unknown')).status).toBe(500);
  expect(httpAnswerOf(failure).status).toBe(409);
  expect(httpAnswerOf(markOutcomeUnknown(failure)).status).toBe(500);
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
