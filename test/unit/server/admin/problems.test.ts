// The sources of the list of problems, and its alerts, on a real replica in memory.

import assert from 'node:assert/strict';
import { expect, it, onTestFinished } from 'vitest';
import type { Leader, LocalReplica } from '../../../../src/engine/replica/index.ts';
import { problemAlertsTask } from '../../../../src/server/admin/problems/alerts.ts';
import { ALERT_PROBLEMS } from '../../../../src/server/admin/problems/deliveries.ts';
import {
  PATIENCE_MS,
  TARGET_PROBLEMS,
  transactionProblems,
} from '../../../../src/server/admin/problems/engine.ts';
import { KEY_PROBLEMS } from '../../../../src/server/admin/problems/keys.ts';
import { QUEUE_PROBLEMS } from '../../../../src/server/admin/problems/queues.ts';
import type { ProblemSource } from '../../../../src/server/admin/problems/source.ts';
import { MemoryCluster } from '../../../../src/testing/cluster.ts';
import { ALERT } from '../../../support/alert.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { operatorOf } from '../../client/typed-workflows/operator.ts';
import { S, status, world } from '../../client/typed-workflows/world.ts';

const STUCK = transactionProblems(PATIENCE_MS);

async function shop() {
  const at = await world();
  const { cluster } = at;
  assert(cluster instanceof MemoryCluster);
  const replica = cluster.node.replica!;
  return {
    ...at,
    replica,
    operator: operatorOf(at),
    submit: (gid: string, step = {}, options = {}) =>
      cluster.run(
        cluster.client
          .saga({ gid, ...options })
          .add({ action: `${S}/pay`, compensate: '', ...step })
          .submit(),
      ),
    listed: async (source: ProblemSource) =>
      (await source.check(replica))?.problems.map(({ kind, severity }) => `${severity} ${kind}`),
  };
}

it('the patience begins with the first error, and an ongoing response is no error', async () => {
  const { cluster, answers, submit, listed } = await shop();
  answers.set('/pay', status(425));
  await submit('g');
  await cluster.skip('10m');
  expect(await listed(STUCK)).toEqual(['warning transactions_stuck']);
  answers.set('/pay', status(503));
  await cluster.skip('4m');
  expect(await listed(STUCK)).toEqual(['warning transactions_stuck']);
  await cluster.skip('2m');
  expect(await listed(STUCK)).toEqual(['problem transactions_stuck']);
});

it('a pivot in doubt is a problem at once, and opens an alert', async () => {
  const { cluster, replica, answers, submit, listed } = await shop();
  answers.set('/pay', status(502));
  await submit('g', { pivot: true });
  await cluster.skip('20s');
  expect(await listed(STUCK)).toEqual(['problem transactions_stuck']);
  await cluster.skip('1s');
  expect(replica.alerts?.list()).toMatchObject([{ errorKind: 'outcome_unknown', gids: ['g'] }]);
});

it('a pause, and what waits for it, is a warning', async () => {
  const { cluster, operator, submit, listed } = await shop();
  await operator.pause();
  await submit('g');
  await cluster.skip('10m');
  expect([await listed(STUCK), await listed(TARGET_PROBLEMS)]).toEqual([
    ['warning transactions_stuck'],
    ['warning target_paused'],
  ]);
});

it('a call that has failed before the pause of its target is a warning too', async () => {
  const { cluster, answers, operator, submit, listed } = await shop();
  answers.set('/pay', status(503));
  await submit('g');
  await cluster.skip('10m');
  await operator.pause();
  await cluster.skip('2s');
  expect(await listed(STUCK)).toEqual(['warning transactions_stuck']);
  await operator.resume();
  await cluster.skip('2s');
  expect(await listed(STUCK)).toEqual(['problem transactions_stuck']);
});

it('a call that waits behind an open circuit breaker is a problem', async () => {
  const { cluster, replica, operator, submit, listed } = await shop();
  // The network in memory has no breakers, so a pause holds the call back in their place.
  await operator.pause();
  await submit('g');
  await cluster.skip('10m');
  const context = replica.monitor.queryContext();
  replica.monitor.queryContext = () => ({ ...context, holdOf: () => ({ kind: 'circuit_open' }) });
  expect(await listed(STUCK)).toEqual(['problem transactions_stuck']);
});

it('a blocked concurrency key is a warning, and a kept key is a problem', async () => {
  const { cluster, answers, operator, submit, listed } = await shop();
  answers.set('/pay', status(425));
  for (const gid of ['holder', 'waiter']) await submit(gid, {}, { concurrencyKey: 'k' });
  expect(await listed(KEY_PROBLEMS)).toEqual([]);
  await cluster.skip('2m');
  expect(await listed(KEY_PROBLEMS)).toEqual(['warning key_blocked']);
  await operator.repair('holder', 'force-stop');
  expect(await listed(KEY_PROBLEMS)).toEqual(['problem key_kept']);
});

it.each([
  [{ delivery: 'failed' }, ['warning alert_undelivered']],
  [{ delivery: 'failed', endedMs: 1 }, undefined],
  [{ delivery: 'noWebHook' }, undefined],
] as const)('an alert with %j is listed as %j', async (fields, expected) => {
  const { replica, listed } = await shop();
  replica.alerts!.list = () => [{ ...ALERT, ...fields }];
  expect(await listed(ALERT_PROBLEMS)).toEqual(expected);
});

it("an area's alerts stay open while its check fails, and end when it is healthy", async () => {
  const { cluster, replica } = await shop();
  const kept = { kind: 'key_kept', severity: 'problem', message: 'A key is kept.' } as const;
  let check: ProblemSource['check'] = () => ({ message: '', problems: [kept] });
  const source: ProblemSource = { area: 'keys', check: (one) => check(one) };
  const clock = new ManualClock();
  const task = problemAlertsTask(
    [source],
    () => replica,
    () => 1_000,
  ).start({ clock } as unknown as Leader);
  onTestFinished(() => task.stop());
  async function openAfterSomeChecks() {
    for (let count = 0; count < 4; count++) {
      await clock.advance(10_000);
      await cluster.skip('1m');
    }
    const alerts = replica.alerts?.list() ?? [];
    return alerts.filter(({ endedMs }) => endedMs === null).map(({ errorKind }) => errorKind);
  }

  expect(await openAfterSomeChecks()).toEqual(['key_kept']);
  check = () => Promise.reject(new Error('unreadable'));
  expect(await openAfterSomeChecks()).toEqual(['key_kept', 'check_failed']);
  check = () => undefined;
  expect(await openAfterSomeChecks()).toEqual([]);
});

it.each([
  ['checkBack', 'shop-db', true],
  ['checkBack', 'db:1f', false],
  ['workflow', 'shop-db', false],
])('whether a %s for %s without a worker advises an edit: %s', async (kind, name, isAdvised) => {
  const work = [{ kind, name, count: 1, oldestWaitMs: 60_000, workerCount: 0 }];
  const queues = { live: () => Promise.resolve([{ name: 'shop', work }]) };
  const report = await QUEUE_PROBLEMS.check({ queues } as unknown as LocalReplica);
  expect(
    report?.problems.map((one) => [one.kind, one.message.includes('assent txn edit')]),
  ).toEqual([['no_worker', isAdvised]]);
});
