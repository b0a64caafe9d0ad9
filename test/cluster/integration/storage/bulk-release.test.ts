// An operator releases sleeping workflows after a restore, with the command line.

import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { createClient, createWorkflow, typed } from '../../../../src/client/index.ts';
import { assent } from '../../../support/command.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { restoredNode } from '../../../support/restored-node.ts';
import { v1At } from '../../../support/v1.ts';
import { timeless, wordingOf } from '../../../support/wording.ts';

const DAY_MS = 86_400_000;
const subscription = createWorkflow({
  name: 'subscription',
  input: typed<{ waits: boolean }>(),
  signals: { plan: typed<string>() },
  async run(flow, { waits }) {
    await flow.step('charge', () => 1, { compensate: false });
    await (waits ? flow.waitFor('plan', { timeout: '30d' }) : flow.sleep('month', '30d'));
  },
});

async function backUpSleepers(file: string): Promise<void> {
  const old = await LocalCluster.create({ nodes: 1 });
  const { url } = old.node(1);
  const client = createClient({ endpoints: [url] });
  const server = createServer((request, response) => {
    void worker
      .serveCallback(request.url ?? '')
      .then(({ status, body }) => response.writeHead(status).end(body));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const callback = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const worker = client.worker({ callback, workflows: [subscription] });
  try {
    await old.startAll();
    for (const gid of ['sleeps', 'waits'])
      await worker.start(subscription, { waits: gid === 'waits' }, { gid });
    for (const gid of ['sleeps', 'waits']) {
      await expect
        .poll(async () => (await assent(`txn explain ${gid}`, { ASSENT_ENDPOINTS: url })).stdout)
        .toMatch(/month|plan/);
    }
    await expect(v1At(url)('POST /v1/jobs', { action: 'release', all: true })).rejects.toThrow(
      'was not restored',
    );
    expect(await assent(`backup save ${file}`, { ASSENT_ENDPOINTS: url })).toMatchObject({
      code: 0,
    });
  } finally {
    await worker.close();
    server.close().closeAllConnections();
    await old.destroy();
  }
}

it('a job releases those that slept, and those that wait only when it is told to', async () => {
  const scratch = mkdtempSync(join(tmpdir(), 'assent-release-'));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  await backUpSleepers(join(scratch, 'backup'));
  const cluster = await restoredNode(join(scratch, 'backup'));
  onTestFinished(() => cluster.destroy());
  const { url } = cluster.node(1);
  const v1 = v1At(url);
  const cli = async (line: string): Promise<string> => {
    const { stdout, stderr } = await assent(line, { ASSENT_ENDPOINTS: url });
    return (stdout + stderr).replace(/\s+/g, ' ');
  };
  const uncertain = async (): Promise<readonly string[]> =>
    (await v1('GET /v1/quarantine', {})).unfinished
      .flatMap((one) => (one.uncertain ? [one.gid] : []))
      .sort();

  const ownRelease = '"assent txn release"';
  expect(await cli('txn explain sleeps')).toContain(ownRelease);
  const preview = await cli('txn release --name subscription --dry-run');
  expect(timeless(preview)).toMatchInlineSnapshot(
    `"2 transactions match, and 1 will be released, in about SPAN. For 1 that is not possible. Cancellations, signals and repairs after TIME are lost: repeat them first, or those workflows go on without them. GID TYPE STATUS WHAT HAPPENS waits workflow prepared It is rejected: it waits for a signal, which the old cluster may have received. sleeps workflow prepared It was asleep, and its timers run again. NOT CHANGED BECAUSE SUCH AS 1 it waits for a signal, which the old cluster may have received waits This was a dry run. Nothing was changed."`,
  );
  const late = new Date(Date.now() + 31 * DAY_MS).toISOString();
  expect(await cli(`txn release --all --old-cluster-stopped ${late} --dry-run`)).toContain(
    'and 0 will be released',
  );
  expect(await cli('txn release --all --old-cluster-stopped 2020-01-01T00:00:00Z --yes')).toContain(
    'cannot have stopped before',
  );
  const alone = assent('txn release sleeps --include-waiting --yes', { ASSENT_ENDPOINTS: url });
  expect(await wordingOf(alone, 2)).toMatchInlineSnapshot(
    `"error: --old-cluster-stopped and --include-waiting need a filter, or --all (USAGE)"`,
  );
  await expect(
    v1('POST /v1/jobs', { action: 'retry', all: true, includeWaiting: true }),
  ).rejects.toMatchObject({ status: 400 });
  expect(await uncertain()).toEqual(['sleeps', 'waits']);

  expect(await cli('txn release --name subscription --yes')).toContain(
    '1 of 2 changed, 0 skipped, 1 failed',
  );
  expect(await cli('txn explain sleeps')).not.toContain(ownRelease);
  expect(await cli('txn explain waits')).toContain(ownRelease);
  await cli('quarantine release --yes');
  expect(await uncertain()).toEqual(['waits']);
  expect(await cli('txn release --all --include-waiting --yes')).toContain(
    '1 of 2 changed, 1 skipped, 0 failed',
  );
  expect(await uncertain()).toEqual([]);
  expect(await cli('txn explain sleeps')).toContain('month');
  expect((await v1('GET /v1/overview', {})).stuck.count).toBe(0);
});
