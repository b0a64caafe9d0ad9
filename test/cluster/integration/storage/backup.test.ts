// One story on real processes: a cluster is backed up under load and then destroyed. One of its nodes is recovered, and
// the backup is restored elsewhere, grown, looked at and released. Each test goes on where the one before has ended.

import { once } from 'node:events';
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { openDirectorySource } from '../../../../src/engine/backup/index.ts';
import { inspectLog, NodeFiles } from '../../../../src/engine/log/index.ts';
import { applyEffects } from '../../../../src/engine/replica/index.ts';
import {
  keyByGid,
  RESTORE_POINT_KEY,
  sessionRange,
  stateKey,
} from '../../../../src/engine/state/index.ts';
import { DEFAULT_STORE_CONFIG, LevelKvOpener } from '../../../../src/engine/store/index.ts';
import { loadConfig } from '../../../../src/server/config/index.ts';
import { parseCommandLine } from '../../../../src/server/node/command-line.ts';
import { runDataCommand } from '../../../../src/server/node/data/index.ts';
import { exitCodeOf } from '../../../../src/server/node/exit.ts';
import { imageOf } from '../../../simulation/state-image.ts';
import { LocalCluster, type LocalNode, until } from '../../../support/local-cluster.ts';
import { MemoryState } from '../../../unit/engine/machine/fixtures.ts';
import { Client, NO_CALLS, saga } from '../lib/client.ts';
import { ERROR, Participant } from '../lib/participant.ts';

const HANGS_MS = 180_000;
const AGREED = '--accept-data-loss';
const extraConfig = 'log: { segmentBytes: 8MiB, ballastBytes: 0, freeSpaceFloorBytes: 0 }';
const files = new NodeFiles();

const dataOf = (node: LocalNode): string => join(node.directory, 'data');

/** In this process, which saves a second each time. The pages of docs/operations run the program itself. */
async function data(node: LocalNode, ...words: readonly string[]) {
  const line = parseCommandLine(['data', ...words]);
  if (line.kind !== 'data') throw new Error(`${words.join(' ')} is no command for data`);
  const name = join(node.directory, 'node.yaml');
  const file = { name, text: readFileSync(name, 'utf8') };
  const { config } = loadConfig({ file, environment: {}, flags: line.flags });
  let text = '';
  const print = (said: string) => {
    text += `${said}\n`;
  };
  return runDataCommand(line.command, config, { print, progress: print }).then(
    () => ({ code: 0, text }),
    (error: unknown) => ({ code: exitCodeOf(error), text: text + String(error) }),
  );
}

function ended(code: number, text: string): unknown {
  return { code, text: expect.stringContaining(text) as unknown };
}

/** Repeats the request while a slow machine makes the cluster elect a leader. */
function succeeding(node: LocalNode, path: string, body?: object): Promise<Response> {
  return until(path, 60_000, async () => {
    const response = await fetch(
      node.url + path,
      body && { method: 'POST', body: JSON.stringify(body) },
    );
    return response.ok ? response : undefined;
  });
}

async function json<T>(...request: Parameters<typeof succeeding>): Promise<T> {
  return (await (await succeeding(...request)).json()) as T;
}

/** Without what is about the cluster, and not about transactions and topics. */
function comparable(pairs: Iterable<readonly [string, Uint8Array]>): Record<string, string> {
  const { gte, lt } = sessionRange();
  const kept = [...pairs].filter(([key]) => key !== RESTORE_POINT_KEY && (key < gte || key >= lt));
  return Object.fromEntries(imageOf(0, 0, kept).pairs);
}

/** The state at an index, made from nothing but the log. */
async function replayed(directory: string, index: number) {
  const log = await inspectLog(files, directory);
  const state = new MemoryState();
  for await (const entry of log.entries(1)) {
    if (entry.index <= index && entry.kind === 'commands')
      applyEffects(entry.commands[0]!, state, () => undefined);
  }
  await log.close();
  return comparable(state.values);
}

