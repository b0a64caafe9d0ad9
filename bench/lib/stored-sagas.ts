// Writes the backup of a cluster that has run millions of sagas with random gids. Running them
// would take an hour, so one is executed, and the others are variations of it.

import { randomInt, randomUUID } from 'node:crypto';
import { createWriteStream, mkdirSync, rmSync } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { encodeBackup } from '../../src/engine/backup/backup-file.ts';
import { ChangedPairs } from '../../src/engine/backup/changed-pairs.ts';
import { transactionWriter } from '../../src/engine/execution/index.ts';
import type { HistoryFile } from '../../src/engine/history/history-file.ts';
import {
  DEFAULT_HISTORY_CONFIG,
  HistoryFolder,
  type Pair,
  piecesOf,
} from '../../src/engine/history/index.ts';
import { writeRecords } from '../../src/engine/history/records.ts';
import { NodeFiles } from '../../src/engine/log/index.ts';
import { Machine } from '../../src/engine/machine/index.ts';
import {
  encodeWatermark,
  type MutableState,
  readTransactionSync,
  SEARCH_START_KEY,
  WATERMARK_KEY,
} from '../../src/engine/state/index.ts';
import { draftOf, type Transaction } from '../../src/engine/transaction/index.ts';
import { CLUSTER_VERSION_MAX } from '../../src/raft/index.ts';
import { advanceOf, configurationOf, gidOf, openSession, submitOf } from '../micro/samples.ts';

export interface StoredSagas {
  readonly count: number;
  /** They expire at this rate. */
  readonly perSecond: number;
  readonly firstExpiryMs: number;
  /** Outside the history, as old data has them. All must fit into memory. */
  readonly isLive: boolean;
  /** Changes the saga with that number. With it, the history has a search index. */
  readonly vary?: (saga: Transaction, number: number) => Transaction;
}

/** The smallest that merges leave alone, so a lookup checks as many filters as it ever would. */
const FILE_TRANSACTIONS = DEFAULT_HISTORY_CONFIG.fileTransactionsMax / 2;

function template(): Transaction {
  const state = new ChangedPairs();
  const commands = [openSession, submitOf(1), advanceOf(1, 1)];
  new Machine().execute({ index: 1, term: 1, timeMs: 1, commands }, state);
  const saga = readTransactionSync(state, gidOf(1), 'withPayloads');
  if (saga === undefined) throw new Error('the saga was not stored');
  return saga;
}

function variation({ definition, state }: Transaction, expiryMs: number): Transaction {
  const gid = randomUUID();
  const endMs = expiryMs - definition.retentionMs;
  const createTimeMs = endMs - randomInt(10, 40);
  const payloads = definition.payloads.map(() =>
    Buffer.from(`{"amount":${randomInt(10_000)},"account":"a${randomInt(1_000_000)}"}`),
  );
  const branches = state.branches.map((row) => {
    const atMs = row.attemptCount === 0 ? createTimeMs : randomInt(createTimeMs, endMs);
    const firstAttempts = row.firstAttempts.map((one) => ({
      ...one,
      atMs,
      durationMs: randomInt(9),
    }));
    const finishTimeMs = row.finishTimeMs === undefined ? undefined : endMs;
    return { ...row, createTimeMs, updateTimeMs: atMs, finishTimeMs, firstAttempts };
  });
  const times = { createTimeMs, updateTimeMs: endMs, finishTimeMs: endMs };
  return {
    definition: { ...definition, gid, payloads },
    state: Object.assign(draftOf(state), times, { gid, branches }),
  };
}

function writeSagas(state: MutableState, sagas: StoredSagas, from: number, to: number): void {
  const saga = template();
  const write = transactionWriter(state, 0);
  for (let number = from; number < to; number += 1) {
    const one = variation(
      saga,
      sagas.firstExpiryMs + Math.floor((1000 * number) / sagas.perSecond),
    );
    write(sagas.vary?.(one, number) ?? one);
  }
}

async function* historyPairs(directory: string, sagas: StoredSagas): AsyncGenerator<Pair, void> {
  const starts = new Map([[WATERMARK_KEY, encodeWatermark(0)]]);
  if (sagas.vary !== undefined) starts.set(SEARCH_START_KEY, encodeWatermark(0));
  const folder = new HistoryFolder(new NodeFiles(), directory, [], DEFAULT_HISTORY_CONFIG);
  const files: HistoryFile[] = [];
  for (let from = 0; from < sagas.count; from += FILE_TRANSACTIONS) {
    const records: Pair[] = [];
    const state: MutableState = {
      get: (key) => starts.get(key),
      put: (key, value) => void records.push([key, value]),
      delete: () => undefined,
      reindex: () => undefined,
    };
    writeSagas(state, sagas, from, Math.min(sagas.count, from + FILE_TRANSACTIONS));
    const pause = (): Promise<void> => Promise.resolve();
    files.push(
      await folder.write(records.length, (writer) => writeRecords(writer, records, pause)),
    );
  }
  yield* starts;
  yield* piecesOf(files, DEFAULT_HISTORY_CONFIG.ioChunkBytes);
  await Promise.all(files.map((file) => file.release()));
}

function livePairs(sagas: StoredSagas): AsyncIterable<Pair> {
  const state = new ChangedPairs();
  writeSagas(state, sagas, 0, sagas.count);
  return state.over([]);
}

export async function writeBackupOf(
  path: string,
  sagas: StoredSagas,
  version = CLUSTER_VERSION_MAX,
): Promise<void> {
  const scratch = `${path}.files`;
  mkdirSync(scratch);
  const configuration = { ...configurationOf([1]), version };
  const header = {
    clusterId: 'stored-sagas',
    nodeId: 1,
    meta: { index: 1, term: 1, timeMs: Date.now(), configuration },
  };
  const pairs = () => (sagas.isLive ? livePairs(sagas) : historyPairs(scratch, sagas));
  try {
    await pipeline(encodeBackup({ ...header, pairs }), createWriteStream(path));
  } finally {
    rmSync(scratch, { recursive: true });
  }
}
