// Compressed and encrypted backups: they give the same state, or a clear error.

import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { generateX25519Identity } from 'age-encryption';
import { describe, expect, it } from 'vitest';
import { checkedBackup } from '../../../../src/cli/backup-frames.ts';
import { compressAndEncrypt as packedByCommand } from '../../../../src/cli/backup-packing.ts';
import { encodeBackup } from '../../../../src/engine/backup/backup-file.ts';
import {
  type BackupKey,
  countRecords,
  openBackup,
  type Packing,
  packed,
  readBackup,
} from '../../../../src/engine/backup/index.ts';
import { NodeFiles } from '../../../../src/engine/log/index.ts';
import { contentOf, sourceOf, withSagas } from './fixture.ts';
import { RECIPIENT, RECORDED, SECRET_KEY } from './keys.ts';

const SMALL = sourceOf(withSagas('a', 'b'));
const VALUES = [10, 700_000, 65_536, 200_000].map((bytes) => randomBytes(bytes));
const LARGE = {
  ...SMALL,
  async *pairs() {
    for (const [at, value] of VALUES.entries()) yield [`k${at}`, value] as const;
  },
};
const BOTH: Packing = { compression: 'gzip', recipients: [RECIPIENT] };

function opened(bytes: Buffer, keys: readonly BackupKey[] = [SECRET_KEY], failsAt = Infinity) {
  const readAt = async (offset: number, length: number) => {
    if (offset >= failsAt) throw new Error('the store is down');
    return bytes.subarray(offset, offset + length);
  };
  const size = async () => bytes.length;
  return readBackup({ path: 'file', readAt, size, close: async () => undefined }, keys);
}

describe.each<[string, Packing]>([
  ['compressed', { compression: 'gzip', recipients: [] }],
  ['encrypted', { compression: 'none', recipients: [RECIPIENT] }],
  ['compressed and encrypted', BOTH],
])('a backup that is %s', (_what, packing) => {
  it('has the same state, each time it is read', async () => {
    const backup = await opened(await buffer(packed(encodeBackup(LARGE), packing)));
    const expected = String(await contentOf(LARGE));
    for (let round = 0; round < 2; round += 1)
      expect(String(await contentOf(backup)) === expected).toBe(true);
    await backup.close();
  });

  it('is refused if it is cut off, altered or continued', async () => {
    const whole = await buffer(packed(encodeBackup(LARGE), packing));
    const { length } = whole;
    const chunkEnd = whole.indexOf('\n--- ') + 49 + 16 + 65_552;
    const flipped = (at: number) => Buffer.from(whole).fill(whole[at]! ^ 1, at, at + 1);
    const spoilt = [
      ...[5, 15, 150, chunkEnd, length >> 1, length - 9, length - 1].map((at) =>
        whole.subarray(0, at),
      ),
      ...[0, 150, length >> 1, length - 6, length - 1].map(flipped),
      Buffer.concat([whole, Buffer.from('more')]),
      Buffer.concat([whole, whole]),
    ];
    for (const bytes of spoilt)
      await expect(opened(bytes).then(contentOf)).rejects.toMatchObject({ code: 'BACKUP_DAMAGED' });
  });

  it('is not taken for damaged if it cannot be fetched', async () => {
    const whole = await buffer(packed(encodeBackup(LARGE), packing));
    await expect(opened(whole, [SECRET_KEY], 500_000).then(contentOf)).rejects.toThrow(
      /^the store is down$/,
    );
  });

  it('lets go of the state when its reader gives up', async () => {
    let isReleased = false;
    async function* state(): AsyncGenerator<Uint8Array> {
      try {
        for (;;) yield VALUES[3]!;
      } finally {
        isReleased = true;
      }
    }
    let count = 0;
    for await (const piece of packed(state(), packing)) {
      count += piece.length;
      if (count > 300_000) break;
    }
    await expect.poll(() => isReleased).toBe(true);
  });

  it('is read as the command writes it, which passes on a failure of the download', async () => {
    const byCommand = async (pieces: AsyncIterable<Uint8Array>) =>
      buffer(await packedByCommand(pieces, packing.compression === 'gzip', packing.recipients));
    const backup = await opened(await byCommand(encodeBackup(LARGE)));
    expect(String(await contentOf(backup)) === String(await contentOf(LARGE))).toBe(true);
    const half = (await buffer(encodeBackup(LARGE))).subarray(0, 800_000);
    const saving = byCommand(checkedBackup(Readable.from([half])));
    await expect(saving).rejects.toMatchObject({ code: 'BROKEN_OFF' });
  });

  it('reads the state only as fast as it is taken, and fails with it', async () => {
    let count = 0;
    async function* state(): AsyncGenerator<Uint8Array> {
      for (; count < 40; count += 1) yield VALUES[3]!;
      throw new Error('the state is damaged');
    }
    const pieces = packed(state(), packing)[Symbol.asyncIterator]();
    for (let at = 0; at < 3; at += 1) await pieces.next();
    for (let turn = 0; turn < 200; turn += 1) await new Promise(setImmediate);
    expect(count).toBeLessThan(8);
    await expect(buffer({ [Symbol.asyncIterator]: () => pieces })).rejects.toThrow(
      'state is damaged',
    );
  });
});

it('is opened by the key of a recipient or of its writer, and by no other', async () => {
  const own: BackupKey[] = [];
  const bytes = await buffer(packed(encodeBackup(SMALL), BOTH, (key) => own.push(key)));
  const other = await generateX25519Identity();
  await expect(opened(bytes, [])).rejects.toThrow(
    'file is encrypted; name the file of its secret key',
  );
  await expect(opened(bytes, [other])).rejects.toThrow('is encrypted for other keys');
  for (const keys of [own, [other, SECRET_KEY]])
    expect(await contentOf(await opened(bytes, keys))).toEqual(await contentOf(SMALL));
});

it.each(['', '.gz', '.age', '.gz.age'])(
  'the recorded shop.backup%s stays readable',
  async (suffix) => {
    const backup = await openBackup(new NodeFiles(), `${RECORDED}/shop.backup${suffix}`, [
      SECRET_KEY,
    ]);
    expect(await countRecords(backup)).toMatchObject({ transactionCount: 3, problems: [] });
    await backup.close();
  },
);
