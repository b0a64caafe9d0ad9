// The merge thread writes the bytes that the main thread would, and no failure of it stops merging.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { expect, it, onTestFinished } from 'vitest';
import {
  Compactor,
  DEFAULT_HISTORY_CONFIG,
  EMPTY_MANIFEST,
  History,
  HistoryFolder,
} from '../../../../src/engine/history/index.ts';
import { NodeFiles } from '../../../../src/engine/log/index.ts';
import {
  FAILURE_PAUSE_MS,
  IDLE_MS_MAX,
  JOB_MS_MAX,
  MergeThread,
} from '../../../../src/server/merging/merge-thread.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { eventually, REAL_CLOCK } from '../../../support/real-clock.ts';
import { threadModule } from '../../../support/socket-thread.ts';
import { recordOf } from '../../engine/history/fixtures.ts';

const THREAD = threadModule('../merging/thread-main.ts');
const STUCK = new URL('data:text/javascript,for(;;);');
const CONFIG = { ...DEFAULT_HISTORY_CONFIG, mergeCount: 3 };

/** Three files that are due to be merged. Without `threadFile`, there is no merger. */
async function world(threadFile?: URL, recordsPerFile = 200) {
  const directory = mkdtempSync(`${tmpdir()}/assent-merge-`);
  const folder = new HistoryFolder(new NodeFiles(), directory, [], CONFIG);
  const history = await History.open(folder, EMPTY_MANIFEST);
  for (let file = 0; file < CONFIG.mergeCount; file += 1) {
    const records = Array.from({ length: recordsPerFile }, (_, at) =>
      recordOf(`g${at}-${file}`, 1_000 + 150 * file + at, 100),
    );
    await history.stage(records, 0, () => Promise.resolve());
    history.commit(history.manifest(0));
  }
  const clock = new ManualClock();
  const warnings: unknown[] = [];
  const logger = { info: () => undefined, warn: (fields: object) => void warnings.push(fields) };
  const thread = new MergeThread({ clock, logger, ...(threadFile && { threadFile }) });
  const compactor = new Compactor(history, {
    clock: REAL_CLOCK,
    logger,
    fatal: (error) => void warnings.push(error),
    merger: threadFile && thread,
    rank: () => 0,
    nowMs: () => 0,
    watermarkMs: () => 0,
    spaceLow: () => false,
    flush: () => Promise.resolve(true),
    fetcherFor: () => () => Promise.resolve(undefined),
  });
  onTestFinished(async () => {
    await compactor.stop();
    await history.close();
    rmSync(directory, { recursive: true });
  });
  const merged = async (): Promise<string> => {
    compactor.wake();
    await eventually(() => history.files.length === 1);
    return readFileSync(history.files[0]!.path, 'hex');
  };
  const fileCount = (): number => readdirSync(directory).length;
  return { history, clock, warnings, thread, compactor, merged, fileCount };
}

const expected = async (): Promise<string> => (await world()).merged();

it('the thread writes the same bytes, and ends when it is idle', async () => {
  const { clock, warnings, thread, merged } = await world(THREAD);
  expect(await merged()).toBe(await expected());
  expect([thread.isRunning, warnings]).toEqual([true, []]);
  await clock.advance(IDLE_MS_MAX);
  await eventually(() => !thread.isRunning);
  expect([thread.isAvailable, warnings]).toEqual([true, []]);
});

if (process.platform === 'linux')
  it('only the thread lowers its priority', async () => {
    const before = getPriority();
    await (await world(THREAD)).merged();
    const niceValues = readdirSync('/proc/self/task').map((task) => getPriority(Number(task)));
    expect(niceValues).toContain(Math.min(19, before + 10));
    expect(getPriority()).toBe(before);
  });

it('a small merge starts no thread', async () => {
  const { thread, merged } = await world(THREAD, 5);
  await merged();
  expect(thread.isRunning).toBe(false);
});

it.each([
  ['is missing', new URL('file:///nonexistent.js')],
  ['exits', new URL('data:text/javascript,process.exit()')],
])('if the thread %s, the main thread merges, and later tries it again', async (_, file) => {
  const { clock, warnings, thread, merged, fileCount } = await world(file);
  expect(await merged()).toBe(await expected());
  expect([warnings.length, thread.isAvailable, fileCount()]).toEqual([1, false, 4]);
  await clock.advance(FAILURE_PAUSE_MS);
  expect(thread.isAvailable).toBe(true);
});

it('a thread that makes no progress is ended, and the main thread merges', async () => {
  const { clock, thread, merged, fileCount } = await world(STUCK);
  const bytes = merged();
  await eventually(() => thread.isRunning);
  await clock.advance(JOB_MS_MAX);
  expect(await bytes).toBe(await expected());
  await eventually(() => !thread.isRunning);
  expect(fileCount()).toBe(4);
});

it('stopping does not wait for the thread, and leaves no file behind', async () => {
  const { history, warnings, thread, compactor, fileCount } = await world(STUCK);
  compactor.wake();
  await eventually(() => thread.isRunning);
  await compactor.stop();
  expect([history.files.length, fileCount(), warnings]).toEqual([3, 3, []]);
});

it('damage that the thread runs into is marked, and replaces no file', async () => {
  const { history, compactor } = await world(THREAD);
  const inputs = history.files;
  const { path } = inputs[1]!;
  writeFileSync(path, readFileSync(path).fill(0, 20, 30));
  compactor.wake();
  await eventually(() => history.damaged.length > 0);
  expect(history.damaged.map(({ file }) => file?.path)).toEqual([path]);
  expect(history.files).toEqual(inputs);
});
