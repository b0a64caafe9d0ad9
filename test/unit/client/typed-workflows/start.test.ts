// Starting a workflow without a worker, and naming its steps after ids.

import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { createWorkflow, GidTakenError, stepName } from '../../../../src/client/index.ts';
import { undoable, world } from './world.ts';

const payout = createWorkflow({
  name: 'payout',
  input: z.array(z.string()),
  async run(flow, sellers) {
    for (const seller of sellers) await flow.call(stepName('pay', seller), undoable('pay', seller));
    return sellers.length;
  },
});
const OPTIONS = { callback: 'http://program/assent', gid: 'g' };

describe('client.startWorkflow', () => {
  it('runs it once, in a worker that comes later, however often it is started', async () => {
    const at = await world();
    const client = at.cluster.newClient();
    const sellers = ['acct_1aB', 'acct_1Ab', 'ann@example.com'];
    const start = (input: string[]) => at.cluster.run(client.startWorkflow(payout, input, OPTIONS));
    await start(sellers);
    await at.cluster.skip('1m');
    at.deploy(payout);
    expect(await at.cluster.run((await start(sellers)).result())).toBe(3);
    await start(sellers);
    await expect(start(['other'])).rejects.toThrow(GidTakenError);
    expect(at.calls()).toEqual(sellers.map((seller) => `action ${stepName('pay', seller)}`));
  });

  it.each<[unknown, object, string]>([
    [[7], OPTIONS, 'the input of workflow payout is invalid'],
    [[], { gid: 'g' }, 'callback'],
    [[], { ...OPTIONS, lables: {} }, 'lables'],
  ])('starts nothing with %j and %j', async (input, options, message) => {
    const { cluster } = await world();
    const client = cluster.newClient();
    await expect(client.startWorkflow(payout, input as never, options as never)).rejects.toThrow(
      message,
    );
    expect(await cluster.run(client.query('g'))).toBeUndefined();
  });
});

describe('stepName', () => {
  it('keeps its stored form', () => {
    expect([7, 7n, 'a-1.b', 'Ann@x.org'].map((id) => stepName('pay', id))).toEqual([
      'pay:7',
      'pay:7',
      'pay:a-1.b',
      'pay:Ann_x.org:19f3928b7f1b702fc2e30098d89cb4e4',
    ]);
  });

  it('gives valid names that differ even without their case', () => {
    const long = 'x'.repeat(58);
    const ids = [
      '',
      'a',
      'A',
      'a b',
      'a_b',
      'a:b',
      'é',
      'è',
      '\ud800',
      '\ud801',
      long,
      `${long}x`,
      `${long}y`,
    ];
    const names = [...ids, stepName('p', 'A').slice(2)].map((id) => stepName('p'.repeat(40), id));
    for (const name of names) expect(name).toMatch(/^[A-Za-z][\w.:-]{0,99}$/);
    expect(new Set(names.map((name) => name.toLowerCase())).size).toBe(names.length);
  });

  it.each([
    ['pay', undefined, 'id'],
    ['pay', 2 ** 53, 'id'],
    ['a:b', 'c', 'prefix'],
  ])('rejects %s with %s', (prefix, id, option) => {
    expect(() => stepName(prefix, id as never)).toThrow(option);
  });
});
