// A service collapses above a number of concurrent calls, and is offered three times its capacity.

import { runAtPace } from '../lib/pace.ts';
import type { Options } from './options.ts';
import { CONCURRENCY_MAX } from './service-counts.ts';
import { submitter, withSystem } from './stage.ts';

const CALL_MS = 100;
const CAPACITY_PER_SECOND = (CONCURRENCY_MAX * 1000) / CALL_MS;
const PACE = { kind: 'open', perSecond: 3 * CAPACITY_PER_SECOND } as const;
const KINDS = { Refuse: '503 to all', Stall: 'all hang' };

export async function collapse(options: Options): Promise<void> {
  const { measureMs } = options;
  for (const [kind, text] of Object.entries(KINDS)) {
    for (const name of options.systems) {
      await withSystem(name, options, async (wire, service) => {
        const submit = submitter(wire, service.saga([`${kind}${CALL_MS}`], false));
        await runAtPace(PACE, { warmupMs: 0, measureMs: measureMs / 2 }, submit);
        const [before, startedMs] = [await service.counts(), performance.now()];
        const { errors } = await runAtPace(PACE, { warmupMs: 0, measureMs }, submit);
        const after = await service.counts();
        const seconds = (performance.now() - startedMs) / 1000;
        const calls = (after.callCount - before.callCount) / seconds;
        const successes = (after.successCount - before.successCount) / seconds;
        console.log(
          `  ${name}, ${text}: ${successes.toFixed(0)} of ${calls.toFixed(0)} calls/s succeed, ${errors} submits failed; ` +
            `successes / capacity = ${(successes / CAPACITY_PER_SECOND).toFixed(3)}`,
        );
      });
    }
  }
}
