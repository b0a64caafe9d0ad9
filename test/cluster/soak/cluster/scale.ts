// A node keeps transactions for at least a day, and its caches take hours to fill at the soak's rate. With these
// constants it reaches its steady state within minutes. They are no settings, because a short retention is unsafe.

import type { Edit } from '../../../simulation/mutants/types.ts';

/** For the sources of this checkout, and of the previous release. */
export function scaledDown(retentionMs: number): readonly Edit[] {
  const edit = (file: string, before: string, value: string, by: string | number): Edit => ({
    file,
    replace: before + value,
    by: `${before}${by}`,
  });
  const finishedMs = 'finishedMs: live(\n      ms(\n        0,\n        ';
  return [
    edit('engine/patterns/new-transaction.ts', 'RETENTION_MS_MIN = ', 'DAY_MS', retentionMs),
    edit('server/config/sections/serving.ts', finishedMs, 'DAY_MS', retentionMs),
    edit('engine/history/config.ts', 'fileSpanMs: ', '3_600_000', Math.round(retentionMs / 6)),
    edit('engine/history/config.ts', 'cacheBytesMax: ', '4 * MIB', 'MIB / 2'),
    edit('engine/store/config.ts', 'readCacheBytesMax: ', '16 * MIB', 'MIB / 2'),
    edit('engine/store/config.ts', 'writeBufferBytes: ', '8 * MIB', 'MIB / 2'),
  ];
}
