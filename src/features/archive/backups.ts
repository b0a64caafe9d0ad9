// Makes a backup when its time has come, and deletes the old ones.
//
// Invariant: a file is deleted only if it has a name that a schedule gives, and `backup.keep` newer ones were read back.

import { addAbortListener } from 'node:events';
import type { Shift } from './context.ts';
import { type StoredFile, stampOf } from './destination.ts';
import { readBack } from './read-back.ts';
import { backupDueMs } from './status.ts';

const NAME = /^(\d{4}-\d\d-\d\dT\d\d)-(\d\d)-(\d\d\.\d{3}Z)\.backup$/;

/** Resolves to the time until the next look. `isDoubted`: the destination is new to this leader, or has failed. */
export async function backUpIfDue(shift: Shift, isDoubted: boolean): Promise<number> {
  const { replica, config } = shift.parts;
  const nowMs = replica.raft.logTimeNowMs();
  const { last, begun, problem } = shift.recorded;
  // After a restore or a change of the destination, the last one is elsewhere, and may be lost.
  const isHere = last?.file.startsWith(shift.destination.place) === true;
  const waitMs = isHere ? backupDueMs(config, last.timeMs) - nowMs : 0;
  if (waitMs > 0) {
    if (isDoubted) await (problem === null ? shift.destination.list() : deleteOld(shift));
    return waitMs;
  }
  // A leader may have died after its file was whole, and before it could say so.
  const whole = (await shift.destination.list()).find(({ name }) => name === begun);
  const file = whole ?? (await backUp(shift, `${stampOf(nowMs)}.backup`));
  await readBack(shift, file);
  await shift.succeeded(file, Date.parse(file.name.replace(NAME, '$1:$2:$3')));
  await deleteOld(shift);
  return 0;
}

async function deleteOld({ destination, recorded, parts }: Shift): Promise<void> {
  const names = (await destination.list())
    .map(({ name }) => name)
    .filter((name) => NAME.test(name))
    .sort();
  const newest = names.findIndex((name) => destination.place + name === recorded.last?.file);
  for (const name of names.slice(0, newest + 1).slice(0, -parts.config.backup.keep)) {
    await destination.remove(name);
  }
}

async function backUp(shift: Shift, name: string): Promise<StoredFile> {
  const { signal } = shift.parts;
  const pieces = piecesOf(shift);
  // The store cannot close while a backup reads it, and the destination may hang. No destination completes a file after the signal.
  const listener = addAbortListener(signal, () => void pieces.return().catch(() => undefined));
  try {
    return await shift.write(name, pieces);
  } finally {
    listener[Symbol.dispose]();
  }
}

async function* piecesOf(shift: Shift): AsyncGenerator<Uint8Array, void> {
  const begun = await shift.parts.rescue.backup();
  if (begun.kind === 'refused') throw new Error(begun.message);
  try {
    for await (const piece of begun.value.pieces) {
      await shift.breathe();
      yield piece;
    }
  } finally {
    await begun.value.close();
  }
}
