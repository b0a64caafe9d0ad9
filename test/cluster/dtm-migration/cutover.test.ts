// Moves a real dtm under load, by the commands of docs/migrating.md.
//
// MIGRATION_FINISHED=100000 makes it a benchmark (docs/internals/benchmarks.md).

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { OutputOf } from '../../../src/contract/command.ts';
import type { ResponseOf } from '../../../src/contract/index.ts';
import { freePorts } from '../../support/free-ports.ts';
import { LocalCluster } from '../../support/local-cluster.ts';
import { ROOT } from '../../support/pattern-pages.ts';
import { v1At } from '../../support/v1.ts';
import { Clients, overGrpc, overHttp } from './clients.ts';
import { deployDtm, STORES, type Store } from './dtm-deployment.ts';
import { startLedger } from './ledger.ts';
import { leaveUnfinished } from './unfinished.ts';

const FINISHED = Number(process.env['MIGRATION_FINISHED'] ?? 4_000);
const LONG_WAIT = { timeout: 60_000, interval: 50 };
const PAGE = [
  ...readFileSync(join(ROOT, 'docs/migrating.md'), 'utf8').matchAll(/```sh\n(.*?)\n```/gs),
].flatMap(([, block]) => block!.split('\n'));

async function setUp(store: Store) {
  const [ledger, dtm, cluster] = await Promise.all([
    startLedger(),
    deployDtm(store),
    LocalCluster.create({ nodes: 3 }),
  ]);
  onTestFinished(async () => {
    ledger.close();
    await Promise.all([dtm.destroy(), cluster.destroy()]);
  });
  await cluster.startAll();
  const [port, grpcPort] = (await freePorts(2)) as [number, number];
  const left = [...PAGE];
  /** Starts the next command of the page, which must begin so. */
  const launch = (beginning: string, line = left.shift()!) => {
    expect(line.startsWith(beginning), line).toBe(true);
    const grpc = `--dtm-grpc 127.0.0.1:${dtm.grpcPort} --grpc-endpoints ${cluster.nodes.map((one) => one.grpcAddress).join()}`;
    const words = line
      .replace('UTC', 'Asia/Shanghai')
      .replace(':46789', `:${dtm.port} ${grpc} --host 127.0.0.1`)
      .replace(/--port 36789 --grpc-port 36790/, `--port ${port} --grpc-port ${grpcPort}`)
      .split(' ');
    const env = {
      PATH: process.env['PATH'],
      ASSENT_ENDPOINTS: cluster.nodes.map(({ url }) => url).join(),
    };
    const child = spawn(
      process.execPath,
      [join(ROOT, 'dist/cli/main.js'), ...words.slice(1), '--json'],
      { cwd: dtm.directory, env },
    );
    onTestFinished(() => void child.kill('SIGKILL'));
    const seen = { stdout: '', stderr: '' };
    for (const name of ['stdout', 'stderr'] as const)
      child[name].on('data', (piece) => (seen[name] += String(piece)));
    const ended = new Promise<number | null>((resolve) => child.once('close', resolve));
    const result = async <Printed = ResponseOf<'GET /v1/migration'>>() => {
      expect(await ended, seen.stdout + seen.stderr).toBe(0);
      return JSON.parse(seen.stdout.trim().split('\n').at(-1)!) as Printed;
    };
    return { line, child, seen, ended, result };
  };
  const systemctl = (verb: 'start' | 'stop') => {
    expect(left.shift()).toBe(`systemctl ${verb} dtm`);
    return dtm[verb]();
  };
  return { ledger, dtm, cluster, port, grpcPort, left, launch, systemctl };
}

async function fillHistory({ dtm, ledger }: Awaited<ReturnType<typeof setUp>>) {
  const clients = new Clients(ledger);
  const steps = [1, 2].map(() => ({ action: '', compensate: '' }));
  const submit = (n: number) =>
    clients.ask(overHttp(dtm.url), 'submit', {
      gid: `done-${n}`,
      trans_type: 'saga',
      steps,
      payloads: ['{"amount":30}', '{"amount":31}'],
      wait_result: true,
    });
  await submit(0);
  let next = 1;
  const submitAll = async () => {
    while (next < FINISHED) await submit(next++);
  };
  await (dtm.clone?.(FINISHED - 1) ?? Promise.all(Array.from({ length: 8 }, submitAll)));
  expect(clients.errors).toEqual([]);
}

async function query(url: string, gid: string) {
  return (await (await fetch(`${url}/api/dtmsvr/query?gid=${encodeURIComponent(gid)}`)).json()) as {
    transaction: Record<string, string> | null;
    branches: Record<string, string>[];
  };
}

/** These pairs have every store and every fault. The other eight run before a release. */
const USUAL_VICTIM: Readonly<Record<Store, string>> = {
  mysql: 'the importer',
  postgres: 'the leader',
  redis: 'the importer',
  boltdb: 'nothing',
};

