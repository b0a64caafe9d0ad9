// A bug in a caller stops the log before it writes anything.

import { expect, it } from 'vitest';
import { DEFAULT_LOG_CONFIG } from '../../../../src/engine/log/config.ts';
import { identitySeed, SLOTS_NAME } from '../../../../src/engine/log/index.ts';
import { LogWriter } from '../../../../src/engine/log/log-writer.ts';
import { readLog } from '../../../../src/engine/log/reading.ts';
import { entryRecord } from '../../../../src/engine/log/records.ts';
import { scanSegments } from '../../../../src/engine/log/segment-scan.ts';
import { SlotFile } from '../../../../src/engine/log/slots.ts';
import { InvariantViolation } from '../../../../src/raft/index.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import {
  append,
  batch,
  DIRECTORY,
  entries,
  entry,
  formatted,
  hard,
  IDENTITY,
  open,
  settle,
} from './fixture.ts';

/** The writer of a log in term 5, whose entries fill several segments. */
async function filledWriter() {
  const files = await formatted();
  const { log } = await open(files);
  await append(log, { hardState: hard(5) });
  for (const one of entries(1, 20)) await append(log, { entries: [one] });
  await log.close();
  const seed = identitySeed(IDENTITY);
  const slots = await SlotFile.open(await files.open(`${DIRECTORY}/${SLOTS_NAME}`, 'write'), seed);
  const context = { files, directory: DIRECTORY, identity: IDENTITY, logger: SILENT };
  const found = await scanSegments({ ...context, slotFields: slots.fields });
  const { replay } = await readLog(found, { ...slots.fields, seed, tailBytesMax: 0 });
  const { state, segments, chain } = replay!;
  const writer = new LogWriter(
    { ...context, slots, config: DEFAULT_LOG_CONFIG },
    state,
    segments,
    chain,
  );
  return { files, slots, writer };
}

it('LW3: a second write is refused while one is in flight', async () => {
  const { writer } = await filledWriter();
  const first = writer.write([entryRecord(entry(21))]);
  await expect(writer.write([entryRecord(entry(22))])).rejects.toThrow(InvariantViolation);
  await first;
  expect(writer.state.lastIndex).toBe(21);
});

it('LW1: a record whose fsync fails is not applied, and nothing is written after it', async () => {
  const { files, writer } = await filledWriter();
  files.failWhen(({ kind }) => kind === 'datasync', 'EIO');
  await expect(writer.write([entryRecord(entry(21))])).rejects.toMatchObject({ code: 'EIO' });
  expect(writer.state.lastIndex).toBe(20);
  await expect(writer.write([entryRecord(entry(21))])).rejects.toThrow(InvariantViolation);
});

it('LG3: the writer deletes no segment whose entries are not flushed', async () => {
  const { files, writer } = await filledWriter();
  const { operations } = files;
  await expect(writer.dropBefore(writer.segments[1]!)).rejects.toThrow('only flushed entries');
  expect(files.operations).toBe(operations);
});

it.each([
  ['a lower term', { hardState: hard(4) }],
  ['a lower boot id', { bootId: 0 }],
  ['a first segment after the active one', { firstSegment: 99 }],
])('the slots refuse %s', async (_what, changes) => {
  const { files, slots } = await filledWriter();
  const { operations } = files;
  await expect(slots.write(changes)).rejects.toThrow(InvariantViolation);
  expect(files.operations).toBe(operations);
});

it('LG2, LG4: a failed fsync ends the process, is not retried, and no call ends after it', async () => {
  const files = await formatted();
  const { log, fatal } = await open(files);
  await settle();
  let syncCount = 0;
  files.failWhen(({ kind }) => kind === 'datasync' && ++syncCount === 1, 'EIO');
  const ended: string[] = [];
  log.append(batch({ entries: [entry(1)] }), () => ended.push('append'));
  await settle();
  void log.read(1, 2, 100).finally(() => ended.push('read'));
  void log.compact(0).finally(() => ended.push('compact'));
  await settle();
  expect(fatal).toMatchObject([{ error: { code: 'EIO' } }]);
  expect([syncCount, ended]).toEqual([1, []]);
});
