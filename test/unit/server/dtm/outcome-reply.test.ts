// A client pays in another way after the outcome `none`, so only a rollback may state it.

import { expect, it } from 'vitest';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';
import { factsOf } from '../../../../src/server/dtm/outcome-reply.ts';
import { SUSPEND, Workflows } from '../../engine/execution/lineage-fixtures.ts';
import { bareInput, Replica, sagaInput } from '../../engine/machine/fixtures.ts';

const STATUSES = ['prepared', 'submitted', 'succeed', 'aborting', 'failed'] as const;
const CALLBACK = { queryPrepared: 'http://app/' };
const INPUTS = {
  saga: sagaInput('g', 2),
  msg: sagaInput('g', 1, {
    type: 'msg',
    steps: [{ action: 'http://s/', compensate: '' }],
    ...CALLBACK,
  }),
  tcc: bareInput('g', { type: 'tcc' }),
  xa: bareInput('g', { type: 'xa' }),
  workflow: bareInput('g', { type: 'workflow', ...CALLBACK }),
};

function withoutStartedSteps(pattern: keyof typeof INPUTS | 'typed workflow'): Transaction {
  if (pattern === 'typed workflow') return new Workflows(SUSPEND).get('g');
  const node = new Replica();
  node.prepare(INPUTS[pattern]);
  return node.get('g');
}

it.each(['saga', 'msg', 'tcc', 'xa', 'workflow', 'typed workflow'] as const)(
  'a %s whose steps have not started has the outcome none only in a rollback',
  (pattern) => {
    const { definition, state } = withoutStartedSteps(pattern);
    const facts = STATUSES.map((status) => factsOf({ definition, state: { ...state, status } }));
    expect(facts).toEqual([
      { status: 'prepared', outcome: 'unknown' },
      { status: 'submitted', outcome: 'unknown' },
      { status: 'succeed', outcome: 'unknown' },
      { status: 'aborting', outcome: 'none' },
      { status: 'failed', outcome: 'none' },
    ]);
  },
);
