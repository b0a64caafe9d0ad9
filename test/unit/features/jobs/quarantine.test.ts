// Operators repair a restored cluster before they release it.

import { expect, it, onTestFinished, vi } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import { bootstrapCluster } from '../../../../src/engine/backup/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { startJob } from '../../../../src/features/jobs/commands.ts';
import { JOBS_ENGINE } from '../../../../src/features/jobs/engine.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { Disk, sourceOf, TARGET } from '../../engine/backup/fixture.ts';
import { settled, startRestored } from '../../engine/backup/restored-replica.ts';
import { DAY_MS, Replica, sagaInput } from '../../engine/machine/fixtures.ts';

it('a job runs in the quarantine, and calls nobody', async () => {
  const clock = new ManualClock();
  const of = <T>(promise: Promise<T>) => settled(clock, promise);
  const pass = (ms: number) => of(new Promise<void>((resolve) => clock.after(ms, resolve)));
  const disk = new Disk();
  const old = new Replica();
  old.nowMs = clock.wallMs() - DAY_MS;
  old.submit(sagaInput('running', 1));
  const voters = TARGET.identity.voters.map((voter) => ({ ...voter, address: 'a:1' }));
  const identity = { ...TARGET.identity, voters };
  await bootstrapCluster(disk, sourceOf(old), { ...TARGET, identity });
  const call = vi.fn();
  const replica = await startRestored(disk, clock, call, [JOBS_ENGINE]);
  onTestFinished(() => of(replica.stop()));
  await pass(10);

  const by = { actor: CLUSTER_ACTOR };
  await of(replica.admin.propose(repairTransaction, { action: 'abort', gid: 'running' }, by));
  const order = {
    id: 'j',
    filter: {},
    ratePerSecond: 10,
    total: 1,
    newestMs: clock.wallMs(),
    countMax: 1,
    notUndoneMax: 0,
  };
  await of(replica.admin.propose(startJob, { ...order, action: 'force-stop' }, by));
  await pass(300);
  expect(await of(replica.coordinator.query('running'))).toMatchObject({
    value: { state: { status: 'failed' } },
  });
  expect(call).not.toHaveBeenCalled();
});
