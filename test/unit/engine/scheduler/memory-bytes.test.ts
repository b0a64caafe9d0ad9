// What counts towards the bound on memory: everything in a transaction that somebody else sizes.

import { expect, test } from 'vitest';
import { createPatterns } from '../../../../src/engine/patterns/index.ts';
import { memoryBytesOf } from '../../../../src/engine/scheduler/run.ts';
import { NODE_DEFAULTS, SchedulerNode, saga } from '../../../support/scheduler-node.ts';

const MIB = 1024 * 1024;
const long = 'x'.repeat(MIB);

function bytesOf(over: Parameters<typeof saga>[2], steps = 1): number {
  const at = { timeMs: 1_800_000_000_000, term: 1, submitted: true };
  const created = createPatterns().saga?.create(saga('g', steps, over), NODE_DEFAULTS, at);
  return created === undefined ? 0 : memoryBytesOf(created);
}

test.each([
  ['payloads', { payloads: [new Uint8Array(MIB)] }],
  ['custom_data', { customData: JSON.stringify({ note: long }) }],
  ['URLs of steps', { steps: [{ action: `http://a/${long}`, compensate: '' }] }],
  ['the URL of its client', { queryPrepared: `http://a/${long}` }],
  ['headers of branches', { options: { branchHeaders: { 'x-tenant': long } } }],
])('%s count', (_name, over) => {
  expect(bytesOf({})).toBeLessThan(10_000);
  expect(bytesOf(over)).toBeGreaterThanOrEqual(MIB);
});

test('rows count, whatever they carry', () => {
  expect(bytesOf({}, 5000)).toBeGreaterThan(2_000_000);
});

test('what services answered counts as well', async () => {
  const node = new SchedulerNode();
  node.caller.answer = () => ({ kind: 'unknown', detail: 'y'.repeat(1000) });
  await node.submit(saga('g', 1));
  node.lead();
  await node.clock.advance(60_000);
  const transaction = node.committedNow('g');
  expect(transaction && memoryBytesOf(transaction)).toBeGreaterThan(bytesOf({}) + 2000);
});
