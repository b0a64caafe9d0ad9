// The command `assent` when something goes wrong: answers are lost or forged, texts are hostile, and users change their minds.

import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { Profiler } from 'node:inspector';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { RECORDS_KEPT } from '../../../../src/cli/audit-chain.ts';
import { checkFile } from '../../../../src/cli/audit-copies.ts';
import { ENTER_SCREEN, LEAVE_SCREEN } from '../../../../src/cli/screen.ts';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { AUDIT_LOG } from '../../../../src/engine/admin/index.ts';
import { assent, launch } from '../../../support/command.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { lineWith, wordingOf } from '../../../support/wording.ts';
import { ADMIN_TOKEN } from '../../../unit/server/access/authorizers.ts';
import { type RealCluster, type RealNode, startCluster } from '../../../unit/server/real-nodes.ts';
import { Participant } from '../lib/participant.ts';

type AuditRecord = ResponseOf<'GET /v1/audit'>['records'][number];

const folder = mkdtempSync(join(tmpdir(), 'assent-command-'));
const urlOf = ({ config }: RealNode) => `http://127.0.0.1:${config.listen.httpPort}`;
const at = (...endpoints: string[]) => ({ ASSENT_ENDPOINTS: endpoints.join(), NO_COLOR: '1' });
let cluster: RealCluster;
let node: RealNode;
let url: string;
let bank: Participant;

beforeAll(async () => {
  cluster = await startCluster([1], { 'transactions.requestTimeoutMs': '30s' });
  bank = await Participant.start();
  node = cluster.nodes[0]!;
  url = urlOf(node);
  for (const name of ['ann', 'bob', 'eve'])
    await node.v1('POST /v1/tokens', { name, role: 'viewer' });
});
afterAll(async () => {
  await cluster.close();
  await bank.stop();
  rmSync(folder, { recursive: true });
});

