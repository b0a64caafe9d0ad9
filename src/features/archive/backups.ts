// Takes a scheduled backup when it is due, and deletes old ones.
//
// Invariant: a file is deleted only if it has a name that a schedule gives, and `backup.keep` newer
// ones were read back.

import { addAbortListener } from 'node:events';
import type { ExportContext } from './context.ts';
import { type StoredFile, stampOf } from './destination.ts';
import { readBack } from './read-back.ts';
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
  const whole = (await context.destination.list()).find(({ name }) => name === begun);
  const file = whole ?? (await backUp(context, `${stampOf(nowMs)}.backup`));
  await readBack(context, file);
  await context.succeeded(file, Date.parse(file.name.replace(NAME, '$1:$2:$3')));
  await deleteOld(context);
  return 0;
}

async function deleteOld({ destination, recorded, deps }: ExportContext): Promise<void> {
  const names = (await destination.list())
    .map(({ name }) => name)
    .filter((name) => NAME.test(name))
    .sort();
  const newest = names.findIndex((name) => destination.place + name === recorded.last?.file);
  for (const name of names.slice(0, newest + 1).slice(0, -deps.config.backup.keep)) {
    await destination.remove(name);
  }
}

async function backUp(context: ExportContext, name: string): Promise<StoredFile> {
  const { signal } = context.deps;
  const pieces = piecesOf(context);
  // The store cannot close while a backup reads it, and the destination may hang. No destination
  // completes a file after the signal.
  const listener = addAbortListener(signal, () => void pieces.return().catch(() => undefined));
  try {
    return await context.write(name, pieces);
  } finally {
    listener[Symbol.dispose]();
  }
}

async function* piecesOf(context: ExportContext): AsyncGenerator<Uint8Array, void> {
  const begun = await context.deps.backup();
  if (begun.kind === 'refused') throw new Error(begun.message);
  try {
    for await (const piece of begun.value.pieces) {
      await context.yieldIfOver();
      yield piece;
    }
  } finally {
    await begun.value.close();
  }
}
