import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import { encodeBackup } from '../../../../src/engine/backup/backup-file.ts';
import { countRecords, openBackup, type Source } from '../../../../src/engine/backup/index.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { sagaInput } from '../machine/fixtures.ts';
import { contentOf, sourceOf, withSagas } from './fixture.ts';

async function piecesOf(source: Source): Promise<Uint8Array[]> {
  const pieces: Uint8Array[] = [];
  for await (const piece of encodeBackup(source)) pieces.push(piece);
  return pieces;
}

async function read(...pieces: readonly Uint8Array[]) {
  const files = new MemoryFiles();
  await (await files.open('/b', 'create')).writeAt(0, Buffer.concat(pieces));
  const backup = await openBackup(files, '/b');
  return { clusterId: backup.clusterId, meta: backup.meta, content: await contentOf(backup) };
}

function large(): Source {
  const replica = withSagas('ä');
  for (const gid of ['x', 'y'])
    replica.submit(sagaInput(gid, 1, { payloads: [new Uint8Array(140_000)] }));
  return sourceOf(replica);
}

const DAMAGED = { code: 'BACKUP_DAMAGED' };

describe('a backup file', () => {
  it('gives back every pair, also those that are larger than a frame', async () => {
    const source = large();
    const expected = { clusterId: 'old', meta: source.meta, content: await contentOf(source) };
    expect(await read(...(await piecesOf(source)))).toEqual(expected);
  });

  it('of format 1 stays readable', async () => {
    const recorded =
      'QVNTRU5UQksAAQAAAJ97ImNsdXN0ZXJJZCI6Im9sZCIsIm5vZGVJZCI6MSwibWV0YSI6eyJpbmRleCI6NSwidGVy' +
      'bSI6MiwidGltZU1zIjo5LCJjb25maWd1cmF0aW9uIjp7InZvdGVycyI6WzFdLCJvdXRnb2luZyI6W10sImxlYXJu' +
      'ZXJzIjpbXSwibGVhcm5lcnNOZXh0IjpbXSwibWVtYmVycyI6W119fX0F16wQhZTcrB4HzwNNcGo8Rjcdlbf/Y1+j' +
      'z9Y7PKzbVwAAAAkAAgAAAAEBZ/+ZCod8cYjk5bIT1WofnawbKpRgvaE+qT2hI1CrCD/+nwAAAAACROa8MrZSdsYb' +
      '/5x/7WXoULkFMqs8X1pdzENXmPJfWw==';
    expect(await read(Buffer.from(recorded, 'base64'))).toMatchObject({
      clusterId: 'old',
      meta: { index: 5, term: 2 },
      content: [['\x01g', 'ff']],
    });
  });

  it('is refused with a flipped bit in any byte, and when it is cut off anywhere', async () => {
    const whole = Buffer.concat(await piecesOf(sourceOf(withSagas())));
    for (let at = 0; at < whole.length; at += 1) {
      const flipped = whole.map((byte, place) => (place === at ? byte ^ (1 << (at % 8)) : byte));
      const isFormat = at === 8 || at === 9;
      await expect(read(flipped)).rejects.toMatchObject(
        isFormat ? { code: 'UNKNOWN_FORMAT' } : DAMAGED,
      );
      await expect(read(whole.subarray(0, at))).rejects.toMatchObject(DAMAGED);
    }
  });

  it('is refused when a whole frame is missing or repeated', async () => {
    const pieces = await piecesOf(large());
    expect(pieces).toHaveLength(4);
    for (const [at, piece] of pieces.entries()) {
      await expect(read(...pieces.toSpliced(at, 1))).rejects.toMatchObject(DAMAGED);
      await expect(read(...pieces.toSpliced(at, 0, piece))).rejects.toMatchObject(DAMAGED);
    }
  });

  it.each([
    [/.*/, 'null', 'clusterId is missing'],
    [/.*/, '{', 'not JSON'],
    ['"term":7', '"term":9007199254740991', 'meta.term is 9007199254740991'],
    [/"index":\d+/, '"index":-1', 'meta.index is -1'],
    [/"timeMs":\d+/, '"timeMs":0.5', 'meta.timeMs is 0.5'],
    ['"configuration"', '"other"', 'voters is missing'],
    ['"members":[', '"members":[null,', 'members is [null'],
  ])(
    'is refused when %s in its header becomes %s, though the hash fits',
    async (old, put, said) => {
      const header = Buffer.from(JSON.stringify(sourceOf(withSagas())).replace(old, put));
      const bytes = Buffer.concat([Buffer.from('ASSENTBK\x00\x01'), Buffer.alloc(4), header]);
      bytes.writeUInt32BE(header.length, 10);
      const reading = read(bytes, createHash('sha256').update(bytes).digest());
      await expect(reading).rejects.toMatchObject(DAMAGED);
      await expect(reading).rejects.toThrow(said);
    },
  );

  it('is refused when it comes from a cluster of a newer version', async () => {
    const source = sourceOf(withSagas());
    const meta = { ...source.meta, configuration: { ...source.meta.configuration, version: 99 } };
    await expect(read(...(await piecesOf({ ...source, meta })))).rejects.toThrow(
      'has cluster version 99',
    );
  });
});

describe('the census of a state', () => {
  it('counts all transactions, the unfinished ones, and those of the last minute', async () => {
    const replica = withSagas('a', 'b');
    replica.operate({ kind: 'forceStop', gid: 'a', by: 'me', reason: '' });
    replica.nowMs += 60_000;
    replica.submit(sagaInput('c', 1));
    expect(await countRecords(sourceOf(replica))).toMatchObject({
      transactionCount: 3,
      unfinishedCount: 2,
      lastMinuteCount: 1,
      problems: [],
    });
  });

  it.each([1, 2, 3, 4])('notices that a key of kind %i has vanished', async (kind) => {
    const replica = withSagas('a', 'b');
    const { values } = replica.state;
    values.delete([...values.keys()].find((key) => key.charCodeAt(0) === kind)!);
    expect((await countRecords(sourceOf(replica))).problems).toHaveLength(1);
  });
});
