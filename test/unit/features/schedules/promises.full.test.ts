// Random schedules keep their promises; what is drawn and checked is in promises.ts.

import { expect, it } from 'vitest';
import { violationsOf } from './promises.ts';

it.each(Array.from({ length: 300 }, (_, at) => 11 + at))('seed %i', async (seed) => {
  expect(await violationsOf(seed)).toEqual({});
});
