// Plays the incident of docs/operations/stuck-transactions.md with real processes. Each `console` block there is a command and what it has printed.
//
// RECORD_INCIDENT=1 writes what the commands print now into the page.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { Pool } from 'undici';
import { expect, it, onTestFinished } from 'vitest';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { Barrier } from '../../../support/bank.ts';
import { LocalCluster } from '../../../support/local-cluster.ts';
import { ROOT } from '../../../support/pattern-pages.ts';
import { v1At } from '../../../support/v1.ts';
import { HANGS_AFTER_MS } from '../lib/script-cluster.ts';

const COUNT = 10_000;
const GIDS = Array.from({ length: COUNT }, (_, at) => `transfer-${at + 1}`);
const CLIENTS = 64;
const PAGE = join(ROOT, 'docs/operations/stuck-transactions.md');
const BLOCK = /^```console\n\$ (.*?[^\\])\n(.*?)^```$/gms;
const LONG_WAIT = { timeout: HANGS_AFTER_MS / 2, interval: 250 };
const JOB = { id: 'after-outage' };

/** It has a barrier, as every service must: a new leader repeats the calls whose results the old one has not recorded. */
async function startBank() {
  const bank = { url: '', isBroken: true, calls: 0, barrier: new Barrier(), balance: 0 };
  const server = createServer({ keepAliveTimeout: HANGS_AFTER_MS }, (request, response) => {
    let body = '';
    request.on('data', (more: Buffer) => {
      body += more.toString();
    });
    request.on('end', () => {
      if (!bank.isBroken) {
        const query = new URL(request.url!, bank.url).searchParams;
        const field = (name: string) => String(query.get(name));
        if (bank.barrier.passes(field('gid'), field('branch_id'), field('op')))
          bank.balance += Number(body);
        bank.calls += 1;
      }
      response
        .writeHead(bank.isBroken ? 503 : 200)
        .end(bank.isBroken ? 'the database is not reachable' : '{}');
    });
  }).listen(0, '127.0.0.1');
  onTestFinished(() => server.close().closeAllConnections());
  await once(server, 'listening');
  bank.url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return bank;
}

/** Sends one request for each gid, and again while the answer is "try again". */
async function forAll<T>(
  url: string,
  requestOf: (gid: string, at: number) => { path: string; body?: string },
): Promise<T[]> {
  const pool = new Pool(url, { connections: CLIENTS });
  const answers: T[] = [];
  const queue = GIDS.entries();
  const work = async (): Promise<void> => {
    for (const [at, gid] of queue) {
      const request = requestOf(gid, at);
      for (let status = 503; status === 503 || status === 504; ) {
        const { statusCode, body } = await pool.request({
          method: request.body ? 'POST' : 'GET',
          ...request,
        });
        answers[at] = (await body.json()) as T;
        status = statusCode;
      }
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, work)).finally(() => pool.destroy());
  return answers;
}

/** Without what depends on the speed of the machine: times, progress, and all figures but those of the story. */
function essenceOf(output: string): string {
  return output
    .replace(/^ {2}[\d,]+ of .*\n/gm, '')
    .replace(/\s+/g, ' ')
    .replace(/\d+ ?(h|min|m|s)\b( \d+ ?(min|m|s)\b)?/g, 'a while')
    .replace(/transfer-\d+|[\d-]+T[\d:.]+Z|:\d+/g, '#')
    .replace(/\d+(,\d+)*/g, (figure) => (/^(10,?000|503)$/.test(figure) ? figure : '#'));
}

