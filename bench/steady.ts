// The steady state: millions of sagas with random gids are stored, and retention deletes while new
// ones arrive. A full cluster is measured in turn with an empty one, and so are its restore, the
// catch-up of new members under load, and a restart of all nodes.
//
//   npm run bench -- steady                                   10 million and 1 million; about 12 minutes
//   npm run bench -- steady --stored 2000000 --rounds 3
//   npm run bench -- steady --stored 1000000 --live --main ../0.10/dist/server/main.js     without history files
//
// It needs about 1.2 KB of disk for each saga. Progress goes to standard error, the table to standard output.

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import { LocalCluster, until } from '../test/support/local-cluster.ts';
import {
  cpuMicros,
  peakResidentMiB,
  pidOf,
  resetPeakResident,
  startListener,
  stopProcess,
} from '../test/support/processes.ts';
import { v1At } from '../test/support/v1.ts';
import { spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { runLoad } from './lib/load.ts';
import type { Measured, Pace } from './lib/pace.ts';
import { writeBackupOf } from './lib/stored-sagas.ts';

const { values } = parseArgs({
  options: {
    stored: { type: 'string', default: '10000000,1000000' },
    rounds: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '5' },
    warmup: { type: 'string', default: '20' },
    /** Sagas that expire in each second, also while another cluster has its turn. */
    expiring: { type: 'string', default: '4000' },
    live: { type: 'boolean', default: false },
    main: { type: 'string', default: join(import.meta.dirname, '../dist/server/main.js') },
  },
});

const CLIENTS: Pace = { kind: 'closed', clients: 64 };
/** While a member catches up. Closed loops would take the CPU that separate machines would not share. */
const BACKGROUND: Pace = { kind: 'open', perSecond: 1_000 };
const CATCH_UP_MS_MAX = 3_600_000;
/** To generate, restore and copy one saga takes about so long. Retention begins after that. */
const SETUP_MS_EACH = 0.04;
const main = resolve(values.main);

interface Subject {
  readonly name: string;
  readonly cluster: LocalCluster;
  readonly figures: Map<string, number[]>;
}

const startedAt = performance.now();
function say(text: string): void {
  console.error(`[${((performance.now() - startedAt) / 1000).toFixed(0)} s] ${text}`);
}

function record({ name, figures }: Subject, row: string, value: number): void {
  figures.set(row, [...(figures.get(row) ?? []), value]);
  say(`${name}: ${row}: ${value.toFixed(2)}`);
}

async function seconds(work: () => Promise<unknown>): Promise<number> {
  const beganAt = performance.now();
  await work();
  return (performance.now() - beganAt) / 1000;
}

async function load(
  cluster: LocalCluster,
  warmupMs: number,
  measureMs: number,
  pace = CLIENTS,
): Promise<Measured> {
  const { url } = await cluster.leader();
  const participantUrl = `http://127.0.0.1:${participants.port}`;
  const kind = 'two-branches-wait';
  return runLoad({ urls: [url], participantUrl, kind, pace, warmupMs, measureMs });
}

async function restore(subject: Subject, backup: string): Promise<void> {
  const { cluster } = subject;
  const node = cluster.node(1);
  rmSync(join(node.directory, 'data'), { recursive: true });
  const words = ['data', 'restore', backup, '--accept-data-loss', '--config'];
  const run = () =>
    promisify(execFile)(process.execPath, [main, ...words, join(node.directory, 'node.yaml')]);
  record(subject, 'restore of the backup, s', await seconds(run));
  await cluster.startAll();
  await v1At(node.url)('POST /v1/quarantine/release');
}

async function addMember(subject: Subject): Promise<void> {
  const { cluster } = subject;
  const node = await cluster.makeWaiting();
  await cluster.start(node.id);
  const v1 = v1At((await cluster.leader()).url);
  const joining = { isOver: false };
  const background = (async () => {
    while (!joining.isOver) await load(cluster, 0, 1_000, BACKGROUND);
  })();
  const join = async () => {
    const add = () => v1('POST /v1/members', { address: node.peerAddress });
    const { id = 0 } = await until('a new voter', CATCH_UP_MS_MAX, add);
    cluster.admitted(node, id);
    await cluster.whole();
  };
  const took = await seconds(join).finally(() => (joining.isOver = true));
  await background;
  record(subject, 'a new member catches up under load, s', took);
}

async function fill(subject: Subject, count: number, firstExpiryMs: number): Promise<void> {
  const backup = join(scratch, 'backup');
  say(`${subject.name}: generating`);
  const perSecond = Number(values.expiring);
  await writeBackupOf(backup, { count, perSecond, firstExpiryMs, isLive: values.live });
  record(subject, 'bytes in the backup for each saga', statSync(backup).size / count);
  await restore(subject, backup);
  rmSync(backup);
  await addMember(subject);
  await addMember(subject);
  recordPeakMemory(subject, 'peak memory of a node until then, MiB');
}