describe.each(STORES)('dtm on %s', (store) => {
  for (const victim of ['nothing', 'the importer', 'the leader']) {
    const tags = victim === USUAL_VICTIM[store] ? [] : ['release'];
    it(`is moved under load, and ${victim} is killed`, { tags }, async () => {
      const world = await setUp(store);
      const { ledger, dtm, cluster, launch, systemctl } = world;
      const router = `http://127.0.0.1:${world.port}`;
      const [http, grpc] = [overHttp(router), overGrpc(world.grpcPort)];
      onTestFinished(() => grpc.close());
      const clients = new Clients(ledger);
      const subscribe = (at: string, topic: string, url: string) =>
        fetch(`${at}/api/dtmsvr/subscribe?${new URLSearchParams({ topic, url }).toString()}`).then(
          ({ status }) => status,
        );
      for (const name of ['b', 'a'])
        await subscribe(dtm.url, 'orders', `${ledger.url('ok')}?${name}`);
      // dtm caches its topics.
      const probe = clients.message('probe', ['topic://orders']);
      await expect.poll(() => overHttp(dtm.url)('submit', probe), LONG_WAIT).toBe(200);
      await fillHistory(world);
      const goOn = await leaveUnfinished(clients, ledger, overHttp(dtm.url));
      const bytes = Buffer.from([0, 255, 128, 10]);
      await clients.ask(grpcAt(dtm.grpcPort), 'submit', {
        ...clients.saga('binary', [['down']]),
        payloads: [bytes],
      });
      clients.expected.set('binary', { status: 'succeed', effects: ['01 action'] });
      const before = await query(dtm.url, 'done-7');

      const checked = await launch('assent import dtm').result();
      expect(checked).toMatchObject({ problems: [], topics: 1, imported: 0 });
      const serving = launch('assent cutover serve');
      await expect
        .poll(() => serving.seen.stdout + serving.seen.stderr, LONG_WAIT)
        .toContain('"phase":"dtm"');
      clients.start([http, grpc]);
      onTestFinished(() => clients.stop());
      const sent = (count: number) =>
        expect
          .poll(() => clients.requestCount, LONG_WAIT)
          .toBeGreaterThan(clients.requestCount + count);
      await sent(200);
      await launch('assent cutover split').result();
      await sent(20);
      expect((await launch('assent cutover status').result()).phase).toBe('split');

      expect((await query(dtm.url, 'order1')).transaction?.['status']).toBe('submitted');
      await launch('assent cutover hold').result();
      const wentOn = goOn(http);
      await systemctl('stop');
      ledger.state.isDown = false;
      let importing = launch('assent import dtm');
      if (victim !== 'nothing') {
        const sample = Array.from(
          { length: 20 },
          (_, at) => `done-${Math.floor((at * FINISHED) / 20)}`,
        );
        const importedCount = async () =>
          (
            await v1At(cluster.nodes[0]!.url)('POST /v1/migration/lookup', { gids: sample })
          ).found.filter((one) => one === 'imported').length;
        const leader = await cluster.leader();
        await expect.poll(importedCount, { ...LONG_WAIT, interval: 10 }).toBeGreaterThan(6);
        if (victim === 'the leader') cluster.signal(leader.id, 'SIGKILL');
        else {
          importing.child.kill('SIGKILL');
          expect(await importing.ended).toBe(null);
          await sent(50);
          importing = launch('assent import dtm', importing.line);
        }
      }
      const report = await importing.result<OutputOf<'import'>>();
      expect(report).toMatchObject({ isComplete: true, problems: [] });
      expect(report.finished.inAssent).toBeGreaterThan(FINISHED);
      for (const { inStore, inAssent } of [report.finished, report.unfinished])
        expect(inAssent).toBe(inStore);
      await wentOn;
      await sent(100);

      // The way back. A restarted dtm must leave the imported transactions alone.
      expect(await subscribe(router, 'later', ledger.url('ok'))).toBe(200);
      // On Redis, a restarted dtm looks for topics only among the first ten keys.
      clients.usesTopics = store !== 'redis';
      await systemctl('start');
      const { router: stats } = await launch('assent cutover back').result();
      expect(world.left).toEqual([]);
      const topic = await fetch(`${dtm.url}/api/dtmsvr/queryKV?cat=topics&key=later`);
      expect(await topic.text()).toContain(ledger.url('ok'));
      await clients.ask(
        http,
        'submit',
        clients.message('back', [clients.usesTopics ? 'topic://later' : ledger.url('ok')]),
      );
      clients.expected.set('back', { status: 'succeed', effects: ['01 action'] });
      expect((await query(dtm.url, 'back')).transaction).not.toBe(null);
      expect(String((await query(dtm.url, 'tcc to submit')).transaction?.['status'])).toMatch(
        /^(moved-prep|undefined)$/,
      );
      await sent(200);
      await clients.stop();

      expect(clients.errors).toEqual([]);
      for (const [gid, outcome] of clients.expected) {
        const look = async () => ({
          gid,
          status: (await query(router, gid)).transaction?.['status'],
          effects: ledger.effectsOf(gid),
        });
        await expect.poll(look, LONG_WAIT).toEqual({ gid, ...outcome });
      }
      expect(ledger.callsOf('binary').at(-1)?.body).toEqual(bytes);
      expect(ledger.callsOf('order1').at(-1)?.headers).toMatchObject({ 'x-tenant': 'a' });
      expect(
        ledger
          .callsOf('aborting')
          .filter(({ op, branchId }) => op === 'action' && branchId === '03'),
      ).toEqual([]);
      const after = await query(router, 'done-7');
      const rowsOf = ({ branches }: typeof after) =>
        branches.map((row) => [row['branch_id'], row['op'], row['bin_data']]);
      // On bolt, dtm hides these rows behind those of done-70.
      if (store !== 'boltdb') expect(rowsOf(after)).toEqual(rowsOf(before));
      expect(rowsOf(after)).toHaveLength(4);
      for (const name of ['create_time', 'finish_time'])
        expect(Date.parse(after.transaction![name]!)).toBe(Date.parse(before.transaction![name]!));
      const rate = Math.round(report.imported / (report.durationMs / 1_000));
      console.log(
        `${store}, ${victim} killed: ${report.imported} imported and verified in ${report.durationMs} ms (${rate}/s); ${clients.requestCount} requests, held for up to ${stats!.longestHoldMs} ms`,
      );
    });
  }
});

function grpcAt(port: number) {
  const send = overGrpc(port);
  onTestFinished(() => send.close());
  return send;
}
