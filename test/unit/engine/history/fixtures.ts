// Records of the history, made of a gid and an expiry.

import type { HistoryConfig, Pair } from '../../../../src/engine/history/index.ts';
import { encodeHistoryRecord, historyKey, termsFor } from '../../../../src/engine/state/index.ts';
import type { Transaction } from '../../../../src/engine/transaction/index.ts';

/** A handful of records already needs several blocks, files and merges. */
export const TINY: HistoryConfig = {
  blockBytes: 200,
  ioChunkBytes: 300,
  fileTransactionsMax: 40,
  fileBytesMax: 100_000,
  mergeCount: 3,
  fileSpanMs: 500,
  cacheBytesMax: 2_000,
};

export function recordOf(gid: string, expiresMs: number, paddingBytes = 0): Pair {
  const status = expiresMs % 3 === 0 ? 'failed' : 'succeed';
  const state = { status, type: expiresMs % 2 ? 'saga' : 'tcc', createTimeMs: expiresMs % 97 };
  const content = {
    endedMs: 1,
    expiresMs,
    definition: Buffer.from(`definition of ${gid}${'.'.repeat(paddingBytes)}`),
    state: Buffer.from(`state until ${expiresMs}`),
  };
  const terms = expiresMs % 4 === 1 ? termsFor('buy', [`customer=${expiresMs % 5}`]) : [];
  const record = encodeHistoryRecord({ state } as Transaction, content, terms);
  return [historyKey(gid), record];
}

export function hex(pairs: readonly Pair[]): string[] {
  return pairs.map(
    ([key, value]) =>
      `${Buffer.from(key, 'latin1').toString('hex')}=${Buffer.from(value).toString('hex')}`,
  );
}
