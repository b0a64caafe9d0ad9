// The rule for endings after an exhausted pivot, and after a restore.

import { expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica } from '../machine/fixtures.ts';
import { HOUR_MS, restore } from '../machine/keyed-fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';
import { SUSPEND, Workflows } from './lineage-fixtures.ts';

const OPTIONS = { extensions: { isAllOrNothing: true } } as const;

it('an exhausted pivot leaves its workflow open', () => {
  const node = new Replica();
  const input = { type: 'workflow', queryPrepared: 'http://app/', options: OPTIONS } as const;
  const pivot = { name: 'pay', url: 'http://pay/', fingerprint: '', body: '{}' };
  const events = [{ type: 'step', ...pivot, provider: { isPivot: true } }] as const;
  const transaction = bareInput('g', input);
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: '0', events });
  const fail = { type: 'fail', reason: 'exhausted: step pay has no result' } as const;
  const checkpoint = { run: '0', seq: 2, known: 100, events: [fail] };
  node.operate({ kind: 'changeWorkflow', gid: 'g', change: { checkpoint }, rowsMax: 100 });
  expect(node.get('g').state.status).toBe('prepared');
});

it("PV6: a parent's rollback waits for a child that may have paid in the old cluster, until an abort", () => {
  const start = { gid: 'c', queryPrepared: undefined, customData: undefined, options: OPTIONS };
  const child: WorkflowEvent = { type: 'child', name: 'c', fingerprint: '', start };
  const node = new Workflows(child, SUSPEND);
  node.work('c', [{ type: 'sleep', name: 'nap', durationMs: HOUR_MS }, SUSPEND]);
  const backupMs = node.nowMs;
  node.nowMs += DAY_MS;
  restore(node.state, backupMs, () => {
    for (const gid of ['g', 'c']) propose(node, repairTransaction, { action: 'release', gid });
  });
  node.work('g', [{ type: 'fail', reason: 'failed: no' }, SUSPEND]);
  node.advance('g', 'aborting', []);
  expect(node.get('c').state).toMatchObject({
    status: 'prepared',
    lineage: { pendingCause: 'parentRollback' },
  });
  propose(node, repairTransaction, { action: 'abort', gid: 'g' });
  node.advance('g', 'aborting', []);
  expect(node.get('c').state.status).toBe('aborting');
});
