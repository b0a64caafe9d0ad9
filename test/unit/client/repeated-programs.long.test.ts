// Random handlers that pay several items without gids, and whose attempts differ in order and faults.

import fc from 'fast-check';
import { expect, it } from 'vitest';
import { outsideAttempt } from '../../../src/client/core/attempt.ts';
import { type DtmClient, DtmError, serveBranch } from '../../../src/client/index.ts';
import { gate, QUERY, started, TCC } from './lib/repeated-calls.ts';
import { S } from './typed-workflows/world.ts';

const ITEMS = [0, 1, 2];
const KINDS = ['saga', 'read saga', 'message', 'tcc', 'tcc or provider', 'tcc or saga'] as const;
type Kind = (typeof KINDS)[number];

const order = fc.shuffledSubarray(ITEMS, { minLength: ITEMS.length });
const anAttempt = fc.record({
  created: order,
  sent: fc.shuffledSubarray(ITEMS, { minLength: 1 }),
  mode: fc.constantFrom('in turn', 'in turn, caught', 'all', 'allSettled'),
  failingTries: fc.subarray(ITEMS),
  ending: fc.constantFrom('crash', 'throw', 'return'),
});
const aProgram = fc.record({
  kinds: fc.array(fc.constantFrom(...KINDS), { minLength: ITEMS.length, maxLength: ITEMS.length }),
  attempts: fc.array(anAttempt, { minLength: 2, maxLength: 4 }),
});

/** Creates the payment, and returns the function that makes it. */
function payment(client: DtmClient, kind: Kind, path: string, isFailing: boolean) {
  const action = `${S}/${path}`;
  const sagaOf = (options = {}) => client.saga(options).add({ action, compensate: '' });
  if (!kind.startsWith('tcc')) {
    const start = kind === 'message' ? client.msg().add({ action }) : sagaOf();
    if (kind === 'read saga') expect(start.gid).not.toBe('');
    return () => start.submit();
  }
  const provider = () => outsideAttempt(() => sagaOf({ gid: `key-${path}` }).submit());
  return async () => {
    try {
      await client.tcc(async (tcc) => {
        await tcc.callBranch({ ...TCC, confirm: action });
        if (isFailing) throw new Error('declined');
      });
    } catch (error) {
      if (kind === 'tcc' || (error instanceof DtmError && error.outcome === 'unknown')) throw error;
      await (kind === 'tcc or saga' ? sagaOf().submit() : provider());
    }
  };
}

async function makeAll(mode: string, payments: (() => Promise<void>)[]) {
  if (mode === 'all') await Promise.all(payments.map((pay) => pay()));
  else if (mode === 'allSettled') await Promise.allSettled(payments.map((pay) => pay()));
  else
    for (const pay of payments) await (mode === 'in turn' ? pay() : pay().catch(() => undefined));
}

it('no item is paid twice, and each that an attempt takes for paid is', async () => {
  const { cluster, client, paid } = await started();
  let calls = 0;
  let paymentCount = 0;
  await fc.assert(
    fc.asyncProperty(aProgram, async ({ kinds, attempts }) => {
      calls += 1;
      const pathOf = (item: number) => `call-${calls}-item-${item}`;
      const confirmed = new Set<string>();
      for (const { created, sent, mode, failingTries, ending } of attempts) {
        const crashed = gate();
        const response = serveBranch(QUERY.replace('=g', `=g${calls}`), async () => {
          const payments = new Map(
            created.map((item) => {
              const pay = payment(client, kinds[item]!, pathOf(item), failingTries.includes(item));
              return [item, () => pay().then(() => void confirmed.add(pathOf(item)))];
            }),
          );
          const made = makeAll(
            mode,
            sent.map((item) => payments.get(item)!),
          );
          if (ending === 'crash')
            await made
              .catch(() => undefined)
              .then(() => {
                crashed.open();
                return new Promise(() => undefined);
              });
          await made;
          if (ending === 'throw') throw new Error('lost');
        });
        await cluster.run(Promise.race([response, crashed.opened]));
      }
      const own = (await paid()).filter((path) => path.startsWith(`call-${calls}-`));
      expect(own).toEqual([...new Set(own)]);
      expect(own).toEqual(expect.arrayContaining([...confirmed]));
      paymentCount += own.length;
    }),
    { numRuns: 200 },
  );
  expect(paymentCount).toBeGreaterThan(calls);
});
