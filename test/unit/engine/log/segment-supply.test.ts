import { expect, it } from 'vitest';
import type { Files } from '../../../../src/engine/log/ports.ts';
import { SegmentSupply } from '../../../../src/engine/log/segment-supply.ts';
import { realClock } from '../../../support/scheduler-clock.ts';
import { RecordingLog } from '../../server/fakes.ts';

it('fills a segment in large slices from the moment in which none is ready', async () => {
  const slices: number[][] = [];
  const open = async () => {
    const own: number[] = [];
    slices.push(own);
    return {
      writeAt: async (_at: number, bytes: Uint8Array) => {
        if (own.push(bytes.length) === 4 && slices.length === 2) await supply.take();
      },
      datasync: async () => undefined,
    };
  };
  const supply = new SegmentSupply(
    {
      files: { open, syncDirectory: async () => undefined } as unknown as Files,
      directory: '/log',
      segmentBytes: 800,
      sliceBytes: 10,
      clock: realClock,
      logger: new RecordingLog(),
    },
    [],
    1,
  );
  await supply.refill();
  const times = (count: number, bytes: number) => Array<number>(count).fill(bytes);
  expect(slices).toEqual([times(8, 100), [...times(4, 10), ...times(7, 100), 60], times(80, 10)]);
});
