// The signals of operators in the queue of a repeatable one (signal-slots.ts SS1).

import { expect, it } from 'vitest';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { pendingSignals } from '../../../../src/engine/patterns/index.ts';
import { encodeRestorePoint, RESTORE_POINT_KEY } from '../../../../src/engine/state/index.ts';
import { payloadBytes, type WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica } from '../machine/fixtures.ts';

const WAIT: WorkflowEvent = { type: 'wait', name: 'plan#1', durationMs: DAY_MS };

function workflow(...events: WorkflowEvent[]) {
  const node = new Replica();
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events });
  return {
    node,
    byOperator: (data: string) => {
      const input = JSON.stringify({ gid: 'g', name: 'plan', data, rowsMax: 99 });
      const requester = { actor: CLUSTER_ACTOR, reason: '' };
      node.operate({ kind: 'directive', name: 'signalWorkflow', input, ...requester });
    },
    queue: () =>
      pendingSignals(node.get('g')).map(({ name, row }) => {
        const { branches, payloads } = node.get('g').definition;
        return `${name} ${Buffer.from(payloadBytes(payloads[branches[row]!.payload!]!)).toString()}`;
      }),
  };
}

it('one that came before anything showed it as repeatable stays ahead of later ones', () => {
  const { node, byOperator, queue } = workflow();
  byOperator('"old"');
  const change = { kind: 'changeWorkflow', gid: 'g' } as const;
  node.operate({ ...change, change: { signal: { name: 'plan#', id: 'a', data: '"new"' } } });
  node.operate({
    ...change,
    change: { checkpoint: { run: 'r', seq: 2, known: 1, events: [WAIT] } },
  });
  expect(queue()).toEqual(['plan#1 "old"', 'plan#2 "new"']);
});

it('one that is sent again after a restore beats the timeout, as it may have in the old cluster', () => {
  const { node, byOperator, queue } = workflow(WAIT, { type: 'suspend', retries: [] });
  const origin = { clusterId: 'old', index: node.index, timeMs: node.nowMs, isQuarantined: true };
  node.state.put(RESTORE_POINT_KEY, encodeRestorePoint(origin));
  node.nowMs += 3 * DAY_MS;
  byOperator('"lost"');
  expect(queue()).toEqual(['plan#1 "lost"']);
});

it('SS3: the queue takes a quarter of the rows, so a wait can still be recorded', () => {
  const { node, queue } = workflow();
  const request = { kind: 'changeWorkflow', gid: 'g', rowsMax: 8 } as const;
  const kinds = ['a', 'b', 'c'].map(
    (id) => node.operate({ ...request, change: { signal: { name: 'plan#', id, data: '1' } } }).kind,
  );
  expect(kinds).toEqual(['success', 'success', 'error']);
  expect(queue()).toEqual(['plan#1 1', 'plan#2 1']);
  const checkpoint = { run: 'r', seq: 2, known: 3, events: [WAIT] };
  expect(node.operate({ ...request, change: { checkpoint } }).kind).toBe('success');
});
