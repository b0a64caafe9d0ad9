// The restart of a workflow that comes from a backup.

import { expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import { NEVER_MS } from '../../../../src/engine/transaction/index.ts';
import { ROWS_MAX, SUSPEND, Workflows } from '../execution/lineage-fixtures.ts';
import { DAY_MS } from '../machine/fixtures.ts';
import { HOUR_MS, keyedStep, restore } from '../machine/keyed-fixtures.ts';
import { propose } from './operated-replica.ts';

it.each([
  ['is sent', HOUR_MS, false],
  ['waits for an operator', 2 * DAY_MS, true],
])("a successor's payment %s if the backup is %i ms old", (_, ageMs, isParked) => {
  const node = new Workflows({ type: 'fail', reason: 'failed: no' }, SUSPEND);
  node.advance('g', 'aborting', [], { to: 'failed', reason: '' });
  const backupMs = node.nowMs;
  node.nowMs += ageMs;
  restore(node.state, backupMs, () => undefined);
  propose(node, repairTransaction, { action: 'restart', gid: 'g' });
  // The old cluster may have sent the same idempotency key right after the backup.
  const gid = 'g~restart-1';
  for (const [seq, events] of [[], [keyedStep('pay')]].entries()) {
    const checkpoint = { run: '1', seq, known: ROWS_MAX, events, isRestartable: true } as const;
    node.operate({ kind: 'changeWorkflow', gid, change: { checkpoint }, rowsMax: ROWS_MAX });
  }
  const { key, retryAtMs } = node.get(gid).state.branches[2] ?? {};
  expect([key?.sinceMs, retryAtMs === NEVER_MS]).toEqual([backupMs, isParked]);
});
