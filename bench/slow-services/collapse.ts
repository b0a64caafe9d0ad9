// A service collapses above a number of concurrent calls, and is offered three times its capacity.

import { runAtPace } from '../lib/pace.ts';
import type { Options } from './options.ts';
import { CONCURRENCY_MAX } from './service-counts.ts';
import { submitter, withSystem } from './stage.ts';

const CALL_MS = 200;
const CAPACITY_PER_SECOND = (CONCURRENCY_MAX * 1000) / CALL_MS;
const PACE = { kind: 'open', perSecond: 3 * CAPACITY_PER_SECOND } as const;
const KINDS = { Refuse: '503 to all', Stall: 'all hang' };

export async function collapse(options: Options): Promise<void> {
  const { measureMs } = options;
  for (const [kind, text] of Object.entries(KINDS)) {
    for (const name of options.systems) {
      await withSystem(name, options, async (wire, service) => {
        const submit = submitter(wire, service.saga([`${kind}${CALL_MS}`], false));
        const phase = async (durationMs: number): Promise<string> => {
          const [before, startedMs] = [await service.counts(), performance.now()];
          const { errors } = await runAtPace(PACE, { warmupMs: 0, measureMs: durationMs }, submit);
          const { successCount } = await service.counts();
          const seconds = (performance.now() - startedMs) / 1000;
          const share = (successCount - before.successCount) / seconds / CAPACITY_PER_SECOND;
          return `${share.toFixed(3)} (${errors} submits failed)`;
        };
        const [first, then] = [await phase(2 * measureMs), await phase(2 * measureMs)];
        console.log(
          `  ${name}, ${text}: successes / capacity = ${first} in the first ${measureMs / 500} s, then ${then}`,
        );
      });
    }
  }
}
