// A job does what its operator was shown, or nothing.

import { describe, expect, it } from 'vitest';
import { REQUEST_PACE, TimeSlice } from '../../../../src/base/time-slice.ts';
import {
  advanceJob,
  JOB_FAILURES,
  jobOf,
  startJob,
} from '../../../../src/features/jobs/commands.ts';
import { JOBS_ENGINE } from '../../../../src/features/jobs/engine.ts';
import { previewJob } from '../../../../src/features/jobs/preview.ts';
import { Replica, result, sagaInput } from '../../engine/machine/fixtures.ts';
import { propose, repairContextOf, STEPS } from '../../engine/repairs/operated-replica.ts';

describe('a job with the members of its preview', () => {
  async function previewed(replica: Replica, filter: object) {
    replica.nowMs += 5;
    const { state } = replica;
    const reader = {
      get: async (key: string) => state.get(key),
      range: async (range: Parameters<typeof state.keys>[0]) =>
        state.keys(range).map((key) => [key, state.get(key)!] as const),
    };
    const order = { id: 'j', action: 'abort', filter, ratePerSecond: 10 } as const;
    const preview = await previewJob(
      () => reader,
      order,
      repairContextOf(replica),
      new TimeSlice({ monotonicMs: () => 0, after: () => expect.unreachable() }, REQUEST_PACE),
    );
    const { count, newestMs, notUndoneCount: notUndoneMax, members } = preview!;
    return (gids: string[]) => {
      const { index } = propose(replica, startJob, {
        ...order,
        total: count,
        countMax: count,
        newestMs,
        notUndoneMax,
        members,
      });
      propose(replica, advanceJob, { id: 'j', index, from: '', gids, to: null });
      return jobOf(state, 'j');
    };
  }

  it('J6: leaves one alone that has taken the place of another', async () => {
    const replica = new Replica({ features: [JOBS_ENGINE] });
    for (const gid of ['older', 'seen', 'healed']) replica.submit(sagaInput(gid, 1));
    for (const gid of ['seen', 'healed']) replica.advance(gid, 'submitted', [result(1, 'unknown')]);
    const run = await previewed(replica, { attemptsMin: 1 });
    replica.advance('healed', 'submitted', [result(1, 'success', { attempt: 2 })], {
      to: 'succeed',
    });
    replica.advance('older', 'submitted', [result(1, 'unknown')]);
    expect(run(['older', 'seen'])).toMatchObject({ done: 1, failed: 1 });
    expect(['older', 'seen'].map((gid) => replica.get(gid).state.status)).toEqual([
      'submitted',
      'aborting',
    ]);
    expect(JOB_FAILURES.newest(replica.state)).toMatchObject({ gid: 'older' });
    expect([...replica.state.values.keys()].filter((key) => key.includes('job-members\0'))).toEqual(
      [],
    );
  });

  it('J5: does not apply the warning for one saga to another', async () => {
    const replica = new Replica({ features: [JOBS_ENGINE] });
    for (const gid of ['warned', 'other']) replica.submit(sagaInput(gid, 3, { steps: STEPS }));
    replica.advance('warned', 'submitted', [result(1, 'success')]);
    const run = await previewed(replica, {});
    replica.advance('other', 'submitted', [result(1, 'success')]);
    expect(run(['other', 'warned'])).toMatchObject({ done: 1, failed: 1 });
    expect(replica.get('other').state.status).toBe('submitted');
  });
});
