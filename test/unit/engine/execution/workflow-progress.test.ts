// How the cluster stores a workflow's progress, and who gets to see it.

import { expect, it, vi } from 'vitest';
import { progressText } from '../../../../src/cli/commands/workflow-text.ts';
import type { View } from '../../../../src/cli/view.ts';
import type { Command } from '../../../../src/engine/commands/index.ts';
import { shownStatusOf } from '../../../../src/engine/descriptions/index.ts';
import { definitionKey, readTransactionSync } from '../../../../src/engine/state/index.ts';
import {
  publishedProgressOf,
  type WorkflowEvent,
} from '../../../../src/engine/transaction/index.ts';
import { decodeCommand, encodeCommand } from '../../../../src/engine/wire/index.ts';
import { detailView } from '../../../../src/server/admin/transaction-views.ts';
import { bareInput, DEFAULTS } from '../machine/fixtures.ts';
import { CONTINUE, SUSPEND, Workflows } from './lineage-fixtures.ts';

const progress = (value: unknown): WorkflowEvent => ({
  type: 'progress',
  data: JSON.stringify(value),
});
const step = (name: string): WorkflowEvent => ({ type: 'step', name, url: '', fingerprint: '' });
const LARGE = 'x'.repeat(16 * 1024 - 2);

it('raises the version once for each checkpoint that changes the value, and adds no row', () => {
  const node = new Workflows(progress('a'), SUSPEND);
  const versions = [['a'], ['b', 'a'], ['b', 'c'], ['c'], ['a']].map((values) => {
    node.work('g', [...values.map(progress), SUSPEND]);
    return publishedProgressOf(node.get('g'))?.version;
  });
  expect(versions).toEqual([1, 1, 2, 2, 3]);
  expect(node.get('g').definition.branches).toHaveLength(1);
});

it('CP6: publishes nothing after the rollback has begun', () => {
  const node = new Workflows(
    step('pay'),
    progress('before'),
    { type: 'fail', reason: 'failed: no' },
    progress('after'),
    SUSPEND,
  );
  expect(publishedProgressOf(node.get('g'))).toMatchObject({ data: '"before"', version: 1 });
});

it('writes a large value only when it changes, and keeps it through continue-as-new and the end', () => {
  const node = new Workflows(progress(LARGE), SUSPEND);
  const put = vi.spyOn(node.state, 'put');
  const result: WorkflowEvent = { type: 'result', name: 'pay', status: 'succeed', data: '' };
  node.work('g', [step('pay')], [result, progress(LARGE), SUSPEND]);
  expect(put).toHaveBeenCalled();
  expect(put.mock.calls.filter(([, bytes]) => bytes.length > 1_000)).toEqual([]);
  node.work('g', [CONTINUE]);
  expect(publishedProgressOf(node.get('g'))?.data).toHaveLength(16 * 1024);
  node.work('g', [progress('done'), { type: 'complete', result: '' }]);
  expect(publishedProgressOf(node.get('g'))).toMatchObject({ data: '"done"', version: 2 });
});

it("a reader does not join a large workflow's end with its earlier progress", () => {
  const node = new Workflows(step('pay'), progress('paying'), SUSPEND);
  const data = 'x'.repeat(300_000);
  node.work('g', [{ type: 'result', name: 'pay', status: 'succeed', data }, SUSPEND]);
  const before = node.state.get(definitionKey('g'));
  node.work('g', [progress('done'), { type: 'complete', result: '' }]);
  vi.spyOn(node.state, 'get').mockReturnValueOnce(before);
  const read = readTransactionSync(node.state, 'g', 'withPayloads');
  expect([read?.state.status, read && publishedProgressOf(read)?.data]).toEqual([
    'succeed',
    '"done"',
  ]);
});

it('TV1: shows the value only with the payloads, and a cancellation beside the status', () => {
  const node = new Workflows(progress('ann@example.com'), SUSPEND);
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: 'fraud' });
  const context = {
    nowMs: node.nowMs,
    isThrottled: () => false,
    holdOf: () => undefined,
    isQuarantined: false,
  };
  const detail = (payloads: boolean) => ({
    ...detailView(node.get('g'), context, { texts: true, payloads, fromRow: 0 }),
    index: 0,
  });
  const view = { when: () => 'now' } as Partial<View> as View;
  expect(JSON.stringify(detail(false))).not.toContain('ann@');
  expect([false, true].map((payloads) => progressText(detail(payloads), view))).toEqual([
    'version 1, now (--payloads shows it)',
    '"ann@example.com" (version 1, now)',
  ]);
  const statuses = ['aborting', 'failed'] as const;
  const { definition, state } = node.get('g');
  expect(
    statuses.map((status) => shownStatusOf({ definition, state: { ...state, status } }, 0)),
  ).toEqual(['aborting', 'cancelled']);
});

it('SW1: the signal of a start reaches the leader', () => {
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  const signal = { name: 'add#', data: '1', id: 'event' };
  const command: Command = {
    kind: 'operation',
    opId: { nodeId: 1, bootId: 1, seq: 1 },
    lowestOpenSeq: 1,
    request: {
      kind: 'startWorkflow',
      transaction,
      defaults: DEFAULTS,
      run: 'a',
      events: [],
      signal,
    },
  };
  expect(decodeCommand(encodeCommand(command))).toMatchObject({ request: { signal } });
});
