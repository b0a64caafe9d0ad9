import { expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import { isUncertain } from '../../../../src/engine/execution/uncertain.ts';
import { Replica, sagaInput } from '../machine/fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';

it('U1: a decision that an operator took in the old cluster is no release in the restored one', () => {
  const replica = new Replica();
  replica.submit(sagaInput('g', 2));
  propose(replica, repairTransaction, { action: 'abort', gid: 'g' });
  const aborted = replica.get('g');
  const { atMs } = aborted.state.repairs![0]!;
  const isUncertainAfterBackupAt = (timeMs: number) =>
    isUncertain({ clusterId: 'old', index: 2, timeMs, isQuarantined: true }, aborted);
  expect([atMs - 1, atMs, atMs + 1].map(isUncertainAfterBackupAt)).toEqual([false, true, true]);
});
