// The age limit of the log, by which the bytes of deleted transactions leave it.

import { expect, it } from 'vitest';
import { containsText } from '../../../support/stored-bytes.ts';
import { append, entry, formatted, open, readAll, settle, summary } from './fixture.ts';
import { reopened } from './log-fixtures.ts';

const SECRET = 'q7zk4w9x@customer.example';

it('VA1, VA2: deletes old entries of a quiet log, but none that is young or not flushed', async () => {
  const files = await formatted();
  const { log } = await open(files);
  const isOnDisk = () =>
    files.paths().some((path) => containsText(path, files.content(path), SECRET));
  await append(log, { entries: [entry(1, 1, SECRET), entry(2)] });
  await settle();
  expect(await log.expire(1_000, 2)).toBeUndefined();
  expect(log.stats().segments).toBe(1);
  expect(await log.expire(1_001, 2)).toBeUndefined();
  expect(await log.expire(5_000, 2)).toBeUndefined();
  expect(log.stats().segments).toBe(2);
  await log.flushMark({ appliedIndex: 2, flushSeq: 1, digest: 0n });
  expect([await log.expire(1_001, 2), await log.expire(1_002, 1)]).toEqual([undefined, undefined]);
  expect(isOnDisk()).toBe(true);
  await log.compact((await log.expire(1_002, 2))!);
  expect(isOnDisk()).toBe(false);
  await append(log, { entries: [entry(3)] });
  const { opened, log: again } = await reopened(files);
  expect(opened.recovered.base).toMatchObject({ index: 2, term: 1, timeMs: 1_002 });
  expect(summary(await readAll(again))).toEqual(summary([entry(3)]));
});
