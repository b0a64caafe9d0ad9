// The children of a restored workflow whose parent an operator has rolled back (uncertain.ts U2).

import { expect, it } from 'vitest';
import { unparkedOnStatusChange } from '../../../../src/engine/execution/parking.ts';
import { notifyChildren } from '../../../../src/engine/execution/typed-workflows/children.ts';
import { isHeld, withHold } from '../../../../src/engine/execution/uncertain.ts';
import type { Transaction, WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { bareInput, DEFAULTS, Replica } from '../machine/fixtures.ts';

it('a child that has returned is rolled back with it, and a running one stays on hold', () => {
  const node = new Replica();
  const events = ['running', 'returned'].map((name): WorkflowEvent => {
    const start = { gid: name, queryPrepared: undefined, customData: undefined, options: {} };
    return { type: 'child', name, fingerprint: '', start };
  });
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'r', events });
  for (const [seq, ends] of [[], [{ type: 'complete', result: '' } as const]].entries()) {
    const checkpoint = { run: 'r', seq, known: 9, events: ends };
    node.operate({ kind: 'changeWorkflow', gid: 'returned', change: { checkpoint } });
  }
  node.operate({ kind: 'abort', gid: 'g', type: 'workflow', rollbackReason: '' });
  const saved = new Map<string, Transaction>();
  const table = {
    load: (gid: string) => withHold(node.get(gid), false, node.nowMs),
    loadIfIntact: (gid: string) => node.get(gid),
    save: (before: Transaction, after: Transaction) =>
      saved.set(after.state.gid, unparkedOnStatusChange(before, after)),
  };
  notifyChildren(
    { state: node.state, table: table as never, timeMs: node.nowMs, term: 1 },
    node.get('g'),
  );
  const children = ['running', 'returned'].map((gid) => saved.get(gid)!);
  expect(children.map(({ state }) => state.status)).toEqual(['aborting', 'aborting']);
  expect(children.map(isHeld)).toEqual([true, false]);
});
