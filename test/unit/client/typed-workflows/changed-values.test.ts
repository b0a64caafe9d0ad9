import { expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, type StrictFlow, typed } from '../../../../src/client/index.ts';
import { begun, undoable, type World, workflowOf, world } from './world.ts';

const secret = { value: 'DE02', toJSON: () => '[REDACTED]' };
const MASKED = 'is a secret that is written as a mask';
const READ = { readOnly: true } as const;
const anyInput = createWorkflow({ name: 'any', input: typed<unknown>(), run: async () => {} });

/** A start throws the error of a function that has recorded nothing. */
async function stuckWith(at: World, text: string, start?: Promise<unknown>): Promise<void> {
  await start?.catch((error: unknown) => at.errors.push(String(error)));
  await at.cluster.skip('2h');
  expect(at.errors[0]).toContain(text);
}

it('sends no masked secret in an input, a signal or a saga', async () => {
  const at = await world();
  const handle = await begun(at, (flow) => flow.waitFor('go'));
  const client = at.cluster.newClient();
  const message = `the field iban of the`;
  const data = { iban: secret };
  await expect(at.cluster.run(handle.signal('go', data))).rejects.toThrow(message);
  await expect(at.cluster.run(at.deploy(anyInput).start(anyInput, data))).rejects.toThrow(message);
  expect(() =>
    client.saga({ gid: 's' }).add({ action: 'http://a', compensate: 'http://b', payload: data }),
  ).toThrow(message);
});

it.each<[string, (flow: StrictFlow) => Promise<unknown>]>([
  ['a payload', (flow) => flow.call('pay', undoable('pay', { iban: secret }))],
  [
    'a compensation',
    (flow) => flow.step('pay', () => 1, { compensate: { url: 'http://b', payload: secret } }),
  ],
  ['a child', (flow) => flow.executeChild('pay', anyInput, { iban: secret })],
  ['an item', (flow) => flow.fanOut('pay', anyInput, [{ iban: secret }])],
  ['its next input', (flow) => flow.continueAsNew({ iban: secret })],
  ['its result', () => Promise.resolve({ iban: secret })],
  ['the whole result of a step', (flow) => flow.step('find', () => secret, READ)],
])('stops a workflow with a masked secret in %s', async (_, run) => {
  const at = await world();
  await stuckWith(at, MASKED, begun(at, run));
  expect(at.calls()).toEqual([]);
});

it('keeps the result of a step, and stops only where its secret is read', async () => {
  const at = await world();
  const find = (flow: StrictFlow) => flow.step('find', () => ({ note: '***', iban: secret }), READ);
  const handle = await begun(at, async (flow) => {
    await flow.call('pay', undoable('pay', await find(flow)));
    return '';
  });
  await stuckWith(at, `/iban of the result of step find ${MASKED}`);
  expect(at.calls()).toEqual([]);
  at.deploy(workflowOf(async (flow) => (await find(flow)).note));
  expect(await at.cluster.run(handle.result())).toBe('***');
});

it('replays a call that is on record with a mask', async () => {
  const at = await world();
  const paying = (iban: unknown) => async (flow: StrictFlow) => {
    await flow.call('pay', undoable('pay', { iban }));
    await flow.sleep('later', '1d');
  };
  const handle = await begun(at, paying('[REDACTED]'));
  await at.cluster.skip('1h');
  at.deploy(workflowOf(paying(secret)));
  await at.cluster.run(handle.result());
  expect(at.errors).toEqual([]);
});

const inEuros = z.object({ price: z.number() });
const toCents = z.object({ price: z.number().transform((euros) => euros * 100) });
const pay = createWorkflow({
  name: 'pay',
  input: toCents,
  run: (_, { price }) => Promise.resolve(price),
});
type Item = z.infer<typeof inEuros>;

function paid(
  at: World,
  item: typeof inEuros | typeof toCents,
  run: (flow: StrictFlow, items: Item[]) => Promise<unknown>,
) {
  const parent = createWorkflow({ name: 'parent', input: z.array(item), run });
  const items = [{ price: 1 }, { price: 100 }];
  return at.cluster.run(at.deploy(parent, pay).start(parent, items));
}

it.each<[string, Parameters<typeof paid>[2]]>([
  ['a child', (flow, items) => flow.executeChild('pay', pay, items[0]!)],
  ['a fan-out', (flow, items) => flow.fanOut('pay', pay, items)],
  ['the last item', (flow, items) => flow.executeChild('pay', pay, items.pop()!)],
])('stops %s that would convert a price again', async (_, run) => {
  const at = await world();
  await stuckWith(at, 'a second time (input.price)', paid(at, toCents, run));
});

it.each<[string, Parameters<typeof paid>[1], (item: Item) => Item]>([
  ['only by the child', inEuros, (item) => item],
  ['back', toCents, ({ price }) => ({ price: price / 100 })],
  ['back in place', toCents, (item) => Object.assign(item, { price: item.price / 100 })],
])('accepts a price that is converted %s', async (_, schema, convert) => {
  const at = await world();
  const handle = await paid(at, schema, (flow, items) =>
    flow.fanOut('pay', pay, items.map(convert)),
  );
  expect(await at.cluster.run(handle.result())).toEqual([100, 10_000]);
});

it('accepts items that the function has reordered in place', async () => {
  const at = await world();
  const handle = await paid(at, inEuros, (flow, items) => {
    items.sort((a, b) => b.price - a.price);
    return flow.fanOut('pay', pay, items);
  });
  expect(await at.cluster.run(handle.result())).toEqual([10_000, 100]);
});

it('keeps the order of the properties of a result', async () => {
  const at = await world();
  const handle = await begun(at, (flow) => flow.step('claims', () => ({ tax: 1, bank: 2 }), READ));
  expect(Object.keys(await at.cluster.run(handle.result()))).toEqual(['tax', 'bank']);
});

it('stops at a new default in a recorded payload, and still refunds', async () => {
  const at = await world();
  const orderOf = (input: z.ZodType<Item, Item>) =>
    createWorkflow({
      name: 'order',
      input,
      async run(flow, item) {
        await flow.call('pay', undoable('pay', item));
        await flow.sleep('later', '1h');
      },
    });
  const first = orderOf(inEuros);
  const handle = await at.cluster.run(at.deploy(first).start(first, { price: 1 }));
  await at.cluster.skip('1m');
  at.deploy(orderOf(inEuros.extend({ currency: z.string().default('EUR') })));
  await stuckWith(at, 'is on record with another method, path, payload');
  await at.cluster.run(handle.cancel('no'));
  await at.failure(handle);
  expect(at.calls()).toEqual(['action pay', 'compensate pay']);
});
