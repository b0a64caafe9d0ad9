// KD1: the kind is not stored, so each way to create or decode a definition must derive it.

import { expect, it } from 'vitest';
import { Machine } from '../../../../src/engine/machine/index.ts';
import { definitionKey, isInParts } from '../../../../src/engine/state/index.ts';
import { bareInput, DEFAULTS, Replica, sagaInput } from '../machine/fixtures.ts';
import { CONTINUE, child, SUSPEND, Workflows } from './lineage-fixtures.ts';

const LARGE_INPUT = JSON.stringify({ name: 'w', data: 'AAAA'.repeat(8_000) });

it.each([
  { size: 'small', customData: undefined },
  { size: 'large', customData: LARGE_INPUT },
])('tells the two kinds of a $size workflow apart after a restart', ({ size, customData }) => {
  const node = new Replica();
  const input = (gid: string) =>
    bareInput(gid, { type: 'workflow', queryPrepared: 'http://app/', customData });
  const defaults = DEFAULTS;
  node.operate({ kind: 'prepareWorkflow', transaction: input('dtm'), defaults });
  node.operate({
    kind: 'startWorkflow',
    transaction: input('typed'),
    defaults,
    run: 'a',
    events: [],
  });
  expect(isInParts(node.state.get(definitionKey('typed'))!)).toBe(size === 'large');
  expect(node.get('dtm').definition.kind).toBe('dtmWorkflow');
  expect(node.get('typed').definition.kind).toBe('typedWorkflow');

  node.machine = new Machine({});
  const abort = (gid: string) =>
    node.operate({ kind: 'abort', gid, type: 'workflow', rollbackReason: '' });
  expect(abort('dtm')).toMatchObject({ kind: 'failure' });
  expect(abort('typed')).toMatchObject({ kind: 'success', status: 'aborting' });
});

it('a child and the next run of a typed workflow are typed', () => {
  expect(new Workflows(child('c'), SUSPEND).get('c').definition.kind).toBe('typedWorkflow');
  const { definition, state } = new Workflows(CONTINUE).get('g');
  expect([definition.kind, state.lineage?.generation]).toEqual(['typedWorkflow', 2]);
});

it.each(['saga', 'tcc', 'xa', 'msg'] as const)('the kind of a %s is its type', (type) => {
  const node = new Replica();
  node.prepare(sagaInput('g', 1, { type }));
  expect(node.get('g').definition.kind).toBe(type);
});
