// Corrections of stored headers, with the real machine and scheduler.

import { expect, it } from 'vitest';
import { saga } from '../../../support/scheduler-node.ts';
import { KEYED, keyedInput } from '../machine/keyed-fixtures.ts';
import { KeyedLeader, UNKNOWN } from '../scheduler/keyed-leader.ts';
import { OperatedNode } from './operated-node.ts';

const EDIT = { action: 'edit-headers' } as const;

/** Its services accept only the key `new`. */
async function stuck(stepCount: number, steps?: readonly { headers?: Record<string, string> }[]) {
  const node = new OperatedNode();
  node.caller.answer = ({ headers }) => ({
    kind: Object.values(headers).includes('old') ? 'unknown' : 'success',
  });
  node.lead();
  const branchHeaders = { 'X-Key': 'old', 'X-Other': 'stays' };
  const options = { branchHeaders, ...(steps && { extensions: { steps } }) };
  await node.submit(saga('g', stepCount, { options }));
  await node.clock.advance(50);
  const lastSent = (id: string) =>
    node.caller.written.findLast(({ call }) => call.branchId === id)?.call.headers;
  return { node, lastSent };
}

it.each([2, 100])('RH2: a saga of %i steps goes on at once with the new header', async (count) => {
  const { node, lastSent } = await stuck(count);
  expect(node.repair({ ...EDIT, headers: { 'x-key': 'new' } }).summary).not.toContain('new');
  await node.clock.advance(900);
  expect(lastSent('01')).toEqual({ 'x-key': 'new', 'X-Other': 'stays' });
  expect(await node.status()).toBe('succeed');
  expect(() => node.repair({ ...EDIT, headers: { a: 'b' } })).toThrow('has ended');
});

it("a step's own header changes only if the step is named, and survives a new leader", async () => {
  const own = (key: string) => ({ headers: { 'X-Key': key } });
  const { node, lastSent } = await stuck(3, [own('old'), own('of another service'), {}]);
  const { warnings } = node.repair({ ...EDIT, headers: { 'X-Key': null } });
  expect(warnings).toEqual([expect.stringContaining('2 branches (01, 02)')]);
  await node.clock.advance(50);
  expect(await node.status()).toBe('submitted');
  node.repair({ ...EDIT, branchId: '01', headers: { 'X-Key': 'new' } });
  node.leadAgain();
  await node.clock.advance(900);
  expect(['01', '02', '03'].map((id) => lastSent(id)?.['X-Key'])).toEqual([
    'new',
    'of another service',
    undefined,
  ]);
});

it('RH1: a step without options gets a header of its own', async () => {
  const { node, lastSent } = await stuck(2);
  node.repair({ ...EDIT, branchId: '01', headers: { 'X-Key': 'new' } });
  await node.clock.advance(50);
  expect(['01', '02'].map((id) => lastSent(id)?.['X-Key'])).toEqual(['new', 'old']);
});

it('is refused for an unknown step, beyond the limits, and to an operator', async () => {
  const { node } = await stuck(2);
  const many = Object.fromEntries(Array.from({ length: 63 }, (_, at) => [`h${at}`, '']));
  expect(() => node.repair({ ...EDIT, branchId: '03', headers: { a: 'b' } })).toThrow('2 steps');
  expect(() => node.repair({ ...EDIT, headers: many })).toThrow('at most 64');
  expect(() => node.repair({ ...EDIT, headers: { a: 'b'.repeat(8_190) } })).toThrow('8192 bytes');
  node.actor = { ...node.actor, roles: ['operator'] };
  expect(() => node.repair({ ...EDIT, headers: { a: 'b' } })).toThrow('payload:read');
});

it("the name of a step's own header goes to all other services only by force", async () => {
  const { node, lastSent } = await stuck(2, [{ headers: { Authorization: 'old' } }, {}]);
  const edit = { ...EDIT, headers: { authorization: 'secret' } };
  expect(() => node.repair(edit)).toThrow('belongs to branch 01');
  expect(() => node.repair({ ...edit, branchId: '01', op: 'action' })).toThrow('op is only for');
  node.repair({ ...edit, force: true });
  await node.clock.advance(50);
  node.repair({ ...EDIT, branchId: '01', headers: { Authorization: null, 'X-Key': 'new' } });
  await node.clock.advance(50);
  expect(lastSent('02')).toMatchObject(edit.headers);
});

it('a key that a program has stored as a header changes only by force once it may be used', async () => {
  const { node } = await stuck(2);
  const edit = { ...EDIT, headers: { 'Idempotency-Key': 'other' } };
  expect(() => node.repair({ ...edit, branchId: '01' })).toThrow('may have taken effect');
  expect(node.repair({ ...edit, branchId: '01', force: true }).changed).toBe(true);
});

it('RH3: a keyed call of unknown outcome gets other headers only by force, and keeps its key', async () => {
  const input = keyedInput([KEYED, KEYED], { options: { branchHeaders: { Account: 'a' } } });
  const node = await new KeyedLeader().start(input, { 'action 01': UNKNOWN });
  for (const more of [
    { headers: { account: 'b' } },
    { headers: { Account: null } },
    { branchId: '01', headers: { 'Content-Type': 'text/plain' } },
  ])
    expect(() => node.repair({ ...EDIT, ...more })).toThrow('branch 01 may have taken effect');
  expect(node.repair({ ...EDIT, branchId: '02', headers: { Account: 'b' } }).changed).toBe(true);
  await node.settle();
  node.repair({ ...EDIT, headers: { Account: 'c' }, force: true });
  await node.settle();
  expect(node.caller.written.at(-1)?.call.headers).toMatchObject({ Account: 'c' });
  expect(new Set(node.keys).size).toBe(1);
});

it.each([
  [{}, 'idempotency-key'],
  [{ header: 'Request-Id' }, 'REQUEST-ID'],
])('the header of the key cannot be edited, even by force: %j', async (provider, name) => {
  const input = keyedInput([{ provider, compensateProvider: provider }]);
  const node = await new KeyedLeader().start(input, { 'action 01': UNKNOWN });
  for (const branchId of [undefined, '01']) {
    const edit = { ...EDIT, branchId, headers: { [name]: 'mine' }, force: true };
    expect(() => node.repair(edit)).toThrow('carries the idempotency key of branch 01');
  }
});
