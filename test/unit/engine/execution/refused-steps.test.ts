// When the refusal of a saga's step without a compensation proves that nothing happened.

import { expect, it } from 'vitest';
import { effectsOf } from '../../../../src/engine/patterns/index.ts';
import { Replica, result, sagaInput } from '../machine/fixtures.ts';

it.each([
  ['the leader that accepted the saga leaves nothing', 1, []],
  ['a later leader leaves the step in doubt', 2, [{ gid: 'g', step: '01', state: 'in_doubt' }]],
])('SD1: a refusal to %s', (_title, term, effects) => {
  const node = new Replica();
  node.submit(sagaInput('g', 1, { steps: [{ action: 'http://bank/pay', compensate: '' }] }));
  node.term = term;
  node.advance('g', 'submitted', [result(1, 'failure', { term })]);
  expect(node.get('g').state.branches[1]?.status).toBe('failed');
  expect(effectsOf(node.get('g'))).toEqual(effects);
});
