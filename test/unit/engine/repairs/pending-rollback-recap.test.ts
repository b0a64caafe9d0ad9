// While a rollback waits for the outcome of a pivot, nobody knows whether it will undo anything.

import { expect, it } from 'vitest';
import { recapOf, rowStatesOf } from '../../../../src/engine/descriptions/index.ts';
import { freshProgress } from '../../../../src/engine/patterns/index.ts';
import type { BranchProgress, Transaction } from '../../../../src/engine/transaction/index.ts';
import { DAY_MS, START_MS } from '../machine/fixtures.ts';
import type { KeyedLeader } from '../scheduler/keyed-leader.ts';
import { runOn, stage } from './incidents.ts';

async function abortedAtPivot(): Promise<KeyedLeader> {
  const node = await stage({
    type: 'workflow',
    steps: ['plain', 'pivot'],
    isRefused: false,
    isUndoFailing: false,
    isCancelled: false,
    aftermath: 'none',
  });
  await node.outage(DAY_MS);
  node.repair({ action: 'abort', now: true });
  await runOn(node);
  expect(node.committedNow('g')?.state.status).toBe('aborting');
  return node;
}

function sentenceOf(node: KeyedLeader, stored: Transaction = node.committedNow('g')!): string {
  return recapOf(stored, rowStatesOf(stored, node.clock.nowMs).steps).sentence;
}

it.each([
  ['succeeded', 'Steps 01 and 02 were done and are NOT undone.'],
  ['refused', 'Step 01 was undone; 02 did not succeed; nothing remains.'],
] as const)('promises no compensation before the pivot is known as %s', async (outcome, end) => {
  const node = await abortedAtPivot();
  expect(sentenceOf(node)).toBe('Step 01 was done; 02 has no result yet.');

  const response = outcome === 'succeeded' ? '{}' : undefined;
  node.repair({ action: 'resolve-branch', branchId: '02', op: 'action', outcome, response });
  await runOn(node);
  expect(sentenceOf(node)).toBe(end);
});

it('promises no rollback of a child that has returned', async () => {
  const node = await abortedAtPivot();
  const { definition, state } = node.committedNow('g')!;
  const rows = (['join', 'child'] as const).map((op) => ({
    op,
    branchId: 'kid',
    url: '',
    payload: undefined,
  }));
  const fresh = freshProgress(START_MS, DAY_MS);
  const progress: BranchProgress[] = [
    { ...fresh, isUndoRequired: true, details: { child: 'c' } },
    { ...fresh, status: 'succeed', details: { child: 'c' } },
  ];
  const withChild = {
    definition: { ...definition, branches: [...definition.branches, ...rows] },
    state: { ...state, branches: [...state.branches, ...progress] },
  };
  expect(sentenceOf(node, withChild)).toBe('Steps 01 and kid were done; 02 has no result yet.');
});
