// Writes expired transactions into a file, and then proposes their deletion. They come from the
// history (docs/reference/glossary.md) and from the live state (LevelDB).
//
// Invariant: a deletion is proposed only after the transaction's file is complete and durable. No
// cursor is kept: what is still stored goes into the next file, so a failure can cause duplicates
// but no gap.

import { historyHorizonMs } from '../../engine/replica/index.ts';
import { stateKey } from '../../engine/state/index.ts';
import { archiveLine, headerRule } from './archive-line.ts';
import { type ArchivedRef, expireArchived, purgeArchived } from './commands.ts';
import type { ExportContext } from './context.ts';
import { stampOf } from './destination.ts';
import { type ExpiredTransaction, readExpired, readExpiredHistory } from './expired.ts';
import { archiveDueMs } from './status.ts';

/** The size of a file, in transactions and in characters. */
interface Size {
  count: number;
  length: number;
}

const FILE_MAX: Readonly<Size> = { count: 50_000, length: 128 * 1_024 * 1_024 };
/**
 * This much text is compressed at a time, on another thread. A gzip file may consist of any number
 * of such members.
 */
const GZIP_MEMBER_LENGTH = 512 * 1_024;
const PURGE_LENGTH_MAX = 1_000;

/** What has been written to the current file. */
interface FileProgress extends Size {
  readonly max: Readonly<Size>;
  /** The transactions that were archived from the live state. */
  readonly archived: ArchivedRef[];
  /** The expiry of the last record from the history. */
  historyUntilMs?: number;
  damage?: Error;
}

/**
 * Resolves to the time until the next check. `needsProbe` asks for a test of the destination,
 * because it is new to this leader or has failed.
 */
export async function archiveIfDue(
  context: ExportContext,
  needsProbe: boolean,
  max = FILE_MAX,
): Promise<number> {
  const { replica, config } = context.deps;
  const nowMs = replica.raft.logTimeNowMs();
  const dueMs = await archiveDueMs(replica, config);
  if (dueMs === null || dueMs > nowMs) {
    // Otherwise a mistake in the settings would show only when the first transaction expires.
    if (needsProbe) await context.destination.probe();
    return dueMs === null ? config.archive.intervalMs : dueMs - nowMs;
  }
  const stamp = stampOf(nowMs);
  const name = `${stamp.slice(0, 10)}/${stamp}-${context.deps.io.randomName()}.ndjson.gz`;
  const progress: FileProgress = { max, archived: [], count: 0, length: 0 };
  await context.succeeded(await context.write(name, content(context, progress)), nowMs);
  // Expire the history first. A transaction that is in both places cannot be deleted from the live
  // state before that, or its older version in the history would reappear.
  const { historyUntilMs: untilMs } = progress;
  if (untilMs !== undefined) await context.propose(expireArchived, { untilMs });
  const length = Math.min(config.retention.purgeBatchMax, PURGE_LENGTH_MAX);
  for (let at = 0; at < progress.archived.length; ) {
    const archived = progress.archived.slice(at, at + length);
    at += await context.propose(purgeArchived, { archived });
  }
  // Throw, so that the caller backs off. A damaged transaction stays due, and would otherwise cause
  // an endless series of tiny files.
  if (progress.damage !== undefined && !isFull(progress)) throw progress.damage;
  return 0;
}

async function* content(
  context: ExportContext,
  progress: FileProgress,
): AsyncGenerator<Uint8Array> {
  const { config, io } = context.deps;
  const keepsHeader = headerRule(config.archive.keptHeaders);
  let text = '';
  for (const source of [fromHistory, fromLiveState]) {
    for await (const expired of source(context, progress)) {
      for await (const piece of archiveLine(expired, keepsHeader)) {
        text += piece;
        progress.length += piece.length;
        await context.yieldIfOver();
        if (text.length < GZIP_MEMBER_LENGTH) continue;
        yield await io.compress(text, GZIP_MEMBER_LENGTH);
        text = '';
      }
      progress.count += 1;
    }
  }
  if (progress.count === 0 && progress.historyUntilMs === undefined)
    throw progress.damage ?? new Error('the expired transactions could not be read');
  yield await io.compress(text);
}

type Source = AsyncGenerator<Omit<ExpiredTransaction, 'stateHash'>>;

async function* fromHistory({ deps }: ExportContext, progress: FileProgress): Source {
  const { store, raft } = deps.replica;
  const untilMs = await historyHorizonMs(store, raft.aheadOfWallMs(), deps.replica.extension());
  for await (const expired of readExpiredHistory(store.reader, untilMs)) {
    // Go on past a full file while the expiry is the same: the history is deleted up to a point in
    // time, so all records with one expiry must go into one file.
    if (isFull(progress) && expired.expiresMs > (progress.historyUntilMs ?? 0)) return;
    progress.historyUntilMs = expired.expiresMs;
    // If the transaction is also in the live state, that copy is newer, and is archived instead.
    if (store.apply.get(stateKey(expired.transaction.state.gid)) === undefined) yield expired;
  }
}

async function* fromLiveState({ deps }: ExportContext, progress: FileProgress): Source {
  if (isFull(progress)) return;
  const { replica } = deps;
  const onDamaged = (gid: string): void => {
    progress.damage ??= new Error(
      `transaction ${JSON.stringify(gid)} is damaged, so it is neither archived nor deleted`,
    );
  };
  const untilMs = await replica.expiryHorizonMs();
  for await (const expired of readExpired(replica.store.reader, untilMs, onDamaged)) {
    yield expired;
    progress.archived.push([expired.transaction.state.gid, expired.stateHash]);
    if (isFull(progress)) return;
  }
}

function isFull({ count, length, max }: FileProgress): boolean {
  return count >= max.count || length >= max.length;
}
