// 600 clients wait for sagas with two steps of 200 ms. Only the services should limit their rate.

import { short } from '../lib/comparison.ts';
import { runAtPace } from '../lib/pace.ts';
import type { Options, SystemName } from './options.ts';
import { submitter, withSystem } from './stage.ts';

const CLIENTS = 600;
const STEP_MS = 200;
const COMMITS_TIMING = { warmupMs: 0, measureMs: 1_000 };

export async function rate(options: Options): Promise<void> {
  const { measureMs } = options;
  const rates = new Map<SystemName, number>();
  for (const name of options.systems) {
    await withSystem(name, options, async (wire, service) => {
      const sagaOf = (stepMs: number) =>
        submitter(wire, service.saga([`After${stepMs}`, `After${stepMs}`], true));
      const { perSecond, p50Ms, p99Ms, errors } = await runAtPace(
        { kind: 'closed', clients: CLIENTS },
        { warmupMs: measureMs, measureMs },
        sagaOf(STEP_MS),
      );
      const commits = await runAtPace({ kind: 'closed', clients: 1 }, COMMITS_TIMING, sagaOf(0));
      const ratio = p50Ms / (2 * STEP_MS + commits.p50Ms);
      rates.set(name, perSecond);
      console.log(
        `  ${name}: ${perSecond} sagas/s, p50 ${short(p50Ms)} ms, p99 ${short(p99Ms)} ms, ${errors} errors; ` +
          `p50 / (services + ${short(commits.p50Ms)} ms for the commits) = ${ratio.toFixed(3)}`,
      );
    });
  }
  const [assent, dtm] = [rates.get('assent'), rates.get('dtm-redis')];
  if (assent !== undefined && dtm !== undefined)
    console.log(`  rate of assent / dtm-redis = ${(assent / dtm).toFixed(3)}`);
}
