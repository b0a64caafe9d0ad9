// What it costs to find that a gid is in no history file: with the filter of each file alone, and
// with the combined filter, in turn on the same files.
//
//   npm run bench -- new-gid                                about a minute, and 350 MB of disk
//   npm run bench -- new-gid --files 660 --gids 262144      the last row of docs/capacity.md; 5 GB
//
// The files have only their index by gid, which is all that a new gid reads.

import { randomUUID } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import {
  DEFAULT_HISTORY_CONFIG,
  History,
  HistoryFolder,
  type ManifestEntry,
} from '../src/engine/history/index.ts';
import { NodeFiles } from '../src/engine/log/index.ts';
import { encodeWatermark, historyKey, keyByGid } from '../src/engine/state/index.ts';
import { spreadOf } from './lib/comparison.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '40,160,660' },
    /** In each file. */
    gids: { type: 'string', default: '16384' },
    rounds: { type: 'string', default: '7' },
  },
});

const LOOKUPS = 50_000;
const EXPIRY = encodeWatermark(1);

async function writeFile(folder: HistoryFolder, number: number): Promise<ManifestEntry> {
  const count = Number(values.gids);
  const file = await folder.write(count, async (writer) => {
    for (let at = 0; at < count; at += 1) {
      writer.add(keyByGid(`${number}-${1e9 + at}`), EXPIRY);
      if (writer.isFull) await writer.drain();
    }
  });
  await file.release();
  return { entry: file.entry, stats: undefined };
}

/** In CPU time, which other programs on the machine do not lengthen as much. */
function microsEach(history: History, keys: readonly string[]): number {
  const before = process.cpuUsage();
  for (const key of keys) history.getSync(key, 0);
  const { user, system } = process.cpuUsage(before);
  return (user + system) / keys.length;
}

async function rowOf(folder: HistoryFolder, files: readonly ManifestEntry[]): Promise<string> {
  const open = (): Promise<History> => History.open(folder, { watermarkMs: 0, files });
  const [single, combined] = [await open(), await open()];
  const before = process.cpuUsage();
  while (await combined.extendGidFilter(() => false));
  const { user, system } = process.cpuUsage(before);
  const { transactionCount } = single.metrics();
  const rounds = Array.from({ length: Number(values.rounds) }, () => {
    const keys = Array.from({ length: LOOKUPS }, () => historyKey(randomUUID()));
    const readShare = (history: History): number =>
      (100 * keys.filter((key) => history.mayHave(key)).length) / LOOKUPS;
    // First, so that neither measurement pays for flattening the keys.
    const shares = [readShare(single), readShare(combined)];
    const [alone, together] = [microsEach(single, keys), microsEach(combined, keys)];
    return [alone, together, alone / together, ...shares];
  });
  await Promise.all([single.close(), combined.close()]);
  const medians = [0, 1, 2, 3, 4].map((at) => spreadOf(rounds.map((one) => one[at] ?? 0)).median);
  const cells = [...medians, (user + system) / transactionCount].map((cell) => cell.toFixed(2));
  return `| ${files.length} | ${cells.join(' | ')} |`;
}

const directory = mkdtempSync(join(tmpdir(), 'assent-new-gid-'));
try {
  console.log(`${conditionsLine(conditions())}\n`);
  console.log(
    '| files | each file, µs | combined, µs | ratio | read the disk, % | with the combined, % | filling, µs a gid |',
  );
  console.log(`|${'--:|'.repeat(7)}`);
  const folder = new HistoryFolder(new NodeFiles(), directory, [], DEFAULT_HISTORY_CONFIG);
  const files: ManifestEntry[] = [];
  for (const count of values.files.split(',').map(Number)) {
    while (files.length < count) files.push(await writeFile(folder, files.length));
    console.log(await rowOf(folder, files.slice(0, count)));
  }
} finally {
  rmSync(directory, { recursive: true });
}