function terminalOf(cluster: LocalCluster, bankUrl: string) {
  let page = readFileSync(PAGE, 'utf8');
  const [recordedUrl] = /(?<=assent target pause )http:\/\/127\.0\.0\.1:\d+/.exec(page)!;
  page = page.replaceAll(recordedUrl, bankUrl);
  const blocks = [...page.matchAll(BLOCK)];
  const outputs: string[] = [];
  return {
    /** Runs the next command of the page, which must begin with `words`. The leader is asked first, so it dies under the command. */
    async type(words: string): Promise<void> {
      const [, command = ''] = blocks[outputs.length] ?? [];
      expect(command).toContain(`assent ${words}`);
      const env = {
        PATH: `${join(ROOT, 'cluster')}:${dirname(process.execPath)}:${process.env['PATH'] ?? ''}`,
        ASSENT_ENDPOINTS: [await cluster.leader(), ...cluster.nodes].map(({ url }) => url).join(),
      };
      outputs.push(
        await new Promise<string>((resolve, reject) => {
          const child = execFile(
            'bash',
            ['-c', `exec ${command} 2>&1`],
            { env },
            (error, output) =>
              error
                ? reject(new Error(`${command} ended with ${String(error.code)}:\n${output}`))
                : resolve(output),
          );
          onTestFinished(() => void child.kill());
        }),
      );
    },
    compare(): void {
      if (process.env['RECORD_INCIDENT'] === undefined) {
        expect(outputs.map(essenceOf)).toEqual(blocks.map(([, , shown = '']) => essenceOf(shown)));
        return;
      }
      writeFileSync(
        PAGE,
        page.replace(
          BLOCK,
          (_all, command: string) => `\`\`\`console\n$ ${command}\n${outputs.shift()!}\`\`\``,
        ),
      );
    },
  };
}

it(
  '10,000 stuck transactions are found, and retried once each while the leader is killed',
  async () => {
    const bank = await startBank();
    const cluster = await LocalCluster.create({ nodes: 3 });
    onTestFinished(() => cluster.destroy());
    await cluster.startAll();
    const terminal = terminalOf(cluster, bank.url);
    const { url } = await cluster.leader();
    const steps = [{ action: `${bank.url}/credit`, compensate: `${bank.url}/undo` }];
    await forAll(url, (gid, at) => ({
      path: '/api/dtmsvr/submit',
      body: JSON.stringify({
        gid,
        trans_type: 'saga',
        steps,
        payloads: [String(at + 1)],
        retry_interval: 1_800,
        request_timeout: 60,
      }),
    }));
    // Each node counts for itself, and the command may ask any of them.
    for (const node of cluster.nodes) {
      await expect
        .poll(() => v1At(node.url)('GET /v1/stuck'), LONG_WAIT)
        .toMatchObject({ groups: [{ errorKind: 'http_503', count: COUNT }] });
    }

    await terminal.type('stuck');
    await terminal.type('txn explain');
    await terminal.type('target pause');
    bank.isBroken = false;
    await terminal.type('target resume');
    expect(bank.calls).toBe(0);

    async function killLeader() {
      await expect
        .poll(async () => (await v1At(url)('GET /v1/jobs/{id}', JOB)).done, LONG_WAIT)
        .toBeGreaterThan(COUNT / 10);
      const { id } = await cluster.leader();
      cluster.signal(id, 'SIGKILL');
      return Date.now();
    }
    const [killedAtMs] = await Promise.all([killLeader(), terminal.type('txn retry')]);
    const heir = await cluster.leader();
    const v1 = v1At(heir.url);
    await expect.poll(() => bank.barrier.rows.size, LONG_WAIT).toBeGreaterThanOrEqual(COUNT);
    await expect
      .poll(() => v1('GET /v1/overview'), LONG_WAIT)
      .toMatchObject({ unfinished: { count: 0 } });
    await terminal.type('stuck');
    await terminal.type('audit list');

    const job = await v1('GET /v1/jobs/{id}', JOB);
    expect(job).toMatchObject({ status: 'done', total: COUNT, done: COUNT, skipped: 0, failed: 0 });
    expect(job.endedMs).toBeGreaterThan(killedAtMs);
    const touched = await forAll<ResponseOf<'GET /v1/transactions/{gid}/repairs'>>(
      heir.url,
      (gid) => ({ path: `/v1/transactions/${gid}/repairs` }),
    );
    expect(
      touched.filter(
        ({ repairs }) => repairs.map(({ seq, jobId }) => [seq, jobId]).join() !== `1,${JOB.id}`,
      ),
    ).toEqual([]);
    expect([...bank.barrier.rows].sort()).toEqual(GIDS.map((gid) => `${gid} 01 action`).sort());
    expect(bank.balance).toBe((COUNT * (COUNT + 1)) / 2);
    terminal.compare();
  },
  HANGS_AFTER_MS,
);
