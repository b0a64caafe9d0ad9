// The vacuum on the real LevelDB, whose manual compaction alone leaves deleted values behind.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { type KvOperation, LevelKvOpener } from '../../../../src/engine/store/index.ts';
import { filesWith } from '../../../support/stored-bytes.ts';
import { bytes, text } from './harness.ts';

const SECRET = 'q7zk4w9x@customer.example';
const put = (key: string, value: string): KvOperation => ({
  type: 'put',
  key: bytes(key),
  value: bytes(value),
});

it.each([
  ['one table has both versions', 0],
  ['the versions are in different levels', 4_000],
])('leaves no deleted or overwritten value when %s', async (_, fillerCount) => {
  const directory = mkdtempSync(join(tmpdir(), 'assent-vacuum-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const kv = await new LevelKvOpener({ writeBufferBytes: 64 * 1024 }).open(directory);
  const write = (...operations: KvOperation[]) => kv.batch(operations, { sync: false });
  await write(put('\x01\\x41', SECRET), put('\x02b', SECRET), put('\x02c', 'kept'));
  for (let at = 0; at < fillerCount; at += 1)
    await write(put(`\x02${(at * 7_919) % 4_000}`, '.'.repeat(500)));
  await write({ type: 'del', key: bytes('\x01\\x41') }, put('\x02b', 'new'));
  expect(filesWith(directory, SECRET)).not.toEqual([]);
  expect(await kv.vacuum!(() => Promise.resolve(true))).toBe(true);
  const values = await Promise.all(
    ['\x01\\x41', '\x02b', '\x02c'].map((key) => kv.get(bytes(key))),
  );
  await kv.close();
  expect(values.map(text)).toEqual([undefined, 'new', 'kept']);
  expect(filesWith(directory, SECRET)).toEqual([]);
});