/** By the disk, so with the journal and other programs. A process is charged whole folios instead. */
function writtenBytes(): number {
  const { dev } = statSync(scratch);
  const stat = readFileSync(`/sys/dev/block/${(dev >> 8) & 0xfff}:${dev & 0xff}/stat`, 'utf8');
  return 512 * Number(stat.trim().split(/\s+/)[6]);
}

async function measureRound(subject: Subject): Promise<number> {
  const pids = subject.cluster.nodes.map(({ child }) => pidOf(child));
  const before = { cpu: pids.map(cpuMicros), written: writtenBytes() };
  const measured = await load(subject.cluster, 1_000, 1000 * Number(values.seconds));
  const cpu = pids.map((pid, at) => cpuMicros(pid) - (before.cpu[at] ?? 0));
  const written = (writtenBytes() - before.written) / pids.length;
  const { perSecond, p99Ms, errors, answered } = measured;
  if (errors > 0) throw new Error(`${errors} sagas failed on ${subject.name}`);
  record(subject, 'sagas per second', perSecond);
  record(subject, 'p99, ms', p99Ms);
  record(subject, 'CPU of all nodes for each saga, µs', cpu.reduce((a, b) => a + b) / answered);
  record(subject, 'bytes written for each saga and node', written / answered);
  return perSecond;
}

/** Since it was last recorded. */
function recordPeakMemory(subject: Subject, row: string): void {
  const pids = subject.cluster.nodes.map(({ child }) => pidOf(child));
  record(subject, row, Math.max(...pids.map(peakResidentMiB)));
  for (const pid of pids) resetPeakResident(pid);
}

async function recordSizes(subject: Subject): Promise<void> {
  const { cluster } = subject;
  recordPeakMemory(subject, 'peak memory of a node under load, MiB');
  const metrics = await (await fetch(`${(await cluster.leader()).url}/metrics`)).text();
  for (const name of ['transactions', 'files']) {
    const value = new RegExp(`^assent_history_${name} (.+)$`, 'm').exec(metrics)?.[1];
    if (value !== undefined) record(subject, `${name} in the history at the end`, Number(value));
  }
}

/** Against the warm, empty cluster, which is measured right afterwards. */
async function measureRestart(subject: Subject, empty: Subject): Promise<void> {
  const { cluster } = subject;
  await Promise.all(cluster.nodes.map(({ id }) => cluster.stop(id)));
  record(
    subject,
    'from the start of all nodes until ready, s',
    await seconds(() => cluster.startAll()),
  );
  const { perSecond } = await load(cluster, 8_000, 2_000);
  const warm = await load(empty.cluster, 1_000, 2_000);
  record(subject, 'seconds 9 and 10 after that, × warm and empty', perSecond / warm.perSecond);
}

function table(subjects: readonly Subject[]): string {
  const rows = new Set(subjects.flatMap(({ figures }) => [...figures.keys()]));
  const cell = (all: readonly number[] | undefined): string => {
    if (all === undefined) return '';
    const { median } = spreadOf(all);
    return median.toLocaleString('en', { maximumFractionDigits: median < 10 ? 2 : 0 });
  };
  return [
    ['', ...subjects.map(({ name }) => name)],
    ['---', ...subjects.map(() => '--:')],
    ...[...rows].map((row) => [row, ...subjects.map(({ figures }) => cell(figures.get(row)))]),
  ]
    .map((cells) => `| ${cells.join(' | ')} |`)
    .join('\n');
}

async function newSubject(name: string, nodes: number): Promise<Subject> {
  const subject = { name, cluster: await LocalCluster.create({ nodes, main }), figures: new Map() };
  subjects.push(subject);
  return subject;
}

const where = conditions();
const scratch = mkdtempSync(join(tmpdir(), 'assent-steady-'));
const participants = await startListener(`${import.meta.dirname}/lib/participants.ts`, []);
const subjects: Subject[] = [];
try {
  const counts = values.stored.split(',').map(Number);
  const firstExpiryMs = Date.now() + Math.round(SETUP_MS_EACH * counts.reduce((a, b) => a + b));
  const empty = await newSubject('empty', 3);
  for (const count of counts)
    await fill(await newSubject(`${count.toLocaleString('en')} stored`, 1), count, firstExpiryMs);
  await empty.cluster.startAll();
  for (const { cluster } of subjects) await load(cluster, 1000 * Number(values.warmup), 0);
  // Nothing would be deleted in the first rounds.
  await until(
    'retention begins',
    CATCH_UP_MS_MAX,
    async () => Date.now() > firstExpiryMs || undefined,
  );
  for (let round = 1; round <= Number(values.rounds); round += 1) {
    const reference = await measureRound(empty);
    for (const subject of subjects.slice(1))
      record(subject, '× empty', (await measureRound(subject)) / reference);
  }
  for (const subject of subjects) await recordSizes(subject);
  for (const subject of subjects.slice(1))
    for (let count = 0; count < 3; count += 1) await measureRestart(subject, empty);
  console.log(`${conditionsLine(where)}\n\n${table(subjects)}`);
} finally {
  await Promise.all(subjects.map(({ cluster }) => cluster.destroy()));
  await stopProcess(participants.child);
  rmSync(scratch, { recursive: true, force: true });
}
