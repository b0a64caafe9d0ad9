// The all-or-nothing cancellation of a workflow whose journal may lack a pivot.

import { expect, it } from 'vitest';
import { repairTransaction, suspendRestored } from '../../../../src/engine/admin/index.ts';
import { isHeld } from '../../../../src/engine/execution/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica } from '../machine/fixtures.ts';
import { HOUR_MS, restore } from '../machine/keyed-fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';
import { SUSPEND, Workflows } from './lineage-fixtures.ts';

const CANCEL = { kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' } as const;

/** The backup is taken as `g` begins to sleep, and released a day later. */
function restored(durationMs: number, ...beside: WorkflowEvent[]): Workflows {
  const node = new Workflows({ type: 'sleep', name: 'nap', durationMs }, ...beside, SUSPEND);
  const backupMs = node.nowMs;
  node.nowMs += DAY_MS;
  restore(node.state, backupMs, () => {
    propose(node, repairTransaction, { action: 'release', gid: 'g' });
  });
  return node;
}

it('PV6: only an operator rolls back what the old cluster may have paid', () => {
  const node = restored(HOUR_MS);
  expect(node.operate({ ...CANCEL, isAllOrNothing: true }).kind).toBe('error');
  expect(node.get('g').state.status).toBe('prepared');
  node.operate(CANCEL);
  expect(node.get('g').state).toMatchObject({
    status: 'prepared',
    lineage: { pendingCause: 'cancel' },
  });
  propose(node, repairTransaction, { action: 'abort', gid: 'g' });
  expect(node.get('g').state.status).toBe('aborting');
});

it('rolls back a workflow whose sleep has outlasted the old cluster', () => {
  const node = restored(2 * DAY_MS);
  node.operate({ ...CANCEL, isAllOrNothing: true });
  expect(node.get('g').state.status).toBe('aborting');
});

it('takes no sleep for evidence that races a shorter one', () => {
  const node = restored(2 * DAY_MS, { type: 'sleep', name: 'short', durationMs: HOUR_MS });
  expect(node.operate({ ...CANCEL, isAllOrNothing: true }).kind).toBe('error');
});

it('a pending cancellation waits for the release', () => {
  const pivot = { name: 'pay', url: 'http://pay/', fingerprint: '', body: '{}' };
  const node = new Workflows({ type: 'step', ...pivot, provider: { isPivot: true } });
  node.operate({ ...CANCEL, isAllOrNothing: true });
  restore(node.state, node.nowMs, () => {
    node.nowMs += 2 * DAY_MS;
    propose(node, suspendRestored, { gids: ['g'] });
  });
  propose(node, repairTransaction, {
    action: 'resolve-branch',
    gid: 'g',
    branchId: 'pay',
    op: 'action',
    outcome: 'refused',
  });
  expect([node.get('g').state.status, isHeld(node.get('g'))]).toEqual(['prepared', true]);
  propose(node, repairTransaction, { action: 'release', gid: 'g' });
  expect(node.get('g').state.status).toBe('aborting');
});

it.each([
  [true, 'prepared'],
  [undefined, 'aborting'],
] as const)('PV8: with isTimeoutAllOrNothing %s, a timeout leaves it %s', (option, status) => {
  const node = new Replica();
  const options = {
    timeoutToFailS: 7_200,
    extensions: option && { isTimeoutAllOrNothing: option },
  };
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/', options });
  const events = [{ type: 'sleep', name: 'nap', durationMs: HOUR_MS }, SUSPEND] as const;
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
  const backupMs = node.nowMs;
  node.nowMs += DAY_MS;
  restore(node.state, backupMs, () => {
    propose(node, repairTransaction, { action: 'release', gid: 'g' });
  });
  const decision = { to: 'aborting', reason: '', compensate: [] } as const;
  node.advance('g', 'prepared', [], decision);
  expect(node.get('g').state.status).toBe(status);
});

it('PV6: an all-or-nothing abort is refused if the old cluster may have paid', () => {
  const node = restored(HOUR_MS);
  const abort = { action: 'abort', gid: 'g', allOrNothing: true } as const;
  expect(() => propose(node, repairTransaction, abort)).toThrow('was restored');
  expect(node.get('g').state.status).toBe('prepared');
});
