// Every command of docs/operations works as it is written (lib/operations-page.ts says how a page is run).

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  commandsOf,
  MIGRATION_PAGE,
  operationsPages,
  PAGES_UNDER_LOAD,
  runPage,
} from '../lib/operations-page.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';

/** They share a cluster of three nodes, so each finds it as the one before has left it. */
const PAGES = [
  'README.md',
  'monitoring.md',
  '../configuration.md',
  'audit.md',
  'debugging.md',
  'egress.md',
  'credentials.md',
  'targets.md',
  'webhooks.md',
  'discovery.md',
  '../security.md',
  'registries.md',
  'etcd.md',
  'certificates.md',
  'repair.md',
  'unknown-outcome.md',
  'erasure.md',
  'tracing.md',
  'archive.md',
  '../deployment.md#Bootstrap',
  'backup.md',
  'restore.md',
  'lost-quorum.md',
];

it('no command of docs/operations is left out', { tags: 'smoke' }, () => {
  const run = [...PAGES, ...PAGES_UNDER_LOAD, MIGRATION_PAGE].filter(
    (page) => !page.startsWith('../'),
  );
  expect(run.flatMap(commandsOf).toSorted()).toEqual(
    operationsPages().flatMap(commandsOf).toSorted(),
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
    const tags = page === 'README.md' ? ['smoke'] : [];
    it(`work as ${page} shows them`, { tags }, () => runPage(cluster, page));
  }
});