async function opened(node: LocalNode) {
  const store = DEFAULT_STORE_CONFIG;
  const survivor = await openDirectorySource(
    { files, store, opener: new LevelKvOpener(store) },
    dataOf(node),
  );
  const pairs = [];
  for await (const pair of survivor.pairs()) pairs.push(pair);
  await survivor.close();
  return { node, ...survivor.meta, state: comparable(pairs) };
}

function lacking(gids: readonly string[], state: object): readonly string[] {
  return gids.filter((gid) => !(stateKey(gid) in state || keyByGid(gid) in state));
}

describe('a cluster that is lost', { timeout: HANGS_MS }, () => {
  let old: LocalCluster;
  let restored: LocalCluster;
  let service: Participant;
  const accepted: string[] = [];
  let backup: { file: string; index: number };
  let stateAtBackup: object;
  let callsBefore = 0;

  beforeAll(async () => {
    service = await Participant.start();
    old = await LocalCluster.create({ nodes: 3, extraConfig });
    restored = await LocalCluster.create({ nodes: 1, extraConfig });
    await old.startAll();
  }, HANGS_MS);
  afterAll(async () => {
    await Promise.all([old.destroy(), restored.destroy(), service.stop()]);
  }, HANGS_MS);

  it('sends one backup at a time, none to a web page, and lets go of one whose client has left', async () => {
    const node = old.node(1);
    // More than the buffers of a connection hold.
    const payloads = [JSON.stringify('x'.repeat(1_000_000))];
    for (let at = 0; at < 12; at += 1)
      await json(node, '/api/dtmsvr/submit', saga(`large-${at}`, [NO_CALLS], { payloads }));
    const url = `${node.url}/v1/backup`;
    expect((await fetch(url, { headers: { origin: 'http://example.com' } })).status).toBe(403);
    const unread = await until('a backup begins', 60_000, async () => {
      const [response] = (await once(get(url), 'response')) as [IncomingMessage];
      return response.statusCode === 200 ? response : undefined;
    });
    expect(await (await fetch(url)).json()).toMatchObject({ code: 'OVERLOADED' });
    unread.destroy();
    const whole = await (await succeeding(node, '/v1/backup')).arrayBuffer();
    expect(whole.byteLength).toBeGreaterThan(12_000_000);
  });

  it('keeps the offline commands from a directory that is in use', async () => {
    for (const action of ['info', 'verify', 'reset']) {
      expect(await data(old.node(1), action, dataOf(old.node(1)), AGREED)).toEqual(
        ended(69, 'in use'),
      );
    }
  });

  it('is backed up from a follower under load, before all of its nodes are killed', async () => {
    const leader = await old.leader();
    const follower = old.nodes.find((node) => node !== leader)!;
    const stuck = { action: service.on('stuck', ERROR), compensate: '' };
    await json(leader, '/api/dtmsvr/submit', saga('stuck', [stuck], { retry_interval: 1 }));
    for (const gid of ['confirmed', 'stopped']) {
      const tcc = { gid, trans_type: 'tcc' };
      await json(leader, '/api/dtmsvr/prepare', { ...tcc, timeout_to_fail: 3_600 });
      const urls = { confirm: service.url(`${gid}-confirm`), cancel: service.url(`${gid}-cancel`) };
      await json(leader, '/api/dtmsvr/registerBranch', {
        ...tcc,
        ...urls,
        branch_id: '01',
        data: '{}',
      });
    }
    const step = { action: service.on('work', { delayMs: 20 }), compensate: '' };
    const load = Array.from({ length: 6 }, async (_, client) => {
      const node = old.node(1 + (client % 3));
      for (let at = 0; node.child !== undefined; at += 1) {
        const gid = `load-${client}-${at}`;
        const body = JSON.stringify(saga(gid, [step, step], { wait_result: true }));
        const answer = await fetch(`${node.url}/api/dtmsvr/submit`, { method: 'POST', body }).catch(
          () => undefined,
        );
        if (answer?.ok === true) accepted.push(gid);
      }
    });
    const loadGoesOn = (count = accepted.length + 60) =>
      until('load', 120_000, async () => accepted[count]);
    await loadGoesOn();
    const acceptedBefore = [...accepted];
    const response = await succeeding(follower, '/v1/backup');
    const index = Number(response.headers.get('assent-backup-index'));
    backup = { file: join(old.directory, 'backup'), index };
    writeFileSync(backup.file, Buffer.from(await response.arrayBuffer()));
    await loadGoesOn();
    const exits = old.nodes.map(({ child }) => once(child!, 'exit'));
    for (const { id } of old.nodes) old.signal(id, 'SIGKILL');
    await Promise.all([...exits, ...load]);
    stateAtBackup = await replayed(dataOf(follower), index);
    expect(lacking(acceptedBefore, stateAtBackup)).toEqual([]);
    expect(lacking(accepted, stateAtBackup)).not.toEqual([]);
  });

  it('is recovered without loss from the better of two survivors, and refuses the other one', async () => {
    const survivors = [await opened(old.node(1)), await opened(old.node(2))];
    const [best, other] = survivors.sort((a, b) => b.term - a.term || b.index - a.index);
    const { node, index } = best!;
    const aside = `${dataOf(node)}.old`;
    renameSync(dataOf(node), aside);
    expect(await data(node, 'recover', aside)).toEqual(ended(78, `accepted after index ${index},`));
    expect(existsSync(dataOf(node))).toBe(false);
    expect(await data(node, 'recover', aside, AGREED)).toEqual(ended(0, 'It starts in quarantine'));
    const { state } = await opened(node);
    expect(state).toEqual(await replayed(aside, index));
    expect(lacking(accepted, state)).toEqual([]);
    callsBefore = service.calls.length;
    await Promise.all([old.start(node.id), old.start(other!.node.id)]);
    await until('the old node is refused', 60_000, async () => {
      const metrics = await (await fetch(`${node.url}/metrics`)).text();
      return (
        /^assent_peer_handshakes_refused_total\{.*cluster.*\} [1-9]/im.exec(metrics) ?? undefined
      );
    });
    await succeeding(node, '/readyz');
    expect(await old.report(node.id)).toMatchObject({ voters: [node.id], quarantined: true });
    await Promise.all(old.nodes.map(({ id }) => old.stop(id)));
  });

  it('is restored elsewhere with every transaction as it was at the index of the backup, byte for byte', async () => {
    const node = restored.node(1);
    expect(await data(node, 'reset', dataOf(node))).toEqual(ended(78, 'nothing was changed'));
    expect(await data(node, 'restore', backup.file, AGREED)).toEqual(ended(65, 'must be empty'));
    expect(await data(node, 'reset', dataOf(node), AGREED)).toEqual(ended(0, 'holds no node'));
    writeFileSync(`${backup.file}.cut`, readFileSync(backup.file).subarray(0, -1));
    expect(await data(node, 'restore', `${backup.file}.cut`, AGREED)).toEqual(
      ended(65, 'is cut off'),
    );
    expect(await files.list(dataOf(node))).toEqual([]);
    expect(await data(node, 'restore', backup.file, AGREED)).toEqual(
      ended(0, `index ${backup.index},`),
    );
    expect((await opened(node)).state).toEqual(stateAtBackup);
  });

  it('stays in quarantine when a node joins and leads, and after a restart', async () => {
    const joiner = await restored.makeWaiting();
    await restored.startAll();
    const first = restored.node(1);
    const { id } = await json<{ id: number }>(first, '/v1/members', {
      address: joiner.peerAddress,
    });
    restored.admitted(joiner, id);
    await restored.stop(1);
    await restored.start(1);
    await json(first, '/v1/raft/transfer-leader', { to: id });
    await restored.whole();
    const client = new Client(restored);
    const writes = [
      ['submit', saga(accepted.at(-1)!, [NO_CALLS])],
      ['submit', { gid: 'confirmed', trans_type: 'tcc' }],
      ['abort', { gid: 'confirmed', trans_type: 'tcc' }],
    ] as const;
    for (const [route, body] of writes) {
      for (const reply of await client.postToAll(route, body)) {
        expect([reply.status, reply.json['code']]).toEqual([503, 'QUARANTINED']);
      }
    }
    for (const node of restored.nodes) {
      expect((await client.send('GET', '/metrics', undefined, node.id)).text).toContain(
        'assent_quarantined 1',
      );
      expect(readFileSync(join(node.directory, 'node.log'), 'utf8')).toContain('is in quarantine');
    }
  });

  it('lets a person settle what is open, and calls nobody before the release', async () => {
    const node = restored.node(1);
    await json(node, '/v1/quarantine/submit?gid=confirmed', {});
    await json(node, '/api/dtmsvr/forceStop', { gid: 'stopped' });
    for (const gid of ['stopped', 'unknown']) {
      expect(
        (await fetch(`${node.url}/v1/quarantine/submit?gid=${gid}`, { method: 'POST' })).status,
      ).toBe(400);
    }
    const unfinished: { gid: string }[] = [];
    let position = '';
    do {
      const page = await json<{ unfinished: typeof unfinished; nextPosition: string }>(
        node,
        `/v1/quarantine?limit=1&position=${position}`,
      );
      expect(page).toMatchObject({ quarantined: true, origin: { index: backup.index } });
      unfinished.push(...page.unfinished);
      position = page.nextPosition;
    } while (position !== '');
    const gids = unfinished.map(({ gid }) => gid);
    expect(gids.filter((gid) => !gid.startsWith('load')).sort()).toEqual(['confirmed', 'stuck']);
    expect(unfinished[gids.indexOf('confirmed')]).toMatchObject({
      onRelease: 'goOn',
      detail: 'it calls confirm 01',
    });
    expect(service.calls.slice(callsBefore)).toEqual([]);

    service.on('stuck', {});
    expect(await json(node, '/v1/quarantine/release', {})).toEqual({ quarantined: false });
    expect(await new Client(restored).transaction('stuck')).toMatchObject({ status: 'submitted' });
    const repeat = await new Client(restored).post('submit', { gid: 'stuck', trans_type: 'saga' });
    expect([repeat.status, repeat.json['code']]).toEqual([503, 'QUARANTINED']);
    for (const gid of gids) await json(node, `/v1/transactions/${gid}/release`, {});
    for (const gid of gids) await new Client(restored).ended(gid, 'succeed', 120_000);
    expect(new Set([...service.order('confirmed'), ...service.order('stopped')])).toEqual(
      new Set(['confirmed-confirm']),
    );
    for (const one of restored.nodes)
      await json(one, '/api/dtmsvr/submit', saga(`new-${one.id}`, [NO_CALLS]));
    expect(await json(node, '/v1/quarantine/release', {})).toEqual({ quarantined: false });
  });
});

