// A queued run has no record yet, so its placeholder must have the kind that the run will get.

import { expect, it } from 'vitest';
import { RUN_NOT_STARTED } from '../../../../src/engine/execution/index.ts';
import { triggerSchedule } from '../../../../src/features/schedules/commands.ts';
import { declarationOf, ID, ScheduledReplica } from './fixture.ts';

function queuedWorkflow() {
  const node = new ScheduledReplica();
  const { template } = declarationOf();
  node.declare({
    type: 'workflow',
    template: { ...template, type: 'workflow', steps: [], queryPrepared: 'http://app/' },
  });
  return { node, gid: node.propose(triggerSchedule, { id: ID, requestId: 'a', hash: 'a' }) };
}

it('refuses a signal to a queued workflow because it has not started', () => {
  const { node, gid } = queuedWorkflow();
  const change = { signal: { name: 'go', data: '' } };
  const result = node.operate({ kind: 'changeWorkflow', gid, change, rowsMax: undefined });
  expect(result).toHaveProperty('message', expect.stringContaining(RUN_NOT_STARTED));
});

it('KD1: stores a workflow that is cancelled in the queue as a typed one', () => {
  const { node, gid } = queuedWorkflow();
  node.operate({ kind: 'abort', gid, type: 'workflow', rollbackReason: '' });
  const { definition, state } = node.get(gid);
  expect([definition.kind, state.status]).toEqual(['typedWorkflow', 'failed']);
});
