// The pivot of a saga.

import { describe, expect, it } from 'vitest';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { bank } from './payouts.ts';
import { S } from './world.ts';

const KEYED = { ...WITH_KEY, refusedBy: [402] } as const;
const step = (path: string) => ({ action: `${S}/${path}`, compensate: `${S}/undo-${path}` });
const PIVOT = { action: `${S}/payout`, compensate: '', pivot: true };

async function submitted(payout: object, options: object) {
  const at = await bank();
  const saga = at.cluster.client
    .saga({ gid: 'g', ...options })
    .add(step('debit'))
    .add({ ...PIVOT, ...payout })
    .add(step('book'));
  await at.cluster.run(saga.submit());
  await at.cluster.skip('1m');
  return at;
}

describe.each([
  ['a key', KEYED, 402],
  ['a barrier', { barrier: true }, 409],
])('with %s', (_kind, payout, refusal) => {
  describe.each([{ timeoutToFailSeconds: 5 }, { retryLimit: 1 }, {}])('and %o', (options) => {
    async function pending() {
      const at = await submitted(payout, options);
      expect(await at.operator.repair('g', 'abort')).toContain('rollback is pending');
      await at.cluster.crashLeader();
      await at.cluster.skip('10m');
      expect((await at.operator.read()).state.status).toBe('submitted');
      return at;
    }

    it('PV3: a success overrules the rollback', async () => {
      const at = await pending();
      at.respond(200);
      expect((await at.cluster.ended('g')).status).toBe('succeed');
      expect([at.count('/undo-debit'), at.count('/book')]).toEqual([0, 1]);
    });

    it('a refusal lets it go on', async () => {
      const at = await pending();
      at.respond(refusal, '/payout', '01');
      expect(await at.cluster.ended('g')).toMatchObject({ status: 'failed', outcome: 'none' });
      expect([at.count('/undo-debit'), at.count('/book')]).toEqual([1, 0]);
    });
  });
});

it('PV4: a later refusal is stuck, with backoff, and an abort comes too late', async () => {
  const at = await submitted(KEYED, { timeoutToFailSeconds: 600 });
  at.respond(409, '/book');
  at.respond(200);
  await at.cluster.skip('1h');
  expect(await at.operator.obstacle()).toMatchObject({ errorKind: 'refused' });
  expect(at.count('/book')).toBeLessThan(15);
  await expect(at.operator.repair('g', 'abort')).rejects.toThrow('too late');
  at.respond(200, '/book');
  expect((await at.cluster.ended('g')).status).toBe('succeed');
  expect(at.count('/undo-debit')).toBe(0);
});

it('a pending rollback uses the lookup, and does not repeat the pivot', async () => {
  const at = await submitted(
    { ...KEYED, idempotency: { lookup: { url: `${S}/find` } } },
    { timeoutToFailSeconds: 5 },
  );
  expect(at.count('/find')).toBeGreaterThan(0);
  expect(at.count('/payout')).toBe(1);
});

it('a pivot that is still queued does not delay the rollback', async () => {
  const at = await bank();
  await at.operator.pause();
  await at.cluster.run(
    at.cluster.client.saga({ gid: 'g', timeoutToFailSeconds: 5 }).add(PIVOT).submit(),
  );
  expect(await at.cluster.ended('g', { within: '1m' })).toMatchObject({
    status: 'failed',
    outcome: 'none',
  });
});

it('without the option it rolls back as before, and reports the step', async () => {
  const at = await submitted({ ...KEYED, pivot: false }, { timeoutToFailSeconds: 5 });
  expect(await at.cluster.ended('g')).toMatchObject({
    outcome: 'unknown',
    notUndone: ['02'],
    effects: [{ gid: 'g', step: '02', state: 'in_doubt' }],
  });
  expect(at.count('/undo-debit')).toBe(1);
});

it('rejects a pivot with a compensation, or beside another step', async () => {
  const { cluster } = await bank();
  const saga = () => cluster.client.saga({ gid: 'g', concurrent: true }).add(step('debit'));
  await expect(
    cluster.run(
      saga()
        .add({ ...PIVOT, ...step('payout') })
        .submit(),
    ),
  ).rejects.toThrow('cannot have a compensation');
  await expect(cluster.run(saga().add(PIVOT).submit())).rejects.toThrow(
    'steps[0] would run beside the pivot',
  );
  await cluster.run(saga().add(PIVOT).runAfter(1, [0]).submit());
});

it.each([
  ['', 'unknown'],
  [`${S}/undo-mail`, 'none'],
])(
  'with the compensation "%s", the text of a refused resubmit means %s',
  async (compensate, outcome) => {
    const { cluster, respond } = await bank();
    respond(409);
    const submit = () =>
      cluster.run(
        cluster.client
          .saga({ gid: 'g' })
          .add({ action: `${S}/mail`, compensate })
          .add(step('payout'))
          .submit(),
      );
    await submit();
    await cluster.ended('g');
    // The cause is the error before the client's query.
    await expect(submit()).rejects.toMatchObject({ outcome, cause: { outcome } });
  },
);
