// The key of one node does not speak for another.

import { expect, it } from 'vitest';
import { introduce, lanes } from '../../../support/peer-fixture.ts';
import { until } from '../../../unit/server/real-nodes.ts';
import { newAuthority, type Pems } from '../lib/ca.ts';
import { limits, open } from '../lib/tls-peers.ts';

const NAMES = {
  one: ['1'],
  two: ['2'],
  three: ['3'],
  here: ['127.0.0.1'],
  elsewhere: ['assent-3.example'],
  unboundA: [],
  unboundB: [],
};
const { nodes } = newAuthority(
  30,
  Object.entries(NAMES).map(([name, more]) => [name, ...more]),
);
const pems = (name: keyof typeof NAMES): Pems => nodes[Object.keys(NAMES).indexOf(name)]!;

type Opened = Awaited<ReturnType<typeof open>>;

/** How many of the lanes between node 1 and node 2 stand, once each direction has had an answer. */
async function meet(one: Opened, two: Opened): Promise<number> {
  introduce(two, 1, one);
  const count = () => lanes(one, 2).length + lanes(two, 1).length;
  await until(async () => count() === 6 || (one.refusals.length >= 6 && two.refusals.length > 0));
  return count();
}

it.each([
  ['two', false, 6],
  ['two', true, 6],
  ['here', true, 6],
  ['unboundA', false, 6],
  ['three', false, 0],
  ['one', false, 0],
  ['elsewhere', false, 0],
  ['unboundA', true, 0],
] as const)(
  'node 2 with the certificate "%s", binding required: %s, gets %i lanes',
  async (name, isRequired, count) => {
    const [one, two] = [await open(1, pems('one'), limits, isRequired), await open(2, pems(name))];
    introduce(one, 2, two);
    expect(await meet(one, two)).toBe(count);
    expect(new Set(one.refusals)).toEqual(new Set(count === 0 ? ['tls'] : []));
  },
);

it('a node that had an unbound certificate of its own cannot come with that of another', async () => {
  const [one, two] = [await open(1, pems('unboundA')), await open(2, pems('unboundB'))];
  introduce(one, 2, two);
  expect(await meet(one, two)).toBe(6);
  await two.network.close();
  await until(async () => lanes(one, 2).length === 0);
  const impostor = await open(2, pems('unboundA'));
  introduce(impostor, 1, one);
  await until(async () => impostor.refusals.length > 0 || lanes(impostor, 1).length > 0);
  expect([impostor.refusals[0], lanes(impostor, 1)]).toEqual(['tls', []]);
});
