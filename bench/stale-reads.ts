// Looks for stale reads: three nodes change the status of many transactions while each of them serves one slow backup
// after the other, and every change is read back when it has left the caches.
//
//   npm run bench:stale-reads                        a million changes
//   npm run bench:stale-reads -- --changes 50000
//
// Ends with 1 if a node has given a status that was not the newest.

import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Pool, request } from 'undici';
import { LocalCluster, type LocalNode } from './lib/local-cluster.ts';

const { values } = parseArgs({ options: { changes: { type: 'string', default: '1000000' } } });
const CHANGES = Number(values.changes);
if (!Number.isSafeInteger(CHANGES) || CHANGES < 1) throw new Error('--changes needs a count');

const CLIENTS = 96;
/** A change follows its prepare by so many transactions, so that both versions reach the disk. */
const CHANGE_LAG = 5_000;
/** More than the read cache holds. */
const READ_LAG = 50_000;
/** A backup is read at no more than 400 kB a second. */
const BACKUP_BYTES_PER_PAUSE = 200_000;
const BACKUP_PAUSE_MS = 500;
const ATTEMPTS_MAX = 20;

const cluster = await LocalCluster.create({
  nodes: 3,
  extraConfig: 'raft: { electionTimeoutMs: 5000 }',
});
const pools = cluster.nodes.map(({ url }) => new Pool(url, { connections: CLIENTS }));
const gids = Array.from({ length: CHANGES }, () => randomBytes(11).toString('hex'));
const ended = new AbortController();
const counts = { read: 0, stale: 0, backups: 0 };

async function ask(at: number, route: string, body?: object): Promise<string> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt += 1) {
    const answer = await pools[(at + attempt) % pools.length]?.request({
      path: `/api/dtmsvr/${route}`,
      method: body === undefined ? 'GET' : 'POST',
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = (await answer?.body.text()) ?? '';
    if (answer?.statusCode === 200) return text;
    if (![503, 504].includes(answer?.statusCode ?? 0)) throw new Error(`${route}: ${text}`);
  }
  throw new Error(`${route}: no node has answered`);
}

/** Client `first` has every CLIENTS-th transaction, so its own requests about one are in order. */
async function work(first: number): Promise<void> {
  const lagOf = (count: number): number => CLIENTS * Math.ceil(count / CLIENTS);
  const [changeLag, readLag] = [lagOf(CHANGE_LAG), lagOf(CHANGE_LAG + READ_LAG)];
  const message = { trans_type: 'msg', timeout_to_fail: 86_400 };
  for (let at = first; at < CHANGES + readLag; at += CLIENTS) {
    const [created, changed, read] = [gids[at], gids[at - changeLag], gids[at - readLag]];
    const steps = { steps: [{ action: '' }], payloads: ['{}'] };
    if (created !== undefined) await ask(at, 'prepare', { gid: created, ...message, ...steps });
    if (changed !== undefined) await ask(at, 'abort', { gid: changed, ...message });
    if (read === undefined) continue;
    const { transaction } = JSON.parse(await ask(at, `query?gid=${read}`));
    counts.read += 1;
    if (transaction?.status !== 'failed') counts.stale += 1;
    if (counts.read % 100_000 === 0) process.stderr.write(`${JSON.stringify(counts)}\n`);
  }
}

async function backUp({ url }: LocalNode): Promise<void> {
  while (!ended.signal.aborted) {
    const { statusCode, body } = await request(`${url}/v1/backup`);
    let bytes = 0;
    for await (const piece of body as AsyncIterable<Buffer>) {
      if (ended.signal.aborted) return;
      bytes += piece.length;
      if (bytes < BACKUP_BYTES_PER_PAUSE) continue;
      bytes = 0;
      await delay(BACKUP_PAUSE_MS);
    }
    if (statusCode === 200) counts.backups += 1;
  }
}

try {
  await cluster.startAll();
  await cluster.whole();
  const load = Promise.all(Array.from({ length: CLIENTS }, (_, first) => work(first)));
  await Promise.all([load.finally(() => ended.abort()), ...cluster.nodes.map(backUp)]);
  const { read, stale, backups } = counts;
  process.stdout.write(`${read} changes read back during ${backups} backups: ${stale} stale\n`);
  process.exitCode = stale === 0 ? 0 : 1;
} finally {
  await Promise.all(pools.map((pool) => pool.destroy()));
  await cluster.destroy();
}