it('a restored saga keeps its name and its results, and is compensated with null for a lost one', {
  timeout: HANGS_MS,
}, async () => {
  const service = await Participant.start();
  const cluster = await LocalCluster.create({ nodes: 1, extraConfig });
  onTestFinished(() => cluster.destroy().then(() => service.stop()));
  await cluster.startAll();
  const [node, client] = [cluster.node(1), new Client(cluster)];
  const compensate = service.url('undo');
  const steps = ['a', 'b'].map((name) => ({
    name,
    action: service.on(name, name === 'a' ? { body: '{"id":1}' } : ERROR),
    compensate,
    compensate_inputs: '{"id":"/id"}',
  }));
  const named = { name: 'checkout', labels: { order: '7' } };
  await client.post('submit', saga('g', steps, { ...named, wait_result: true }));
  const file = join(node.directory, 'named.backup');
  writeFileSync(file, Buffer.from(await (await succeeding(node, '/v1/backup')).arrayBuffer()));
  await cluster.stop(1);
  await data(node, 'reset', dataOf(node), AGREED);
  expect(await data(node, 'restore', file, AGREED)).toEqual(ended(0, 'index'));
  await cluster.startAll();
  await json(node, '/v1/transactions/g/abort', { reason: 'lost' });
  await json(node, '/v1/transactions/g/release', {});
  await json(node, '/v1/quarantine/release', {});
  expect(await client.ended('g', 'failed')).toMatchObject(named);
  expect(service.callsOf('undo').map(({ body }) => body)).toEqual([
    '{"amount":2,"id":null}',
    '{"amount":1,"id":1}',
  ]);
});
