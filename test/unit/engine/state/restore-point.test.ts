import { expect, it } from 'vitest';
import { encodeRestorePoint, RESTORE_POINT_KEY } from '../../../../src/engine/state/index.ts';
import { Replica, START_MS, sagaInput } from '../machine/fixtures.ts';

it('a restored cluster compensates all steps of an old saga, and only what may have run of a new one', () => {
  const replica = new Replica();
  replica.submit(sagaInput('old', 4));
  replica.state.put(
    RESTORE_POINT_KEY,
    encodeRestorePoint({ clusterId: 'c', index: 2, timeMs: START_MS, isQuarantined: true }),
  );
  replica.nowMs += 1;
  replica.operate({ kind: 'releaseQuarantine' });
  replica.submit(sagaInput('new', 4));
  const compensated = (gid: string) => {
    replica.advance(gid, 'submitted', [], { to: 'aborting', reason: 'timeout', compensate: [0] });
    return replica
      .get(gid)
      .state.branches.flatMap(({ isUndoRequired }, row) => (isUndoRequired ? [row] : []));
  };
  expect(compensated('old')).toEqual([0, 2, 4, 6]);
  expect(compensated('new')).toEqual([0]);
});
