// The life of one cluster, under the load of 64 clients that know two endpoints: it begins on the last release, is
// upgraded and restarted, grows and shrinks, and loses a machine and a disk. Most steps are pages of docs/operations.
// Each step finds the cluster as the one before has left it. With ASSENT_SHOW_LOAD=1 the load's log is printed.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { CLUSTER_VERSION_MAX } from '../../../../src/raft/index.ts';
import { until } from '../../../support/local-cluster.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { previousRelease } from '../../../support/releases.ts';
import { commandsOf, PAGES_UNDER_LOAD, runPage } from '../lib/operations-page.ts';
import { type RunningLoad, startLoad } from '../lib/running-load.ts';
import { HANGS_AFTER_MS, ScriptCluster } from '../lib/script-cluster.ts';
import { RAISES_CLUSTER_VERSION } from './cluster-version.ts';

const PREVIOUS = previousRelease();
/** What cluster/build.sh ends with. */
const COMMIT_IS_MISSING = 3;
const SETTINGS = {
  // Some steps are about a certain leader, and a busy machine must not elect another one.
  ASSENT_RAFT__ELECTION_TIMEOUT_MS: '3000',
};

describe('a cluster under load', { timeout: HANGS_AFTER_MS }, () => {
  const [upgradePage, ...laterPages] = PAGES_UNDER_LOAD;
  let cluster: ScriptCluster;
  let load: RunningLoad | undefined;
  let lacksRelease = false;
  let hasFailed = false;

  beforeAll(async () => {
    cluster = await ScriptCluster.create(SETTINGS);
    const built = await cluster.attempt(`cluster/build.sh ${PREVIOUS}`);
    lacksRelease = built.code === COMMIT_IS_MISSING;
    if (lacksRelease) {
      process.stderr.write(
        `\nSKIPPED: THE UPGRADE FROM ${PREVIOUS} IS NOT TESTED.\n${built.output}\n`,
      );
    }
    await cluster.run(`ASSENT_BUILD=${lacksRelease ? 'checkout' : PREVIOUS} cluster/up.sh`);
    load = await startLoad(cluster);
  }, HANGS_AFTER_MS);

  beforeEach(({ task, skip, onTestFailed }) => {
    skip(hasFailed, 'an earlier step has failed');
    onTestFailed(() => {
      hasFailed = true;
    });
    load?.note(`the cluster ${task.name}`);
  });

  afterAll(async () => {
    const ran = await load?.end();
    if (hasFailed || process.env['ASSENT_SHOW_LOAD']) process.stdout.write(ran?.output ?? '');
    await cluster.destroy();
  }, HANGS_AFTER_MS);

  async function refusalOf(commands: string): Promise<string> {
    const { code, output } = await cluster.attempt(commands);
    expect(code, output).toBe(1);
    return output;
  }

  it('is upgraded, goes back, and is upgraded for good, with either version as leader', async ({
    skip,
  }) => {
    skip(lacksRelease);
    expect(commandsOf(upgradePage).join()).toContain(`ASSENT_BUILD=${PREVIOUS} `);
    await runPage(cluster, upgradePage);
  });

  it('refuses an older format after that, which changes no byte of its data', async ({ skip }) => {
    skip(lacksRelease);
    skip(!RAISES_CLUSTER_VERSION, 'the previous release knows this cluster version');
    await until('node 3 knows that the upgrade is finalized', 60_000, async () => {
      const response = await fetch(`http://127.0.0.1:${cluster.basePort + 20}/v1/members`);
      return (await response.text()).includes(`"clusterVersion":${CLUSTER_VERSION_MAX}`)
        ? true
        : undefined;
    });
    await cluster.run('cluster/stop.sh 3');
    const folder = join(cluster.data, 'node-3');
    // Every start renews the stamp that tells the directory from its copies (copy-detector.ts).
    const checksums = () =>
      cluster.run(`find '${folder}/data' -type f ! -name identity.new -exec cksum {} + | sort`);
    const before = await checksums();
    const { code, output } = await cluster.attempt(
      `UV_THREADPOOL_SIZE=16 timeout 60 node .releases/${PREVIOUS}/dist/server/main.js --config '${folder}/node.yaml'`,
    );
    expect([code, output]).toEqual([
      65,
      expect.stringContaining(`the cluster has version ${CLUSTER_VERSION_MAX}`),
    ]);
    expect(await checksums()).toBe(before);
  });

  it('is not upgraded while the node whose turn it is cannot be spared', async () => {
    // As after an upgrade that was interrupted: node 3 was moved already, and is down.
    const build = join(cluster.data, 'node-3/build');
    await cluster.run('cluster/stop.sh 3');
    writeFileSync(build, ROOT);
    const output = await refusalOf(`READY_SECONDS=1 cluster/upgrade.sh '${ROOT}'`);
    writeFileSync(build, 'checkout');
    expect(output).toMatch(/node 3 is not running.*was not stopped/s);
    expect(output).not.toContain('restarting');
  });

  it('is rolled back by itself when the second node does not come up on a new build', async () => {
    const build = join(cluster.folder, 'faulty');
    mkdirSync(join(build, 'dist/server'), { recursive: true });
    const program = `if (!process.argv.at(-1).includes('/node-3/')) throw new Error('a faulty build');
      import(${JSON.stringify(join(ROOT, 'dist/server/main.js'))});`;
    writeFileSync(join(build, 'dist/server/main.js'), program);
    const output = await refusalOf(`cluster/upgrade.sh '${build}'`);
    expect(output).toMatch(
      /node 3 is ready on \S+faulty.*node (\d) exited: a faulty build.*node \1 is ready on checkout.*node 3 is ready on checkout.*was rolled back/s,
    );
    expect(await cluster.run('cluster/status.sh')).not.toMatch(/faulty| down /);
  });

  it.each(laterPages)('does what %s shows', (page) => runPage(cluster, page));

  it('has failed no request, and has lost and doubled nothing', async () => {
    const { code, output } = await load!.end();
    expect(output).toMatch(/in all: \d{3,} completed, 0 failed/);
    expect(output).toContain('no transfer is lost or doubled');
    expect(output).not.toContain('failed to list');
    expect(code).toBe(0);
  });

  it('starts again with its new members, and without the removed ones', async () => {
    // Node 3 was dead when it was replaced, and learns of it only now.
    const output = await cluster.run('cluster/down.sh; cluster/up.sh');
    const rows = [...output.matchAll(/^(\d+) .* (node-\d+)$/gm)];
    expect(rows.map(([, id, folder]) => [id, folder])).toEqual([
      ['1', 'node-1'],
      ['6', 'node-6'],
      ['7', 'node-2'],
    ]);
    for (const id of [3, 4, 5]) {
      expect(await refusalOf(`cluster/start.sh ${id}`)).toContain('was removed from the cluster');
    }
  });
});
