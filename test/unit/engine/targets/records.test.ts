// Which record of a target goes when operators have filled the catalog.

import { expect, it } from 'vitest';
import { changeTarget } from '../../../../src/engine/admin/index.ts';
import { TARGETS } from '../../../../src/engine/execution/index.ts';
import { OperatedNode } from '../repairs/operated-node.ts';

it('a new pause takes the place of a resumed target, and never that of a pause or a limit', () => {
  const node = new OperatedNode();
  const pause = (target: string) =>
    node.propose(changeTarget, { target, change: { kind: 'pause', forMs: null } });
  const change = { kind: 'limits', limits: { concurrency: 1 } } as const;
  node.propose(changeTarget, { target: 'limited:1', change });
  const { record } = pause('h1:1');
  for (let at = 2; at < TARGETS.countMax; at += 1) {
    const target = `h${at}:1`;
    TARGETS.put(node.state, target, { ...record, target, wasDirected: true });
  }
  const before = TARGETS.names(node.state);
  expect(() => pause('new:1')).toThrow('have a pause or limits');
  node.propose(changeTarget, { target: 'h7:1', change: { kind: 'resume' } });
  pause('new:1');
  expect(TARGETS.names(node.state)).toEqual([...before.filter((one) => one !== 'h7:1'), 'new:1']);
});

it('a target that has only a paused path keeps its place', () => {
  const node = new OperatedNode();
  const change = { kind: 'pause', forMs: null } as const;
  const { record } = node.propose(changeTarget, { target: 'h0:1', change });
  const { pause, limits, backMs } = record;
  const paths = [{ path: '/mail', pause, limits, backMs }];
  for (let at = 1; at < TARGETS.countMax; at += 1) {
    const target = `h${at}:1`;
    TARGETS.put(node.state, target, { ...record, target, pause: null, paths, wasDirected: true });
  }
  expect(() => node.propose(changeTarget, { target: 'new:1', change })).toThrow(
    'have a pause or limits',
  );
});
