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
      const alone = await runAtPace(HEALTHY_PACE, { warmupMs: measureMs / 2, measureMs }, healthy);
      let [sentCount, acceptedCount] = [0, 0];
      const submitAll = async (): Promise<void> => {
        while (sentCount < options.crowd) {
          sentCount += 1;
          if (await hanging()) acceptedCount += 1;
        }
      };
      await Promise.all(Array.from({ length: SUBMITTERS }, submitAll));
      const beside = await runAtPace(HEALTHY_PACE, { warmupMs: 0, measureMs }, healthy);
      console.log(
        `  ${name}: p99 ${short(alone.p99Ms)} ms alone, ${short(beside.p99Ms)} ms beside ${acceptedCount} that hang, ` +
          `${alone.errors + beside.errors} errors; beside / alone = ${(beside.p99Ms / alone.p99Ms).toFixed(3)}`,
      );
    });
  }
}
