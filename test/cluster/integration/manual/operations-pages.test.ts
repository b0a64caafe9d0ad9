// Every command of the operators' pages works as it is written (lib/operations-page.ts says how a page is run).

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  commandsOf,
  MIGRATION_PAGE,
  operationsPages,
  PAGES_UNDER_LOAD,
  runPage,
} from '../lib/operations-page.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';

/** The other commands of its page need machines of their own. */
const BOOTSTRAP = 'reference/deployment.md#Bootstrap';

/** They share a cluster of three nodes, so each finds it as the one before has left it. */
const PAGES = [
  'operations/upgrade.md#Check the cluster',
  'operations/upgrade.md#Rehearse under load',
  'operations/monitoring.md',
  'configuration.md',
  'reference/audit.md',
  'reference/debugging.md',
  'security.md#Restrict what the cluster calls',
  'security.md#Sign calls to your services',
  'reference/targets.md',
  'reference/webhooks.md',
  'reference/discovery.md',
  'security.md#Harden a cluster',
  'security.md#Tokens',
  'reference/registries.md',
  'reference/etcd.md',
  'operations/certificates.md',
  'operations/stuck-transactions.md#Repair a transaction',
  'operations/stuck-transactions.md#Settle an unknown outcome',
  'operations/stuck-transactions.md#Tell support what happened',
  'operations/pause.md',
  "security.md#Erase a customer's data",
  'reference/tracing.md',
  'reference/archive.md',
  BOOTSTRAP,
  'operations/restore.md#Back up the cluster',
  'operations/restore.md#Restore a backup',
  'operations/lost-quorum.md',
];

it('no command of docs/operations is left out', () => {
  const run = [...PAGES, ...PAGES_UNDER_LOAD, MIGRATION_PAGE].filter((page) => page !== BOOTSTRAP);
  const wholePages = new Set([...operationsPages(), ...run.map((page) => page.split('#')[0]!)]);
  expect(run.flatMap(commandsOf).toSorted()).toEqual(
    [...wholePages].flatMap(commandsOf).toSorted(),
  );
});

describe('the commands of docs/operations', { timeout: HANGS_AFTER_MS }, () => {
  let cluster: ScriptCluster;
  beforeAll(async () => {
    cluster = await ScriptCluster.create();
    await cluster.run('cluster/up.sh');
  }, HANGS_AFTER_MS);
  afterAll(() => cluster.destroy(), HANGS_AFTER_MS);

  for (const page of PAGES) {
    it(`work as ${page} shows them`, () => runPage(cluster, page));
  }
});
