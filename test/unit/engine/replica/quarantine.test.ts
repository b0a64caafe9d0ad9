// When the scheduler may begin, on a restored state whose leader changes.

import { describe, expect, it } from 'vitest';
import { bootstrapCluster } from '../../../../src/engine/backup/index.ts';
import { type Leader, LeaderTasks } from '../../../../src/engine/replica/leader-tasks.ts';
import { Quarantine } from '../../../../src/engine/replica/quarantine.ts';
import {
  encodeRestorePoint,
  RESTORE_POINT_KEY,
  restorePointOf,
} from '../../../../src/engine/state/index.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import { Disk, sourceOf, TARGET, withSagas } from '../backup/fixture.ts';

/** The terms for which the scheduler begins, if the quarantine is released after `events`. */
async function termsBegun(events: (tasks: LeaderTasks) => void): Promise<readonly number[]> {
  const disk = new Disk();
  const source = sourceOf(withSagas('a'));
  await bootstrapCluster(disk, source, TARGET);
  return disk.asNode(async ({ store }) => {
    const terms: number[] = [];
    const task = {
      start: ({ term }: Leader) => {
        terms.push(term);
        return { stop: () => undefined };
      },
    };
    const fatal = (error: Error): void => {
      throw error;
    };
    const released = () => tasks.startWaiting();
    const quarantine = new Quarantine({ store, released, logger: SILENT, fatal });
    const tasks = new LeaderTasks([task], {
      isQuarantined: () => quarantine.isActive,
      admin: { isOutdated: false },
    } as never);
    quarantine.refresh();
    events(tasks);
    expect(terms).toEqual([]);
    store.apply.put(
      RESTORE_POINT_KEY,
      encodeRestorePoint({ ...restorePointOf(store.apply)!, isQuarantined: false }),
    );
    store.apply.commitBatch({ index: source.meta.index + 1, term: 9, timeMs: source.meta.timeMs });
    quarantine.refresh();
    return terms;
  });
}

describe('the release of a quarantine', () => {
  it('RA1: does not start the scheduler of a node that has stopped leading', async () => {
    const terms = await termsBegun((tasks) => {
      tasks.lead(8);
      tasks.stopLeading();
    });
    expect(terms).toEqual([]);
  });

  it('starts that of a node that leads again, for its new term', async () => {
    const terms = await termsBegun((tasks) => {
      tasks.lead(8);
      tasks.stopLeading();
      tasks.lead(9);
    });
    expect(terms).toEqual([9]);
  });
});
