// Corrections of stored headers, with the real machine and scheduler.

import { expect, it } from 'vitest';
import { saga } from '../../../helpers/scheduler-node.ts';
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

it.each([2, 100])('a saga of %i steps goes on at once with the new header', async (count) => {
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

it('a step without options gets a header of its own', async () => {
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
