// A barrier that sends no receipt, like dtm's, does not store a pivot's refusal. So a delayed attempt
// could take effect after the rollback.

import { describe, expect, it } from 'vitest';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { bank, named, withdraw } from './payouts.ts';
import { S, undoable } from './world.ts';

type Bank = Awaited<ReturnType<typeof bank>>;

const workflow = named('w', (flow) =>
  withdraw(flow, { url: `${S}/payout`, pivot: true, barrier: true }),
);
const saga = ({ cluster }: Bank) =>
  cluster.run(
    cluster.client
      .saga({ gid: 'g' })
      .add({ action: `${S}/debit`, compensate: `${S}/undo-debit` })
      .add({ action: `${S}/payout`, compensate: '', pivot: true, barrier: true })
      .submit(),
  );

function respond(at: Bank, responses: readonly (readonly [status: number, receipt?: string])[]) {
  let count = 0;
  at.answers.set('/payout', () => {
    const [status, receipt] = responses[Math.min(count++, responses.length - 1)]!;
    return Response.json({}, { status, headers: receipt ? { 'assent-barrier': receipt } : {} });
  });
}

describe.each<[string, string, (at: Bank) => Promise<unknown>]>([
  ['a workflow', 'payout', (at) => at.start(workflow)],
  ['a saga', '02', saga],
])('BF1: in %s', (_kind, step, start) => {
  it.each<[string, [number, string?][]]>([
    ['is the first attempt', [[409]]],
    ['follows only polls', [[425], [409]]],
    ["follows the handler's own error", [[500, 'none'], [409]]],
    ['has a receipt', [[504], [409, '01']]],
  ])('a refusal that %s lets the rollback go on', async (_, responses) => {
    const at = await bank();
    respond(at, responses);
    await start(at);
    expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
    expect(at.count('/undo-debit')).toBe(1);
  });

  it.each<[number, string?]>([[409], [409, 'none']])(
    'a refusal %i %s after a timeout waits for an operator',
    async (...refusal) => {
      const at = await bank();
      respond(at, [[504], refusal]);
      await start(at);
      await at.cluster.skip('10m');
      expect((await at.cluster.client.query('g'))?.lastError).toContain('may still arrive');
      expect(at.count('/undo-debit')).toBe(0);
      await at.operator.resolve(step, { outcome: 'refused' });
      expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
      expect(at.count('/undo-debit')).toBe(1);
    },
  );
});

it("BF1: so does a refusal of the rollback's own repeat", async () => {
  const at = await bank();
  await at.start(workflow);
  at.crash();
  at.respond(409);
  await at.operator.abortNow();
  await at.cluster.skip('10m');
  expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'outcome_unknown' });
  expect(at.count('/undo-debit')).toBe(0);
});

it('BF2: a retry releases no compensation that the next run has inherited', async () => {
  const at = await bank();
  const optional = { ...undoable('credit'), optional: true, retry: { maxAttempts: 1 } };
  const plan = named('w', async (flow, input) => {
    if (input !== null) await flow.sleep('long', '1d');
    else await flow.call('credit', optional).catch(() => flow.continueAsNew(2));
  });
  await at.start(plan);
  // A cluster that has seen an idempotency key knows a reused gid beyond its 90 days.
  const keyed = { action: `${S}/other`, compensate: '', ...WITH_KEY } as const;
  await at.cluster.run(at.cluster.client.saga({ gidRetention: '2d' }).add(keyed).submit());
  await at.cluster.skip('92d');
  at.respond(504, '/credit');
  await at.cluster.skip('1m');
  await at.start(plan);
  await at.operator.retry();
  await at.cluster.skip('1m');
  expect([at.count('/credit'), at.count('/undo-credit')]).toEqual([2, 0]);
  await at.operator.resolve('credit', { op: 'compensate' });
  expect(await at.cluster.ended('g')).toMatchObject({ status: 'succeed' });
});

it('BF1: an attempt that is no longer kept may still arrive', async () => {
  const at = await bank();
  const errors = Array.from({ length: 12 }, () => [500, 'none'] as const);
  respond(at, [...errors, [504], ...errors, [409]]);
  await at.start(workflow);
  await at.cluster.skip('3h');
  expect((await at.cluster.client.query('g'))?.lastError).toContain('may still arrive');
  expect(at.count('/undo-debit')).toBe(0);
});

it("BF1: so may an attempt of a saga's earlier leader, which is not on record", async () => {
  const at = await bank();
  at.respond(425);
  await saga(at);
  await at.cluster.skip('1m');
  await at.cluster.crashLeader();
  at.respond(409);
  await at.cluster.skip('10m');
  expect((await at.cluster.client.query('g'))?.lastError).toContain('may still arrive');
  expect(at.count('/undo-debit')).toBe(0);
});
