// `assent-node data migrate` on directories that 0.1 and 0.2 wrote (test/support/fixtures/record-legacy.ts).

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it, onTestFinished } from 'vitest';
import { checksumsIn, unpackLegacy } from '../../../support/legacy-data.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { Client, type QueryView } from '../lib/client.ts';
import { CASES, type Case, type Recorded, SERVICE, send } from '../lib/legacy-cases.ts';
import { MIGRATION_PAGE, runPage } from '../lib/operations-page.ts';
import { CONFIG } from '../lib/recorded-data.ts';
import { ScriptCluster } from '../lib/script-cluster.ts';

interface Call {
  readonly gid: string;
  /** Branch id and op. */
  readonly name: string;
  readonly body: string;
}

/** Holds all responses until `release`, so that nothing is recorded before the comparison. */
async function startService() {
  const calls: Call[] = [];
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const server = createServer((request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', SERVICE);
    const [gid = '', ...name] = ['gid', 'branch_id', 'op'].map(
      (key) => searchParams.get(key) ?? '',
    );
    void Promise.all([text(request), released]).then(([body]) => {
      calls.push({ gid, name: name.join(' '), body });
      response.statusCode = pathname.endsWith('refuse') ? 409 : 200;
      response.end(response.statusCode === 409 ? 'FAILURE' : 'SUCCESS');
    });
  }).listen(Number(new URL(SERVICE).port), new URL(SERVICE).hostname);
  await once(server, 'listening');
  onTestFinished(async () => {
    server.closeAllConnections();
    await once(server.close(), 'close');
  });
  return { calls, release };
}

/** A cluster of one node that is not started, and has no data directory. */
async function emptyNode() {
  const cluster = await LocalCluster.create({ nodes: 1, extraConfig: CONFIG });
  onTestFinished(() => cluster.destroy());
  const { main, directory, url } = cluster.node(1);
  rmSync(join(directory, 'data'), { recursive: true });
  const run = (...words: readonly string[]) =>
    new Promise<{ readonly code: unknown; readonly output: string }>((resolve) => {
      const all = [main, ...words, '--config', join(directory, 'node.yaml')];
      const env = { ...process.env, UV_THREADPOOL_SIZE: '16' };
      execFile(process.execPath, all, { env }, (error, stdout, stderr) =>
        resolve({ code: error?.code ?? 0, output: stdout + stderr }),
      );
    });
  return { cluster, url, run, client: new Client(cluster) };
}

function caseOf(gid: string): Case {
  return CASES[gid.slice(gid.indexOf('.') + 1)]!;
}

async function expectRecorded(client: Client, answers: readonly [string, QueryView][]) {
  for (const [gid, said] of answers) {
    // Later versions tell more, and nothing else.
    expect(await client.query(gid), gid).toMatchObject(said);
  }
}

async function expectTopics(client: Client, { topics }: Recorded) {
  expect((await client.get('queryKV?cat=topics')).json['kv']).toEqual(topics);
}

function expectPayloads(calls: readonly Call[], { answers }: Recorded): void {
  for (const { gid, name, body } of calls) {
    const { transaction, branches } = answers[gid]!;
    const row = branches.find(({ branch_id, op }) => `${branch_id} ${op}` === name);
    const sent = transaction?.['trans_type'] === 'xa' ? '' : (row?.['bin_data'] ?? '');
    expect(Buffer.from(body).toString('base64'), `${gid} ${name}`).toBe(sent);
  }
}

it.each([
  ['0.2.0-killed', ['.'], 78],
  ['0.2.0-stopped', ['.'], 78],
  ['0.2.0-cluster', ['node-3', 'node-2'], 52],
  ['0.1.0-killed', ['.'], 27],
])('%s keeps all that it said, and every transaction ends rightly', async (name, nodes, count) => {
  const { directory, recorded } = unpackLegacy(name);
  const before = checksumsIn(directory);
  const service = await startService();
  const { cluster, url, run, client } = await emptyNode();

  const { code, output } = await run(
    'data',
    'migrate',
    ...nodes.map((one) => join(directory, one)),
  );
  expect(output).toContain(`transactions  ${count},`);
  expect(output).toContain('It has everything that the old cluster acknowledged.');
  expect(output.includes('replayed      0 ')).toBe(name.endsWith('stopped'));
  expect(code).toBe(0);
  expect(checksumsIn(directory)).toEqual(before);

  await cluster.startAll();
  const all = Object.entries(recorded.answers);
  const finished = all.filter(([gid]) => caseOf(gid).end === undefined);
  const unfinished = all.filter(([gid]) => caseOf(gid).end !== undefined);
  expect(all).toHaveLength(count);
  await expectRecorded(
    client,
    all.filter(([gid]) => caseOf(gid).expires !== true),
  );
  await expectTopics(client, recorded);

  for (const [gid, { transaction }] of finished) {
    const { requests, status } = caseOf(gid);
    const type = transaction?.['trans_type'];
    const repeat = requests(gid).findLast(([route]) => route === 'submit');
    // A workflow's submit reports its end, so it is accepted again for a failed one too.
    const expected = status === 'succeed' || type === 'workflow' ? 200 : 409;
    expect(await send(url, repeat ?? ['submit', { gid, trans_type: type }]), gid).toBe(expected);
  }

  for (const [gid] of unfinished) {
    const { resume, expires } = caseOf(gid);
    // Without the reset, a fresh recording would wait for its next attempts.
    const request = resume?.(gid) ?? ['resetNextCronTime', { gid }];
    if (expires !== true) expect(await send(url, request), gid).toBe(200);
  }
  service.release();
  for (const [gid] of unfinished) await client.ended(gid, caseOf(gid).end![0]);
  for (const [gid] of all) {
    const names = service.calls.filter((call) => call.gid === gid).map((call) => call.name);
    expect(names, gid).toEqual(caseOf(gid).end?.slice(1) ?? []);
  }
  expectPayloads(service.calls, recorded);

  await cluster.stop(1);
  await cluster.startAll();
  await expectRecorded(client, finished);
  await expectTopics(client, recorded);
});

it('a lagging node alone is migrated only with consent, and starts in quarantine', async () => {
  const { directory } = unpackLegacy('0.2.0-cluster');
  const { cluster, run, client } = await emptyNode();
  const words = ['data', 'migrate', join(directory, 'node-3')];
  expect((await run(...words)).code).toBe(78);
  expect((await run(...words, '--accept-data-loss')).output).toContain('It starts in quarantine');

  await cluster.startAll();
  expect((await client.transaction('early.tcc-expired')).status).toBe('prepared');
  expect((await client.query('late.tcc-prepared')).transaction).toBeNull();
  const reply = await client.post('submit', { gid: 'early.tcc-prepared', trans_type: 'tcc' });
  expect([reply.status, reply.text]).toEqual([503, expect.stringContaining('QUARANTINED')]);
});

it('a node that is started on old data names the command, and changes none of it', async () => {
  const { directory } = unpackLegacy('0.2.0-killed');
  const before = checksumsIn(directory);
  const { run } = await emptyNode();
  const { code, output } = await run('--node.dataDir', directory);
  expect([code, output]).toEqual([65, expect.stringContaining('assent-node data migrate')]);
  expect(checksumsIn(directory)).toMatchObject(before);
});

it('the command in the manual works as written', async () => {
  const cluster = await ScriptCluster.create();
  onTestFinished(() => cluster.destroy());
  unpackLegacy('0.2.0-cluster', join(cluster.folder, 'old'));
  await runPage(cluster, MIGRATION_PAGE);
  expect(readdirSync(join(cluster.folder, 'migrated'))).toContain('identity');
});
