import { expect, it } from 'vitest';
import { TailWindow } from '../../../../src/engine/log/replay.ts';
import { encodeEntry } from '../../../../src/raft/index.ts';

it('a cached entry does not keep the buffer that it was read into', () => {
  const position = { index: 1, term: 1, timeMs: 0 };
  const encoded = encodeEntry({ ...position, kind: 'commands', commands: [Uint8Array.of(7)] });
  const read = Buffer.alloc(2 ** 20);
  read.set(encoded);
  const tail = new TailWindow(1_000);
  tail.apply({ ...position, kind: 'entry', payload: read.subarray(0, encoded.length) });
  const cached = tail.take(0).map(encodeEntry);
  expect(cached.map((bytes) => [...bytes])).toEqual([[...encoded]]);
  expect(cached[0]?.buffer.byteLength).toBeLessThan(read.length);
});
