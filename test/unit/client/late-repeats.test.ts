// The repeat of an action whose payload has a date that has passed since the first attempt.

import { expect, it } from 'vitest';
import { z } from 'zod';
import { branchHandler } from '../../../src/client/index.ts';

const ACTION = '?gid=g&trans_type=saga&branch_id=01&op=action';
const DAY_S = 86_400;

it.each([
  ['', 400],
  [`&barrier_age=${DAY_S / 2}`, 400],
  [`&barrier_age=${2 * DAY_S}`, 200],
])('a date that passed yesterday is validated as of the age "%s": %i', async (hint, status) => {
  const future = z.number().refine((timeMs) => timeMs > Date.now());
  const handler = branchHandler(future, () => undefined);
  expect(await handler.serve(ACTION + hint, Date.now() - 1_000 * DAY_S)).toMatchObject({ status });
});
