// Damaged and unreadable files on real processes: what is lost is only what was damaged.

import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { basename, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { NodeFiles, openLog } from '../../../../src/engine/log/index.ts';
import { LocalCluster, type LocalNode } from '../../../support/local-cluster.ts';
import { runNode } from '../../../support/node-process.ts';
import { REAL_CLOCK } from '../../../support/real-clock.ts';
import { v1At } from '../../../support/v1.ts';
import { lineWith } from '../../../support/wording.ts';
import { SMALL_FILES } from '../../chaos/lib/storage-cluster.ts';
import { flipBit, stateDirectory, tables } from '../../chaos/lib/surgery.ts';
import { Client, NO_CALLS, saga } from '../lib/client.ts';
import { Participant } from '../lib/participant.ts';

const SLOW = { timeout: 180_000 };
const NOBODY = 65_534;
const GIDS = Array.from({ length: 30 }, (_, at) => `done-${at}`);

const dataOf = (node: LocalNode): string => join(node.directory, 'data');
const logOf = (node: LocalNode): string =>
  fs.readFileSync(join(node.directory, 'node.log'), 'utf8');
const setAside = (node: LocalNode): string[] =>
  fs.readdirSync(dataOf(node)).filter((name) => /damaged|rebuild/.test(name));

function historyFiles(node: LocalNode): string[] {
  const state = stateDirectory(dataOf(node));
  const names = fs.readdirSync(state).filter((name) => name.startsWith('history-'));
  return names.sort().map((name) => join(state, name));
}

async function metric({ url }: LocalNode, name: string): Promise<number> {
  const text = await (await fetch(`${url}/metrics`)).text();
  return Number(new RegExp(`^assent_${name} (.+)$`, 'm').exec(text)?.[1]);
}

const run = (node: LocalNode, words: readonly string[], user?: number) =>
  runNode(node, { words, timeout: 60_000, uid: user, gid: user });

/** With a compacted log, as after a while in production, finished sagas in files, and an open TCC. */
async function filled(nodes: number) {
  const extraConfig = SMALL_FILES.replace('trailingEntries: 100', 'trailingEntries: 2');
  const cluster = await LocalCluster.create({ nodes, extraConfig });
  onTestFinished(() => cluster.destroy());
  await cluster.startAll();
  const client = new Client(cluster);
  const post = (route: string, body: object) =>
    expect.poll(async () => (await client.post(route, body)).status).toBe(200);
  await expect.poll(() => metric(cluster.node(1), 'history_migration_pending')).toBe(0);
  const payloads = [JSON.stringify('x'.repeat(200_000))];
  for (let at = 0; at < 8; at += 1)
    await post('prepare', saga(`large-${at}`, [NO_CALLS], { payloads }));
  for (const gid of GIDS) await post('submit', saga(gid, [NO_CALLS], { wait_result: true }));
  await post('prepare', { gid: 'open', trans_type: 'tcc', timeout_to_fail: 3_600 });
  for (const node of cluster.nodes) {
    await expect.poll(() => metric(node, 'history_transactions')).toBe(GIDS.length);
    await expect.poll(() => fs.readdirSync(dataOf(node))).not.toContain('segment-000000000001.log');
  }
  /** Another saga under each gid: 409 if it is known, and 200 if it is taken for new. */
  const repeats = async (): Promise<number[]> => {
    const statuses = [];
    const { id } = await cluster.leader();
    for (const gid of GIDS)
      statuses.push((await client.post('submit', saga(gid, [NO_CALLS, NO_CALLS]), id)).status);
    expect(statuses).not.toContain(200);
    return [...new Set(statuses)].sort();
  };
  const expectWhole = async (): Promise<void> => {
    await cluster.whole();
    for (const node of cluster.nodes) {
      const read = async () => {
        const replies = await Promise.all(
          GIDS.map((gid) => client.get(`query?gid=${gid}`, node.id)),
        );
        return replies.filter(({ text }) => text.includes('"status":"succeed"')).length;
      };
      await expect.poll(read).toBe(GIDS.length);
      await expect.poll(() => metric(node, 'history_damaged_files')).toBe(0);
      expect((await client.transaction('open', node.id)).status).toBe('prepared');
      expect(setAside(node)).toEqual([]);
    }
    expect(await repeats()).toEqual([409]);
  };
  return { cluster, client, post, repeats, expectWhole };
}

describe('in a cluster', SLOW, () => {
  it('a node repairs flipped bits and deleted files from its peers, without a restart', async () => {
    const { cluster, expectWhole } = await filled(3);
    const victim = await cluster.leader();
    await cluster.stop(victim.id);
    const [first, ...others] = historyFiles(victim);
    for (const path of others) flipBit(path, 7);
    fs.rmSync(first!);
    await cluster.start(victim.id);
    await expectWhole();
    expect(logOf(victim)).toContain(`${basename(first!)}: it is missing`);
    expect(logOf(victim)).not.toContain('droppedFields');
  });

  it('a replacement gets its snapshot although it meets a flipped bit at the leader', async () => {
    const { cluster, expectWhole } = await filled(3);
    const leader = await cluster.leader();
    const { id } = cluster.nodes.find((node) => node !== leader)!;
    const lost = await cluster.wipe(id);
    await cluster.start(id);
    for (const path of historyFiles(leader)) flipBit(path, 7);
    const cli = join(leader.main, '../../cli/main.js');
    const words = [
      'member',
      'replace',
      `${id}`,
      lost.peerAddress,
      '--yes',
      '--endpoints',
      leader.url,
    ];
    expect(spawnSync(process.execPath, [cli, ...words], { encoding: 'utf8' })).toMatchObject({
      status: 0,
    });
    cluster.admitted(lost, 4);
    await expect.poll(() => logOf(leader)).toContain('a history file was repaired');
    await expectWhole();
  });

  it('files that are deleted on all running nodes are written again', async () => {
    const { cluster, expectWhole } = await filled(3);
    for (const node of cluster.nodes)
      for (const path of historyFiles(node)) fs.rmSync(path, { force: true });
    for (const node of cluster.nodes) {
      await expect.poll(() => logOf(node)).toContain('a history file was repaired');
      await expect.poll(() => metric(node, 'history_damaged_files')).toBe(0);
    }
    await Promise.all(cluster.nodes.map(({ id }) => cluster.stop(id)));
    await cluster.startAll();
    await expectWhole();
  });
});

describe('a single node', SLOW, () => {
  it.each([
    { harm: 'a flipped bit', damage: (path: string) => flipBit(path, 7), newGid: 200 },
    { harm: 'a deleted file', damage: (path: string) => fs.rmSync(path), newGid: 503 },
  ])('finishes its payments after $harm, and can give up those records', async (scene) => {
    const { cluster, client, post, repeats } = await filled(1);
    const node = cluster.node(1);
    const bank = await Participant.start();
    onTestFinished(() => bank.stop());
    const branch = {
      branch_id: '01',
      confirm: bank.on('confirm'),
      cancel: bank.on('cancel'),
      data: '{}',
    };
    await post('registerBranch', { gid: 'open', trans_type: 'tcc', ...branch });
    await cluster.stop(1);
    scene.damage(historyFiles(node)[0]!);
    await cluster.startAll();
    expect(await repeats()).toContain(503);
    expect((await client.post('submit', saga('new', [NO_CALLS]))).status).toBe(scene.newGid);
    await post('submit', { gid: 'open', trans_type: 'tcc', wait_result: true });
    expect(bank.calls.map(({ name }) => name)).toEqual(['confirm']);
    const { cluster: health } = await v1At(node.url)('GET /v1/overview', {});
    expect(health.problems).toMatchInlineSnapshot(`
      [
        "node 1 has damaged history files that are not repaired yet",
      ]
    `);
    const readable = [];
    for (const gid of GIDS)
      if ((await client.get(`query?gid=${gid}`)).status === 200) readable.push(gid);

    await cluster.stop(1);
    const old = join(node.directory, 'old');
    fs.renameSync(dataOf(node), old);
    const recover = ['data', 'recover', old, '--accept-data-loss'];
    const loss = `Up to ${GIDS.length - readable.length} finished transactions`;
    expect(await run(node, recover)).toEqual({
      code: 65,
      text: expect.stringContaining(loss) as string,
    });
    expect((await run(node, [...recover, '--accept-damage'])).code).toBe(0);
    await cluster.start(1);
    await expect.poll(async () => (await client.get('query?gid=open')).status).toBe(200);
    const kept = [];
    for (const gid of [...GIDS, 'open'])
      kept.push((await client.query(gid)).transaction?.gid ?? []);
    expect(kept.flat()).toEqual([...readable, 'open']);
  });

  it('keeps its log and its state when it finds the state damaged', async () => {
    const { cluster, expectWhole } = await filled(1);
    const node = cluster.node(1);
    // A start turns LevelDB's log into a table.
    await cluster.stop(1);
    await cluster.startAll();
    await cluster.stop(1);
    const current = join(stateDirectory(dataOf(node)), 'CURRENT');
    // A later start may have written a table of a few bytes.
    const table = tables(dataOf(node)).find((path) => fs.statSync(path).size > 4_000);
    const expectRefusal = async (): Promise<void> => {
      const { code, text } = await run(node, []);
      expect(code, text).toBe(65);
      const line = lineWith(text, 'assent-node: ', { STATE: stateDirectory(dataOf(node)) });
      // The parentheses have LevelDB's own text.
      expect(line.replace(/\(.*\)/, '(DETAIL)')).toMatchInlineSnapshot(
        `"assent-node: STATE is damaged (DETAIL), and the cluster has no other node to rebuild it from. Nothing was changed. Restore a backup, or try "data recover""`,
      );
    };
    fs.renameSync(current, `${current}.away`);
    await expectRefusal();
    fs.renameSync(`${current}.away`, current);
    fs.writeFileSync(join(dataOf(node), 'rebuild-state'), '');
    flipBit(table!, 2_000);
    await expectRefusal();
    // As if the read that left the mark had been wrong.
    flipBit(table!, 2_000);
    await cluster.startAll();
    await expectWhole();
  });

  it('recovers from a log and a state that were set aside', async () => {
    const { cluster, client, post } = await filled(1);
    const node = cluster.node(1);
    await cluster.stop(1);
    node.settings['store.flushIntervalMs'] = '60000';
    await cluster.startAll();
    await post('prepare', { gid: 'only-in-the-log', trans_type: 'tcc', timeout_to_fail: 3_600 });
    const exited = new Promise((resolve) => node.child!.once('exit', resolve));
    cluster.signal(1, 'SIGKILL');
    await exited;
    const directory = dataOf(node);
    const silent = { debug() {}, info() {}, warn() {}, error() {} };
    const ports = {
      files: new NodeFiles(),
      clock: REAL_CLOCK,
      logger: silent,
      fatal: (error: Error) => expect.fail(error.message),
    };
    const config = { segmentBytes: 1 << 20, ballastBytes: 0 };
    await (await openLog({ ...ports, directory, config, startOver: true })).log.close();
    fs.renameSync(stateDirectory(directory), `${stateDirectory(directory)}.damaged`);
    await cluster.start(1);
    await expect.poll(async () => (await client.get('query?gid=open')).status).toBe(503);
    await cluster.stop(1);

    const old = join(node.directory, 'old');
    fs.renameSync(directory, old);
    const recovery = await run(node, [
      'data',
      'recover',
      old,
      '--accept-data-loss',
      '--accept-damage',
    ]);
    expect(recovery).toEqual({
      code: 0,
      text: expect.stringContaining('set this state and its log aside') as string,
    });
    await cluster.start(1);
    await expect.poll(async () => (await client.get('query?gid=open')).status).toBe(200);
    for (const gid of ['open', 'only-in-the-log', ...GIDS])
      expect((await client.transaction(gid)).gid).toBe(gid);
  });

  it.runIf(process.getuid?.() === 0)(
    'names each file that it may not read, and changes nothing',
    async () => {
      const { cluster, expectWhole } = await filled(1);
      const node = cluster.node(1);
      await cluster.stop(1);
      await cluster.startAll();
      await cluster.stop(1);
      const state = stateDirectory(dataOf(node));
      const inState = ['CURRENT', 'LOCK'].map((name) => join(state, name));
      for (const path of [state, ...inState, tables(dataOf(node))[0]!, historyFiles(node)[0]!]) {
        spawnSync('chown', ['-R', `${NOBODY}:${NOBODY}`, cluster.directory]);
        fs.chownSync(path, 0, 0);
        fs.chmodSync(path, 0o700);
        const { code, text } = await run(node, [], NOBODY);
        expect({ code, text }).toEqual({
          code: 65,
          text: expect.stringMatching(`EACCES.*${path}`) as string,
        });
        expect(setAside(node)).toEqual([]);
      }
      await cluster.startAll();
      await expectWhole();
    },
  );

  it('says so if its data directory is a file', async () => {
    const cluster = await LocalCluster.create({ nodes: 1, extraConfig: SMALL_FILES });
    onTestFinished(() => cluster.destroy());
    const node = cluster.node(1);
    fs.rmSync(dataOf(node), { recursive: true });
    fs.writeFileSync(dataOf(node), '');
    expect(await run(node, [])).toEqual({
      code: 65,
      text: expect.stringContaining(dataOf(node)) as string,
    });
  });
});
