// The bulk release of sleeping workflows on a restored node, and what they cost its overview then.
//
//   npm run bench -- release --workflows 100000          about five minutes

import { createWriteStream, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { parseArgs } from 'node:util';
import { encodeBackup } from '../src/engine/backup/backup-file.ts';
import { ChangedPairs } from '../src/engine/backup/changed-pairs.ts';
import { transactionWriter } from '../src/engine/execution/index.ts';
import { startSearchIndex } from '../src/engine/state/index.ts';
import { CLUSTER_VERSION_MAX } from '../src/raft/index.ts';
import { assent } from '../test/support/command.ts';
import { restoredNode } from '../test/support/restored-node.ts';
import { v1At } from '../test/support/v1.ts';
import { bareInput, DAY_MS, DEFAULTS, Replica } from '../test/unit/engine/machine/fixtures.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { configurationOf, gidOf } from './micro/samples.ts';

const { values } = parseArgs({ options: { workflows: { type: 'string', default: '100000' } } });
const COUNT = Number(values.workflows);

/** One workflow is executed, and the others are copies of it. */
async function writeBackup(path: string): Promise<void> {
  const machine = new Replica();
  const timeMs = Date.now();
  machine.nowMs = timeMs;
  const input = { queryPrepared: 'http://127.0.0.1:9/', customData: '{"name":"subscription"}' };
  machine.operate({
    kind: 'startWorkflow',
    transaction: bareInput('g', { type: 'workflow', ...input }),
    defaults: DEFAULTS,
    run: 'r',
    events: [
      { type: 'sleep', name: 'month', durationMs: 30 * DAY_MS },
      { type: 'suspend', retries: [] },
    ],
  });
  const { definition, state } = machine.get('g');
  const pairs = new ChangedPairs();
  startSearchIndex(pairs, 0);
  const write = transactionWriter(pairs, timeMs);
  for (let number = 0; number < COUNT; number += 1) {
    const gid = gidOf(number);
    write({ definition: { ...definition, gid }, state: { ...state, gid } });
  }
  const configuration = { ...configurationOf([1]), version: CLUSTER_VERSION_MAX };
  const header = {
    clusterId: 'old',
    nodeId: 1,
    meta: { index: 1, term: 1, timeMs, configuration },
  };
  await pipeline(encodeBackup({ ...header, pairs: () => pairs.over([]) }), createWriteStream(path));
}

async function timed(what: string, work: () => Promise<unknown>): Promise<void> {
  const beganAt = performance.now();
  await work();
  console.log(`| ${what} | ${((performance.now() - beganAt) / 1000).toFixed(1)} |`);
}

async function measure(url: string): Promise<void> {
  const run = async (line: string): Promise<void> => {
    const { code, stdout, stderr } = await assent(line, { ASSENT_ENDPOINTS: url });
    if (code !== 0) throw new Error(`${line}: ${stdout}${stderr}`);
  };
  console.log(`${conditionsLine(conditions())}\n\n| ${COUNT} workflows | s |\n|---|--:|`);
  await timed('The preview', () => run('txn release --name subscription --dry-run'));
  await timed('The release, with its previews', () =>
    run('txn release --name subscription --rate 10000 --yes'),
  );
  await timed('The end of the quarantine', () => v1At(url)('POST /v1/quarantine/release'));
  await timed('The first complete overview', async () => {
    let overview = await v1At(url)('GET /v1/overview', {});
    while (!overview.complete) overview = await v1At(url)('GET /v1/overview', {});
    const { unfinished, stuck } = overview;
    if (unfinished.count !== COUNT || stuck.count > 0)
      throw new Error(`${unfinished.count} are unfinished, and ${stuck.count} are stuck`);
  });
}

const scratch = mkdtempSync(join(tmpdir(), 'assent-release-'));
try {
  await writeBackup(join(scratch, 'backup'));
  const cluster = await restoredNode(join(scratch, 'backup'));
  await measure(cluster.node(1).url).finally(() => cluster.destroy());
} finally {
  rmSync(scratch, { recursive: true });
}
