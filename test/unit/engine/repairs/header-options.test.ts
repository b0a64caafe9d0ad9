// The timeouts of single steps, and the limit of retries that parks.

import { expect, it } from 'vitest';
import { validateInput } from '../../../../src/engine/execution/index.ts';
import { isNotFinishedButIdle } from '../../../../src/engine/operations/wait-rule.ts';
import { saga } from '../../../support/scheduler-node.ts';
import { failingAt } from './operated-node.ts';

const parking = (limit: string) => ({
  retryIntervalS: 1,
  branchHeaders: { 'assent-park-after-retries': limit },
});
const timing = (list: string) => ({ branchHeaders: { 'Assent-Step-Timeouts': list, Own: 'x' } });

it('a call has its own timeout, or that of its step, or that of the transaction', async () => {
  const node = failingAt('');
  node.caller.answer = ({ url }) => ({ kind: url === 'http://s2/act' ? 'failure' : 'success' });
  await node.submit(saga('g', 2, { options: timing('02=30, 02.compensate=5') }));
  await node.clock.advance(100);
  expect(node.caller.written.map(({ call }) => call.timeoutMs)).toEqual([3000, 30_000, 5000, 3000]);
  expect(node.caller.written[0]?.call.headers).toEqual({ Own: 'x' });
});

it.each(['saga', 'msg'] as const)(
  'a parked %s is woken by an operator, but by no leader and no repeated submit',
  async (type) => {
    const node = failingAt('http://s1/act');
    const transaction = saga('g', 1, { type, options: parking('1') });
    await node.submit(transaction);
    await node.clock.advance(10_000);
    node.leadAgain();
    await node.submit(transaction);
    await node.clock.advance(10_000);
    expect(node.caller.written).toHaveLength(2);
    expect(isNotFinishedButIdle(node.committedNow('g')!, node.clock.nowMs)).toBe(true);
    node.repair({ action: 'retry' });
    await node.clock.advance(60_000);
    expect(node.caller.written).toHaveLength(4);
    node.caller.answer = () => ({ kind: 'success' });
    node.repair({ action: 'retry' });
    await node.clock.advance(50);
    expect(await node.status()).toBe('succeed');
  },
);

it('a refusal that arrives after the parking still rolls the saga back', async () => {
  const node = failingAt('');
  node.caller.answer = ({ op, branchId }) => {
    if (op === 'compensate') return { kind: 'success' };
    return branchId === '01' ? { kind: 'unknown' } : { kind: 'failure', afterMs: 100 };
  };
  await node.submit(saga('g', 2, { customData: '{"concurrent":true}', options: parking('0') }));
  await node.clock.advance(1000);
  expect(await node.statuses('g')).toEqual(['failed', 'succeed', 'prepared', 'succeed', 'failed']);
});

it.each<readonly [object, string]>([
  [{ options: parking('-1') }, 'must be an integer from 0'],
  [{ options: { ...parking('1'), retryLimit: 1 } }, 'cannot be combined'],
  [{ options: { ...parking('1'), timeoutToFailS: 1 } }, 'cannot be combined'],
  [{ options: parking('1'), type: 'workflow' as const }, 'not for a workflow'],
  [{ options: timing('01=0') }, 'must be like'],
  ...['1=5', '03=5', '01.confirm=5'].map(
    (list) => [{ options: timing(list) }, 'must name calls'] as const,
  ),
])('an option that could have no effect is refused: %j', (given, words) => {
  expect(JSON.stringify(validateInput(saga('g', 2, given)))).toContain(words);
});

it('a rollback after a parking undoes the step that an earlier leader started behind the refused one', async () => {
  const node = failingAt('');
  node.caller.answer = ({ branchId }) => ({
    kind: 'success',
    afterMs: branchId === '02' ? 1 : 2500,
  });
  const customData = '{"concurrent":true,"orders":{"2":[1]}}';
  await node.submit(saga('g', 3, { customData, options: parking('0') }));
  await node.clock.advance(10);
  expect(node.caller.sequence).toContain('action 03');
  node.caller.answer = ({ op, branchId }) => {
    if (op === 'compensate') return { kind: 'success' };
    return branchId === '01' ? { kind: 'unknown' } : { kind: 'failure', afterMs: 100 };
  };
  node.leadAgain();
  await node.clock.advance(10_000);
  expect(await node.status()).toBe('failed');
  expect(node.caller.sequence).toContain('compensate 03');
});
