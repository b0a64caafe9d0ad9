// An operator corrects a response that they have recorded (replaced-results.ts RS3).

import { expect, it } from 'vitest';
import { z } from 'zod';
import { bank, named, PIVOT } from './payouts.ts';
import { undoable } from './world.ts';

const result = z.object({ id: z.string() });

async function stuckAt(step: { readonly url: string }) {
  const at = await bank();
  at.respond(200, '/answers', '01');
  const workflow = named('w', async (flow) => {
    const { id } = await flow.call('payout', { ...step, result });
    await flow.call('book', undoable('book', { id }));
    await flow.sleep('settlement', '1d');
  });
  await at.start(workflow);
  const resolve = async (response: string) => {
    const summary = await at.operator.resolve('payout', { outcome: 'succeeded', response });
    await at.cluster.skip('1s');
    return summary;
  };
  return { at, resolve };
}

it.each([
  ['a pivot', PIVOT],
  ['a step without a key', undoable('payout')],
])(
  'RS3: a second response replaces the first of %s, until the function goes on',
  async (_, step) => {
    const { at, resolve } = await stuckAt(step);
    await resolve('{"id":7}');
    expect([at.count('/book'), at.errors.at(-1)]).toEqual([0, expect.stringContaining('schema')]);
    expect(await resolve('{"id":7}')).toContain('has succeeded already');
    await expect(resolve('{id')).rejects.toThrow('not JSON');
    expect(await resolve('{"id":"po_7"}')).toContain('is replaced');
    expect(at.to('/book')).toMatchObject([{ body: '{"id":"po_7"}' }]);
    await expect(resolve('{"id":"po_8"}')).rejects.toThrow('has gone on with it');
  },
);

it("the service's own response is never replaced", async () => {
  const { at, resolve } = await stuckAt(undoable('answers'));
  expect(await resolve('{"id":"po_7"}')).toContain('has succeeded already');
  expect(at.count('/book')).toBe(0);
});
