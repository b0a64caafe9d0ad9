// Uses a fake clock, so that a slow machine cannot change which attempt is the last.

import { expect, it } from 'vitest';
import {
  AttemptError,
  FAILOVER_DEFAULTS,
  Failover,
} from '../../../src/client/coordinator/failover.ts';
import { SYSTEM_CLOCK } from '../../../src/client/core/clock.ts';

it('an unknown outcome stays unknown after attempts that did nothing', async () => {
  let nowMs = 0;
  const clock = { ...SYSTEM_CLOCK, nowMs: () => nowMs };
  const options = { ...FAILOVER_DEFAULTS, endpoints: ['a', 'b', 'c'] };
  const earlierOutcomes: string[] = [];
  const run = new Failover(options, { clock, random: () => 0 }).run(
    ({ endpoint, earlierOutcome }) => {
      earlierOutcomes.push(earlierOutcome);
      if (endpoint === 'c') nowMs = options.totalTimeoutMs;
      return Promise.reject(new AttemptError('failed', endpoint === 'a' ? 'unknown' : 'none'));
    },
  );
  await expect(run).rejects.toMatchObject({ code: 'UNAVAILABLE', outcome: 'unknown' });
  expect(earlierOutcomes).toEqual(['none', 'unknown', 'unknown']);
});
