// One route of a host hangs, with thousands of transactions. Another route's sagas should not notice.

import { short } from '../lib/comparison.ts';
import { runAtPace } from '../lib/pace.ts';
import type { Options } from './options.ts';
import { submitter, withSystem } from './stage.ts';

const HEALTHY_PACE = { kind: 'open', perSecond: 200 } as const;
const HEALTHY_CALL = 'After50';
const SUBMITTERS = 50;

export async function hangingRoute(options: Options): Promise<void> {
  const { measureMs } = options;
  for (const name of options.systems) {
    await withSystem(name, options, async (wire, service) => {
      const healthy = submitter(wire, service.saga([HEALTHY_CALL], true));
      const hanging = submitter(wire, service.saga(['Hang'], false));
      const alone = await runAtPace(
        HEALTHY_PACE,
        { warmupMs: measureMs, measureMs: 2 * measureMs },
        healthy,
      );
      let [sentCount, acceptedCount] = [0, 0];
      const submitAll = async (): Promise<void> => {
        while (sentCount < options.crowd) {
          sentCount += 1;
          if (await hanging()) acceptedCount += 1;
        }
      };
      await Promise.all(Array.from({ length: SUBMITTERS }, submitAll));
      const phase = async (durationMs: number): Promise<string> => {
        const timing = { warmupMs: 0, measureMs: durationMs };
        const { p99Ms, errors } = await runAtPace(HEALTHY_PACE, timing, healthy);
        return `${(p99Ms / alone.p99Ms).toFixed(3)} (${errors} errors)`;
      };
      // All of them time out together in the first.
      const [first, then] = [await phase(measureMs / 2), await phase(2 * measureMs)];
      console.log(
        `  ${name}: p99 ${short(alone.p99Ms)} ms alone; beside ${acceptedCount} that hang / alone = ` +
          `${first} in the first ${measureMs / 2000} s, then ${then}`,
      );
    });
  }
}
