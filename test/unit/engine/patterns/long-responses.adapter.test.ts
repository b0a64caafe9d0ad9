// What a transaction keeps of a long response must not keep the rest of it in memory.

import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { valuesAt } from '../../../../src/engine/patterns/saga-results.ts';
import { DETAIL_BYTES_MAX, truncateText } from '../../../../src/engine/transaction/index.ts';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const COUNT = 500;
const ID = 'ch_3MmlLrLkdIwHu7ix0snN0B15';
const response = (): string =>
  Buffer.from(JSON.stringify({ id: ID, more: 'a'.repeat(60_000) })).toString();

it.each<[string, (text: string) => unknown, unknown]>([
  ['its start', (text) => truncateText(text, DETAIL_BYTES_MAX), expect.stringContaining(ID)],
  ['a value', (text) => valuesAt(['/id'], text), { '/id': `"${ID}"` }],
])('frees a response of which %s is kept', (_what, keep, expected) => {
  collect();
  const beforeBytes = process.memoryUsage().heapUsed;
  const kept = Array.from({ length: COUNT }, () => keep(response()));
  collect();
  expect((process.memoryUsage().heapUsed - beforeBytes) / COUNT).toBeLessThan(15_000);
  expect(kept[0]).toEqual(expected);
});
