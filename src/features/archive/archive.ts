// Writes expired transactions into a file, and then has them deleted.
//
// Invariant: a transaction is named for deletion only after its file is complete and durable. No
// cursor is kept: what is still in the state goes into the next file, so a failure can cause
// duplicates but no gap.

import { archiveLine, headerRule } from './archive-line.ts';
import { type Archived, purgeArchived } from './commands.ts';
import type { ExportContext } from './context.ts';
import { stampOf } from './destination.ts';
import { readExpired } from './expired.ts';
import { archiveDueMs } from './status.ts';

const FILE_TRANSACTIONS_MAX = 50_000;
const FILE_LENGTH_MAX = 128 * 1_024 * 1_024;
/**
 * So much text is compressed at a time, by another thread. A gzip file may consist of any number of
 * such members.
 */
const MEMBER_LENGTH = 512 * 1_024;
const PURGE_LENGTH_MAX = 1_000;

/** What has been found while a file was written. */
interface Found {
  readonly archived: Archived[];
  isFull: boolean;
  damage?: Error;
}

/**
 * Resolves to the time until the next check. `isDoubted`: the destination is new to this leader, or
 * has failed.
 */
export async function archiveIfDue(context: ExportContext, isDoubted: boolean): Promise<number> {
  const { replica, config } = context.deps;
  const nowMs = replica.raft.logTimeNowMs();
  const dueMs = await archiveDueMs(replica, config);
  if (dueMs === null || dueMs > nowMs) {
    // Otherwise a mistake in the settings would show only when the first transaction expires.
    if (isDoubted) await context.destination.list();
    return dueMs === null ? config.archive.intervalMs : dueMs - nowMs;
  }
  const stamp = stampOf(nowMs);
  const name = `${stamp.slice(0, 10)}/${stamp}-${context.deps.io.randomName()}.ndjson.gz`;
  const found: Found = { archived: [], isFull: false };
  await context.succeeded(await context.write(name, content(context, found)), nowMs);
  const length = Math.min(config.retention.purgeBatchMax, PURGE_LENGTH_MAX);
  for (let at = 0; at < found.archived.length; ) {
    const archived = found.archived.slice(at, at + length);
    at += await context.propose(purgeArchived, { archived });
  }
  // A damaged one stays due. Without the pause after a failure, tiny files would follow each other.
  if (found.damage !== undefined && !found.isFull) throw found.damage;
  return 0;
}

async function* content(context: ExportContext, found: Found): AsyncGenerator<Uint8Array> {
  const { replica, config, io } = context.deps;
  const isKept = headerRule(config.archive.keptHeaders);
  const { archived } = found;
  const onDamaged = (gid: string): void => {
    found.damage ??= new Error(
      `transaction ${JSON.stringify(gid)} is damaged, so it is neither archived nor deleted`,
    );
  };
  let text = '';
  let length = 0;
  const untilMs = await replica.expiryHorizonMs();
  for await (const expired of readExpired(replica.store.reader, untilMs, onDamaged)) {
    for await (const piece of archiveLine(expired, isKept)) {
      text += piece;
      length += piece.length;
      await context.yieldIfOver();
      if (text.length < MEMBER_LENGTH) continue;
      yield await io.compress(text, MEMBER_LENGTH);
      text = '';
    }
    archived.push([expired.transaction.state.gid, expired.stateHash]);
    found.isFull = archived.length >= FILE_TRANSACTIONS_MAX || length >= FILE_LENGTH_MAX;
    if (found.isFull) break;
  }
  if (archived.length === 0)
    throw found.damage ?? new Error('the expired transactions could not be read');
  yield await io.compress(text);
}