/** Passes each request on to the node, and lets the test decide what becomes of the answer. */
async function proxy(
  reply: (answer: Buffer, response: ServerResponse, body: string) => unknown,
): Promise<string> {
  const server = createServer((request, response) => {
    const pass = async (): Promise<void> => {
      const body = await text(request);
      const headers = { 'content-type': 'application/json' };
      const answer = await fetch(url + request.url!, {
        method: request.method!,
        headers,
        body: body || null,
      });
      response.statusCode = answer.status;
      reply(Buffer.from(await answer.arrayBuffer()), response, body);
    };
    pass().catch(() => response.destroy());
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function stick(...gids: string[]): Promise<void> {
  const action = bank.on('debit', { status: 503, body: '\x1b[2J\u202eclosed' });
  for (const gid of gids) {
    const submitted = await node.submit({
      gid,
      trans_type: 'saga',
      steps: [{ action, compensate: '' }],
      payloads: ['{}'],
      retry_interval: 3_600,
    });
    expect(submitted.text).toContain('SUCCESS');
    await expect
      .poll(() => node.v1('GET /v1/transactions/{gid}', { gid }))
      .toMatchObject({ attemptCount: 1 });
  }
}

describe('audit verify', () => {
  /** As a forger would, who knows how hashes are made. */
  function forged(record: AuditRecord): AuditRecord {
    const fields = { ...record, subject: 'mallory', before: null, after: null, hash: undefined };
    const keys = [...Object.keys(fields), ...Object.keys(fields.actor)].sort();
    return {
      ...fields,
      hash: createHash('sha256').update(JSON.stringify(fields, keys)).digest('hex'),
    };
  }

  it.each<[string, (record: AuditRecord, last: number) => AuditRecord[], RegExp]>([
    [
      'a changed byte',
      (one) => [one.seq === 2 ? { ...one, subject: 'bib' } : one],
      /record 2 was modified/,
    ],
    ['a missing record', (one) => (one.seq === 2 ? [] : [one]), /record 2 is missing/],
    [
      'a record with a new hash',
      (one) => [one.seq === 2 ? forged(one) : one],
      /record 3 does not chain/,
    ],
    [
      'a cut end',
      (one, last) => (one.seq === last ? [] : [one]),
      /the end is truncated.*knows record/,
    ],
    ['a cut beginning', (one) => (one.seq === 1 ? [] : [one]), /the beginning is truncated/],
    [
      'a chain that is whole but another',
      (one, last) => [one.seq === last ? forged(one) : one],
      /are not those that http/,
    ],
  ])('finds %s in the copy of one node', async (_what, change, problem) => {
    const liar = await proxy((answer, response) => {
      const page = JSON.parse(answer.toString()) as ResponseOf<'GET /v1/audit'>;
      const records = page.records.flatMap((one) => change(one, page.last));
      response.end(
        JSON.stringify({ ...page, records, first: records[0]?.seq, last: records.at(-1)?.seq }),
      );
    });
    const { code, stdout } = await assent('audit verify', at(liar, url));
    expect(stdout).toMatch(problem);
    expect(code).toBe(5);
  });

  it('expects as many records as a cluster keeps', () => {
    expect(RECORDS_KEPT).toBe(AUDIT_LOG.countMax);
  });

  it('reads page after page, and does not call it success if a node cannot be read', async () => {
    const sparing = await proxy((answer, response) => {
      const page = JSON.parse(answer.toString()) as ResponseOf<'GET /v1/audit'>;
      response.end(
        JSON.stringify({
          ...page,
          records: page.records.slice(0, 1),
          next: page.records[1]?.seq ?? null,
        }),
      );
    });
    expect((await assent('audit verify', at(sparing, url))).stdout).toContain('the 2 copies agree');
    expect((await assent('audit verify', at(url, '127.0.0.1:1'))).code).toBe(8);
  });

  it('finds a changed byte anywhere in a file, a cut end, and by a noted head also a forged end', async () => {
    const file = join(folder, 'audit');
    const head = (await assent(`audit export ${file}`, at(url))).stdout.trim().split('\n').at(-1)!;
    const whole = readFileSync(file);
    expect((await assent(`audit verify ${file} --head ${head}`)).code).toBe(0);
    writeFileSync(file, `${whole.toString().replaceAll('\n', '\r\n')}\r\n`);
    expect((await assent(`audit verify ${file} --head ${head}`)).code).toBe(0);
    for (let place = 0; place < whole.length; place += 7) {
      writeFileSync(file, whole.with(place, whole[place]! ^ 1));
      expect(
        await checkFile(file, [], new AbortController().signal),
        `byte ${place}`,
      ).toMatchObject({ state: 'broken' });
    }
    const lines = whole.toString().trim().split('\n');
    const last = JSON.parse(lines.pop()!) as AuditRecord;
    writeFileSync(file, lines.join('\n'));
    const cut = await assent(`audit verify ${file} --json`);
    const [{ state, problem }] = (
      JSON.parse(cut.stdout) as { copies: [{ state: string; problem: string }] }
    ).copies;
    expect([cut.code, state]).toEqual([5, 'broken']);
    expect(problem.replace(/\d+/g, 'N')).toMatchInlineSnapshot(
      `"the end is truncated: it stops at record N of N"`,
    );
    writeFileSync(file, [...lines, JSON.stringify(forged(last))].join('\n'));
    expect((await assent(`audit verify ${file}`)).code).toBe(0);
    expect((await assent(`audit verify ${file} --head ${head}`)).code).toBe(5);
  });
});

describe('several endpoints', () => {
  const rotations = async () => (await node.v1('GET /v1/audit', { subject: 'ann' })).records.length;

  it('take a change from a node that cannot be reached to the next', async () => {
    const before = await rotations();
    expect((await assent('token rotate ann', at('127.0.0.1:1', url))).code).toBe(0);
    expect(await rotations()).toBe(before + 1);
  });

  it.each<[string, (response: ServerResponse) => unknown]>([
    ['the connection breaks', (response) => response.destroy()],
    ['a proxy answers 503', (response) => response.writeHead(503).end('<html>')],
    [
      'the node does not know the outcome',
      (response) => response.writeHead(504).end('{"code":"OUTCOME_UNKNOWN","message":"lost"}'),
    ],
  ])('repeat a question but no change if %s', async (_what, lose) => {
    const endpoints = at(await proxy((_answer, response) => lose(response)), url);
    const before = await rotations();
    expect((await assent('token list', endpoints)).code).toBe(0);
    expect(await assent('token rotate ann', endpoints)).toMatchObject({ code: 11, stdout: '' });
    expect(await rotations()).toBe(before + 1);
  });

  it('give up on a node that is silent', async () => {
    const silent = at(await proxy(() => undefined));
    expect(await wordingOf(assent('whoami --timeout 50ms', silent), 3)).toMatchSnapshot();
  });

  it('start one job, although the answer to its start is lost', async () => {
    await stick('lost-1');
    const lossy = await proxy((answer, response, body) =>
      body.includes('"dryRun":true') ? response.end(answer) : response.destroy(),
    );
    expect(await assent('txn retry --gid-prefix lost- --yes', at(lossy, url))).toMatchObject({
      code: 0,
    });
    const { jobs } = await node.v1('GET /v1/jobs');
    expect(jobs.filter(({ filter }) => filter.gidPrefix === 'lost-')).toMatchObject([{ done: 1 }]);
  });

  it('lose no event when a node stops, and say what is wrong when the majority is gone', async () => {
    const three = await startCluster([1, 2, 3], { 'api.operationTimeoutMs': '500' });
    onTestFinished(() => three.close());
    const [first, second, third] = three.nodes as [RealNode, RealNode, RealNode];
    const endpoints = at(...three.nodes.map(urlOf));
    const events = launch('events', endpoints);
    await expect.poll(() => events.seen.stdout).toContain('Voters: 1, 2, 3');
    await first.node.stop();
    const saga = {
      gid: 'meanwhile',
      trans_type: 'saga',
      steps: [{ action: '', compensate: '' }],
      payloads: ['{}'],
    };
    await expect.poll(async () => (await third.submit(saga)).status).toBeLessThan(500);
    await expect.poll(() => events.seen.stdout).toContain('meanwhile: succeed');
    expect((await events.interrupt()).code).toBe(130);

    await second.node.stop();
    await Promise.all([
      expect.poll(() => assent('stuck --timeout 1s', endpoints)).toMatchObject({ code: 4 }),
      expect
        .poll(() => assent('check', endpoints))
        .toMatchObject({ code: 5, stdout: expect.stringContaining('has a majority. ') as unknown }),
      expect
        .poll(async () => (await assent('member list', endpoints)).stdout)
        .toContain('no quorum'),
    ]);
  });
});

it('speaks mutual TLS, and says what is missing for it', async () => {
  for (const [kind = '', ...more] of [
    ['authority'],
    ['api', 'node', '127.0.0.1'],
    ['client', 'ann'],
  ])
    execFileSync(join(ROOT, 'cluster/certificates.sh'), [kind, folder, ...more]);
  const { config } = await cluster.startAnother({
    'cluster.join': 'true',
    'tls.certificatesFile': `${folder}/node.pem`,
    'tls.privateKeyFile': `${folder}/node-key.pem`,
    'tls.clientAuthoritiesFile': `${folder}/authority.pem`,
    'security.adminToken': ADMIN_TOKEN,
  });
  writeFileSync(`${folder}/token`, `${ADMIN_TOKEN}\n`);
  const secure = at(`https://127.0.0.1:${config.listen.httpPort}`);
  const trusting = `raft status --token-file ${folder}/token --ca ${folder}/authority.pem`;
  expect(await wordingOf(assent('raft status', secure), 3)).toMatchSnapshot();
  expect(await wordingOf(assent(trusting, secure), 9)).toMatchSnapshot();
  expect(
    await assent(`${trusting} --cert ${folder}/ann.pem --key ${folder}/ann-key.pem`, secure),
  ).toMatchObject({ code: 0, stderr: '' });
});

it('does not report an earlier job of the same name as the work that it has previewed', async () => {
  const line = 'txn retry --gid-prefix twice- --job-id twice --yes';
  await stick('twice-1');
  expect((await assent(line, at(url))).code).toBe(0);
  await stick('twice-2');
  expect(await assent(line, at(url))).toMatchObject({ code: 7, stdout: '' });
});

describe('on a terminal', () => {
  async function asked(line: string) {
    const running = launch(line, at(url), { isTTY: true });
    await expect.poll(() => running.seen.stderr).toContain('Continue? [y/N]');
    return running;
  }

  it('only a yes makes a change, and only to the transactions of the preview', async () => {
    await stick('asked-1');
    const line = 'txn force-stop --gid-prefix asked- --reason r';
    for (const answer of ['\n', 'yesterday\n', '']) {
      const { keyboard, ended } = await asked(line);
      keyboard.end(answer);
      expect((await ended).code).toBe(10);
    }
    expect((await (await asked(line)).interrupt()).code).toBe(130);
    const { keyboard, ended } = await asked(line);
    const { nowMs } = await node.v1('GET /v1/transactions');
    await expect
      .poll(async () => (await node.v1('GET /v1/transactions')).nowMs)
      .toBeGreaterThan(nowMs + 1);
    await stick('asked-2');
    keyboard.write('y\n');
    expect((await ended).stdout).toContain('1 of 1 changed');
    const { transactions } = await node.v1('GET /v1/transactions', { gidPrefix: 'asked-' });
    expect(transactions.map(({ status }) => status)).toEqual(['failed', 'submitted']);
  });

  it('a change of settings is refused if somebody has made another since its preview', async () => {
    const { keyboard, ended } = await asked('config set logging.level=warn');
    await node.v1('POST /v1/settings', { values: { 'logging.level': 'error' } });
    keyboard.write('y\n');
    expect((await ended).code).toBe(7);
  });

  it('Ctrl-C ends the bar of a job, and says that the job goes on', async () => {
    await stick('slow-1');
    const frozen = await proxy((answer, response) =>
      response.end(answer.toString().replace('"status":"done"', '"status":"running"')),
    );
    const running = launch('txn retry --gid-prefix slow- --job-id slow --yes', at(frozen), {
      isTTY: true,
    });
    await expect.poll(() => running.seen.stderr).toMatch(/[░█] \d+% +\d of 1 changed/);
    const { code, stderr } = await running.interrupt();
    expect(lineWith(stderr, 'assent job watch slow').replace(/\d+/g, 'N')).toMatchInlineSnapshot(
      `"hint: The job continues (N of N changed, N skipped, N failed). Use "assent job watch slow" or "assent job stop slow"."`,
    );
    expect(code).toBe(130);
  });

  it('top outlasts an outage, and gives the screen back', async () => {
    let isDown = false;
    const shaky = await proxy((answer, response) =>
      isDown ? response.destroy() : response.end(answer),
    );
    const running = launch('top --interval 10ms', at(shaky), { isTTY: true });
    await expect.poll(() => running.seen.stdout).toContain('Node 1 is the leader');
    isDown = true;
    await expect.poll(() => running.seen.stdout).toContain('This data may be stale');
    const { stdout } = await running.interrupt();
    expect([stdout.startsWith(ENTER_SCREEN), stdout.endsWith(LEAVE_SCREEN)]).toEqual([true, true]);
  });

  it('what clients and services have written is shown, and not obeyed', async () => {
    const gid = '=1+1\u200b/..';
    await stick(gid);
    for (const line of [
      'txn list',
      'txn list --csv',
      `txn show ${gid}`,
      `txn show ${gid} --json`,
      `txn show ${gid}x`,
      'txn retry --all',
    ]) {
      const { stdout, stderr } = await assent(line, at(url));
      expect(stdout + stderr, line).toContain(
        line.endsWith('csv') ? "\n'=1+1\\u200b" : '=1+1\\u200b',
      );
      expect((stdout + stderr).replaceAll('\n', ''), line).not.toMatch(/\p{C}/u);
    }
  });
});

describe('backup save', () => {
  const files = (name: string) => readdirSync(folder).filter((one) => one.startsWith(name));

  it('makes a file that only its owner can read, and replaces none', async () => {
    expect((await assent(`backup save ${folder}/whole`, at(url))).code).toBe(0);
    expect(statSync(`${folder}/whole`).mode & 0o777).toBe(0o600);
    expect((await assent(`backup save ${folder}/whole`, at(url))).code).toBe(7);
    expect(files('whole')).toEqual(['whole']);
  });

  it.each<[string, (whole: Buffer) => Uint8Array]>([
    ['is truncated', (whole) => whole.subarray(0, -36)],
    ['is corrupt', (whole) => whole.with(-99, whole.at(-99)! ^ 1)],
    ['has trailing data', (whole) => Buffer.concat([whole, whole])],
  ])('leaves no file if the backup %s', async (what, harm) => {
    const harmful = await proxy((answer, response) =>
      response.end(response.statusCode === 200 ? harm(answer) : answer),
    );
    const { code, stderr } = await assent(`backup save ${folder}/harmed`, at(harmful));
    expect(stderr).toContain(what);
    expect([code, files('harmed')]).toEqual([1, []]);
  });

  it('leaves no file if its process gets Ctrl-C', async () => {
    const stalling = await proxy((answer, response) =>
      response.statusCode === 200 ? response.write(answer.subarray(0, 50)) : response.end(answer),
    );
    const { child, ended } = start(['backup', 'save', `${folder}/half`], stalling);
    await expect
      .poll(() => files('half').map((name) => statSync(join(folder, name)).size))
      .toEqual([50]);
    child.kill('SIGINT');
    expect([await ended, files('half')]).toEqual([{ code: 130, stderr: '' }, []]);
  });
});

function start(words: readonly string[], endpoint: string, environment = {}) {
  const child = spawn(process.execPath, [join(ROOT, 'dist/cli/main.js'), ...words], {
    env: { ...at(endpoint), ...environment },
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  const ended = Promise.all([text(child.stderr), once(child, 'exit')]).then(([stderr]) => ({
    code: child.exitCode,
    stderr,
  }));
  return { child, ended };
}

describe('the process', () => {
  it('ends quietly when nobody reads its output any more', async () => {
    const { child, ended } = start(['top', '--interval', '10ms'], url);
    await once(child.stdout, 'data');
    child.stdout.destroy();
    expect(await ended).toEqual({ code: 0, stderr: '' });
  });

  it('loads few packages, so that it starts quickly', async () => {
    const coverage = join(folder, 'coverage');
    const { code } = await start(['stuck'], url, { NODE_V8_COVERAGE: coverage }).ended;
    const { result } = JSON.parse(
      readFileSync(join(coverage, readdirSync(coverage)[0]!), 'utf8'),
    ) as {
      result: Profiler.ScriptCoverage[];
    };
    // In the bundle, each module is a function that is named after its file.
    const loaded = result
      .flatMap(({ functions }) => functions.filter(({ ranges }) => ranges[0]!.count > 0))
      .flatMap(({ functionName }) => /node_modules\/([^/]+)/.exec(functionName)?.[1] ?? []);
    const ofTables = [
      'ansi-regex',
      'cli-table3',
      'emoji-regex',
      'is-fullwidth-code-point',
      'string-width',
      'strip-ansi',
    ];
    expect([code, new Set(loaded)]).toEqual([0, new Set(['commander', 'picocolors', ...ofTables])]);
  });
});
