// A call is delayed, its retry is refused, and then the first call arrives. With correct barriers,
// no workflow may pay twice, or pay and fail.

import Database from 'libsql';
import { expect, it } from 'vitest';
import {
  barrierSchema,
  createWorkflow,
  FailureError,
  sqliteBarrier,
  type WorkflowRun,
} from '../../../../src/client/index.ts';
import { explore, type TestCluster } from '../../../../src/testing/index.ts';
import { handlerOf } from '../../../support/shop.ts';

const callback = 'http://app/callback';

function bankAt(cluster: TestCluster) {
  const database = new Database(':memory:');
  database.exec(barrierSchema('sqlite').join(';'));
  const barrier = sqliteBarrier(database);
  const bank = { paid: 0 };
  cluster.serve(
    'http://bank/pay',
    handlerOf((branch) => barrier.remember(branch, () => ++bank.paid)),
  );
  cluster.serve(
    'http://bank/undo',
    handlerOf((branch) => void barrier.call(branch, () => --bank.paid)),
  );
  return bank;
}

const CHECK = {
  // The bank is a variable, which no rollback undoes.
  allow: ({ kind }: { kind: string }) => kind !== 'failed-commit',
  invariant: ({ bank }: { bank: { paid: number } }, { status }: { status: string | undefined }) =>
    bank.paid === (status === 'succeed' ? 1 : 0),
};

it('a typed workflow that falls back after a refusal pays once', async () => {
  const workflow = createWorkflow({
    name: 'pay',
    async run(flow) {
      const pay = (name: string) =>
        flow.call(name, { url: 'http://bank/pay', compensate: { url: 'http://bank/undo' } });
      await pay('card').catch(() => pay('wallet'));
    },
  });
  const { isComplete } = await explore({
    ...CHECK,
    setup(cluster) {
      const worker = cluster.client.worker({ callback, workflows: [workflow] });
      cluster.serve(callback, async ({ url }: Request) => {
        const answer = await worker.serveCallback(url);
        return new Response(answer.body, answer);
      });
      return { bank: bankAt(cluster), worker };
    },
    transaction: (_cluster, { worker }) => worker.start(workflow, undefined, { gid: 'g' }),
  });
  expect(isComplete).toBe(true);
}, 120_000);

it.each([false, true])(
  'dtm’s workflow pays once (fallback: %s)',
  async (fallsBack) => {
    const pay = (run: WorkflowRun) => {
      const branch = run.newBranch();
      branch.onRollback(async (undo) => {
        await branch.callInPhase2(undo, { url: 'http://bank/undo' });
      });
      return branch.call({ url: 'http://bank/pay' });
    };
    const { isComplete } = await explore({
      ...CHECK,
      setup(cluster) {
        const engine = cluster.client.workflows({ callback }).register('pay', async (run) => {
          await pay(run).catch((error: unknown) => {
            if (!fallsBack || !(error instanceof FailureError)) throw error;
            return pay(run);
          });
          return undefined;
        });
        cluster.serve(callback, async ({ url }: Request) => {
          const answer = await engine.serveCallback(url, new Uint8Array());
          return new Response(answer.body, answer);
        });
        return { bank: bankAt(cluster), engine };
      },
      transaction: (_cluster, { engine }) => engine.execute('pay', 'g'),
    });
    expect(isComplete).toBe(true);
  },
  120_000,
);
