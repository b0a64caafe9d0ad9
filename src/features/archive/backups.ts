// Takes a scheduled backup when it is due, and deletes old ones.
//
// Invariant: a file is deleted only if it has a name that a schedule gives, and `backup.keep` newer
// ones were read back.

import { addAbortListener } from 'node:events';
import { expiryOfPart } from '../../engine/backup/index.ts';
import type { ExportContext } from './context.ts';
import { type StoredFile, stampOf } from './destination.ts';
import { readBack, watermarkOfBackup } from './read-back.ts';
import { backupDueMs } from './status.ts';

const NAME = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3}Z)\.backup$/;

/**
 * Resolves to the time until the next check. `isDoubted`: the destination is new to this leader, or
 * has failed.
 */
export async function backUpIfDue(context: ExportContext, isDoubted: boolean): Promise<number> {
  const { replica, config } = context.deps;
  const nowMs = replica.raft.logTimeNowMs();
  const { last, begun, problem } = context.recorded;
  // After a restore or a change of the destination, the last one is elsewhere, and may be lost.
  const isHere = last?.file.startsWith(context.destination.place) === true;
  const waitMs = isHere ? backupDueMs(config, last.timeMs) - nowMs : 0;
  if (waitMs > 0) {
    if (isDoubted) await (problem === null ? context.destination.list() : deleteOld(context));
    return waitMs;
  }
  // A leader may have died after its file was whole, and before it could say so.
  const present = await context.destination.list();
  const whole = present.find(({ name }) => name === begun && NAME.test(name));
  const file = whole ?? (await backUp(context, `${stampOf(nowMs)}.backup`, present));
  await readBack(context, file);
  await context.succeeded(file, Date.parse(file.name.replace(NAME, '$1:$2:$3')));
  await deleteOld(context);
  return 0;
}

async function deleteOld(context: ExportContext): Promise<void> {
  const { destination, recorded, deps } = context;
  const files = await destination.list();
  const backups = files
    .filter(({ name }) => NAME.test(name))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
  const newest = backups.findIndex(({ name }) => destination.place + name === recorded.last?.file);
  const old = backups.slice(0, newest + 1).slice(0, -deps.config.backup.keep);
  for (const { name } of old) await destination.remove(name);
  const oldest = backups[old.length];
  if (oldest !== undefined) await deleteExpiredParts(context, files, oldest);
}

/** Before the oldest backup's watermark, no backup needs them (engine/backup/incremental.ts). */
async function deleteExpiredParts(
  context: ExportContext,
  files: readonly StoredFile[],
  oldest: StoredFile,
): Promise<void> {
  if (!files.some(({ name }) => expiryOfPart(name) !== undefined)) return;
  const watermarkMs = await watermarkOfBackup(context, oldest);
  for (const { name } of files) {
    if ((expiryOfPart(name) ?? Number.POSITIVE_INFINITY) <= watermarkMs)
      await context.destination.remove(name);
  }
}

async function backUp(
  context: ExportContext,
  name: string,
  present: readonly StoredFile[],
): Promise<StoredFile> {
  const { signal, config } = context.deps;
  const begun = await context.deps.backup();
  if (begun.kind === 'refused') throw new Error(begun.message);
  const backup = begun.value;
  // The store cannot close while a backup reads it, and the destination may hang. No destination
  // completes a file after the signal.
  const listener = addAbortListener(signal, () => void backup.close().catch(() => undefined));
  try {
    const { parts, pieces } = config.backup.incremental
      ? backup.incremental()
      : { parts: [], pieces: backup.pieces };
    // One after another, so that damage at the destination does not spoil all later backups.
    const [longestAgo = ''] = context.verifiedParts;
    context.verifiedParts.delete(longestAgo);
    for (const part of parts) {
      const stored = present.find((file) => file.name === part.name);
      if (stored !== undefined && context.verifiedParts.has(part.name)) continue;
      await readBack(
        context,
        stored ?? (await context.write(part.name, paced(context, part.pieces))),
      );
      context.verifiedParts.add(part.name);
    }
    const named = new Set(parts.map((part) => part.name));
    for (const part of context.verifiedParts)
      if (!named.has(part)) context.verifiedParts.delete(part);
    return await context.write(name, paced(context, pieces));
  } finally {
    listener[Symbol.dispose]();
    await backup.close();
  }
}

async function* paced(
  context: ExportContext,
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<Uint8Array, void> {
  for await (const piece of pieces) {
    await context.yieldIfOver();
    yield piece;
  }
}
