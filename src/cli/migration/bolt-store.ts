// Reads dtm's BoltDB file for a migration. The file is never written, only renamed: to FILE.moving
// before the import (`fence`), and to FILE.moved once the import is verified (`seal`). So a
// restarted dtm finds none of its transactions. The marker that says which migration owns the store
// is the separate file FILE.assent.

import { spawnSync } from 'node:child_process';
import {
  closeSync,
  existsSync,
  linkSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { syncFolder } from '../atomic-file.ts';
import { Failure, fileFailure } from '../failure.ts';
import { BoltFile, type BoltView, type Pair } from './bolt-file.ts';
import { recordOf, summaryOf, topicOfJson } from './json-records.ts';
import {
  type DtmStore,
  type DtmTopic,
  FENCE_STATUSES,
  fieldsOf,
  type MarkerWriteMode,
  markerOf,
  PAGE,
  type StoredTransaction,
  type StoreMarker,
  stageOf,
  type TransactionSummary,
} from './store.ts';

const SUFFIXES = { moving: '.moving', open: '', moved: '.moved' } as const;
const MARKER_SUFFIX = '.assent';
const LOCKED_EXIT = 75;

export class BoltStore implements DtmStore {
  readonly #path: string;
  readonly #file: BoltFile;
  #stage: keyof typeof SUFFIXES;
  #fencedTxid: bigint | undefined;

  /**
   * The file of an interrupted import takes precedence, even if dtm has created a new file since.
   * @throws Failure
   */
  constructor(path: string) {
    this.#path = path;
    const stages = ['moving', 'open', 'moved'] as const;
    this.#stage = stages.find((stage) => existsSync(path + SUFFIXES[stage])) ?? 'open';
    try {
      this.#file = new BoltFile(this.#name);
    } catch (error) {
      throw fileFailure(this.#name, error);
    }
  }

  get #name(): string {
    return this.#path + SUFFIXES[this.#stage];
  }

  readMarker(): Promise<StoreMarker | undefined> {
    const path = this.#path + MARKER_SUFFIX;
    try {
      return Promise.resolve(markerOf(readFileSync(path, 'utf8')));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return Promise.resolve(undefined);
      throw fileFailure(path, error);
    }
  }

  writeMarker(marker: StoreMarker, how: MarkerWriteMode): Promise<void> {
    const path = this.#path + MARKER_SUFFIX;
    const temporaryPath = `${path}-${marker.id}`;
    if (how === 'ifAbsent' && existsSync(path)) return Promise.resolve();
    try {
      writeFileSync(temporaryPath, JSON.stringify(marker), { flush: true });
      // Unlike a rename, a link fails if another import was faster.
      (how === 'replace' ? renameSync : linkSync)(temporaryPath, path);
      syncFolder(dirname(this.#path));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw fileFailure(path, error);
    } finally {
      rmSync(temporaryPath, { force: true });
    }
    return Promise.resolve();
  }

  #view<T>(read: (view: BoltView) => T): T {
    try {
      return this.#file.view(read);
    } catch (error) {
      throw fileFailure(this.#name, error);
    }
  }

  /**
   * Maps an unfinished status to its `moving-…` or `moved-…` form, according to the file's current
   * name. SQL and Redis stores write these forms into dtm's records (store.ts).
   */
  #fencedStatusOf(status: string): string {
    return FENCE_STATUSES.find(({ open }) => open === status)?.[this.#stage] ?? status;
  }

  async *summaries(which: 'unfinished' | 'all'): AsyncGenerator<readonly TransactionSummary[]> {
    // dtm's index has stale entries, but lacks no unfinished transaction.
    const bucket = which === 'all' ? 'global' : 'index';
    const seen = new Set<string>();
    for (let from: Buffer = Buffer.alloc(0); ; ) {
      const start = from;
      const pairs = this.#view((view) => firstPage(view.range(bucket, start)));
      const last = pairs.at(-1);
      if (last === undefined) return;
      from = Buffer.concat([last[0], Buffer.of(0)]);
      const summaries = pairs.flatMap(([key, value]): TransactionSummary | [] => {
        if (which === 'all') return this.#summaryOf(key.toString(), value.toString());
        const gid = value.toString();
        const json = seen.has(gid) ? undefined : this.#view((view) => view.get('global', gid));
        const summary = json === undefined ? undefined : this.#summaryOf(gid, json);
        if (summary === undefined || ['finished', 'moved'].includes(stageOf(summary.status)))
          return [];
        seen.add(gid);
        return summary;
      });
      // Yields to the event loop between pages, so that the migration's proxy can serve requests.
      await new Promise(setImmediate);
      yield summaries;
    }
  }

  #summaryOf(gid: string, json: string): TransactionSummary {
    const summary = summaryOf(gid, json);
    return { ...summary, status: this.#fencedStatusOf(summary.status) };
  }

  read(gids: readonly string[]): Promise<readonly StoredTransaction[]> {
    const stored = gids.flatMap((gid): StoredTransaction | [] => {
      const { json, rows } = this.#view((view) => ({
        json: view.get('global', gid),
        rows: rowsOf(view, gid),
      }));
      if (json === undefined) return [];
      const record = recordOf(gid, json, rows);
      return { record: { ...record, status: this.#fencedStatusOf(record.status) } };
    });
    return Promise.resolve(stored);
  }

  statusOf(gid: string): Promise<string | undefined> {
    const json = this.#view((view) => view.get('global', gid));
    return Promise.resolve(json === undefined ? undefined : this.#summaryOf(gid, json).status);
  }

  topics(): Promise<readonly DtmTopic[]> {
    const pairs = this.#view((view) => [...view.range('kv', Buffer.alloc(0))]);
    const topics = pairs.filter(([key]) => key.toString().startsWith('topics-'));
    return Promise.resolve(topics.map(([, value]) => topicOfJson(value.toString())));
  }

  fence(): Promise<void> {
    if (this.#stage === 'moved') return Promise.resolve();
    // Node has no API for flock. Without the `flock` tool, `seal` still detects a write by dtm.
    const flock = ['--nonblock', '--shared', '--conflict-exit-code', String(LOCKED_EXIT)];
    const fd = openSync(this.#name, 'r');
    const { status } = spawnSync('flock', [...flock, '3'], {
      stdio: ['ignore', 'ignore', 'ignore', fd],
    });
    closeSync(fd);
    if (status === LOCKED_EXIT) throw stillRunning(`dtm has locked ${this.#name}`);
    this.#rename('moving');
    this.#fencedTxid = this.#file.txid;
    return Promise.resolve();
  }

  seal(): Promise<void> {
    if (this.#stage === 'moved') return Promise.resolve();
    if (this.#file.txid !== this.#fencedTxid)
      throw stillRunning(`dtm has written to ${this.#name}`);
    // The file of an earlier cutover is kept.
    const moved = this.#path + SUFFIXES.moved;
    if (existsSync(moved)) renameSync(moved, `${moved}-${Date.now()}`);
    this.#rename('moved');
    return Promise.resolve();
  }

  #rename(stage: keyof typeof SUFFIXES): void {
    try {
      renameSync(this.#name, this.#path + SUFFIXES[stage]);
      this.#stage = stage;
      syncFolder(dirname(this.#path));
    } catch (error) {
      throw fileFailure(this.#name, error);
    }
  }

  close(): Promise<void> {
    this.#file.close();
    return Promise.resolve();
  }
}

function stillRunning(message: string): Failure {
  return new Failure('notPossible', 'NOT_POSSIBLE', message, 'Stop dtm, and run the import again.');
}

function firstPage(pairs: Iterable<Pair>): readonly Pair[] {
  const first: Pair[] = [];
  for (const pair of pairs) if (first.push(pair) === PAGE) break;
  return first;
}

/**
 * Reads a gid's branch rows one by one, under the keys gid + 000, 001 and so on. A prefix scan
 * would stop early at the rows of another gid: those of order10 sort among those of order1.
 */
function rowsOf(view: BoltView, gid: string): readonly string[] {
  const rows: string[] = [];
  for (;;) {
    const json = view.get('branches', gid + String(rows.length).padStart(3, '0'));
    if (json === undefined || fieldsOf(json)['gid'] !== gid) return rows;
    rows.push(json);
  }
}
