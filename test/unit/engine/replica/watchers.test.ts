// Settings, tokens and pauses are kept in memory by watchers, which must not miss what comes in a snapshot.

import { expect, it } from 'vitest';
import { changeSettings, SETTINGS_HISTORY } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { DEFAULTS, sagaInput } from '../machine/fixtures.ts';
import { Cluster } from './simulated-cluster.ts';

it('a watcher hears of a change that reaches its node only in a snapshot', async () => {
  const cluster = await new Cluster(3, 5).start();
  const [leader, behind] = [cluster.replica(0), cluster.replica(2)];
  const { generation } = behind.store;
  let heard: unknown;
  behind.admin.watch(SETTINGS_HISTORY, (state) => {
    heard = SETTINGS_HISTORY.newest(state)?.values;
  });
  for (const { nodeId } of cluster.hosts) {
    cluster.network.cut(nodeId, behind.identity.nodeId);
    cluster.network.cut(behind.identity.nodeId, nodeId);
  }
  const values = { 'logging.level': 'debug' };
  const given = leader.admin.propose(
    changeSettings,
    { basedOn: 0, values },
    { actor: CLUSTER_ACTOR },
  );
  // These push the change out of the leader's log.
  for (let at = 0; at < 30; at += 1) {
    const transaction = sagaInput(`later${at}`, 20);
    void leader.coordinator.execute({ kind: 'prepare', transaction, defaults: DEFAULTS }, 5_000);
    await cluster.run(200);
  }
  expect(await given).toMatchObject({ kind: 'done' });
  expect(heard).toBeUndefined();
  cluster.network.healAll();
  await cluster.run(3_000);
  expect(behind.store.generation).toBeGreaterThan(generation);
  expect(heard).toEqual(values);
});
