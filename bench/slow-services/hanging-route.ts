// One route of a host hangs, with thousands of transactions. Another route's sagas should not notice.
// Two systems take turns, and only one of them has the route that hangs.

import { createHistogram } from 'node:perf_hooks';
import { systemClock } from '../../src/base/system.ts';
import { short } from '../lib/comparison.ts';
import { runAtPace } from '../lib/pace.ts';
import type { Wire } from '../lib/wire.ts';
import type { Options } from './options.ts';
import { type Service, submitter, withSystem } from './stage.ts';

const HEALTHY_PACE = { kind: 'open', perSecond: 200 } as const;
const WARMUP_PACE = { kind: 'closed', clients: 100 } as const;
const HEALTHY_CALL = 'After50';
const SUBMITTERS = 50;
const ROUNDS = 9;

type Submit = () => Promise<boolean>;

function healthyOf(wire: Wire, service: Service): Submit {
  return submitter(wire, service.saga([HEALTHY_CALL], true));
}

/** Of all runs with this histogram. */
async function p99MsOf(
  submit: Submit,
  measureMs: number,
  micros = createHistogram(),
): Promise<number> {
  const timing = { warmupMs: 0, measureMs };
  const { errors } = await runAtPace(HEALTHY_PACE, timing, async (_client, _count, startMs) => {
    const isOk = await submit();
    micros.record(Math.ceil(1000 * (systemClock.monotonicMs() - startMs)));
    return isOk;
  });
  if (errors > 0) throw new Error(`${errors} sagas of the healthy route have failed`);
  return micros.percentile(99) / 1000;
}

async function submitAll(submit: Submit, count: number): Promise<void> {
  let leftCount = count;
  const submitNext = async (): Promise<void> => {
    while (leftCount > 0) {
      leftCount -= 1;
      if (!(await submit())) throw new Error('a saga of the hanging route was rejected');
    }
  };
  await Promise.all(Array.from({ length: SUBMITTERS }, submitNext));
}

async function compare(
  { alone, beside, hanging }: Readonly<Record<'alone' | 'beside' | 'hanging', Submit>>,
  { crowd, measureMs }: Options,
): Promise<string> {
  for (const submit of [alone, beside])
    await runAtPace(WARMUP_PACE, { warmupMs: 0, measureMs }, submit);
  const beforeMs = await p99MsOf(beside, measureMs);
  const [waveMs] = await Promise.all([p99MsOf(beside, measureMs), submitAll(hanging, crowd)]);
  const [ofAlone, ofBeside] = [createHistogram(), createHistogram()];
  let [aloneMs, besideMs] = [0, 0];
  for (let round = 0; round < ROUNDS; round += 1) {
    aloneMs = await p99MsOf(alone, measureMs / 4, ofAlone);
    besideMs = await p99MsOf(beside, measureMs / 4, ofBeside);
  }
  return (
    `p99 ${short(beforeMs)} ms before, ${short(waveMs)} ms while ${crowd} arrive and time out, then ` +
    `${short(besideMs)} ms beside them and ${short(aloneMs)} ms alone = ${(besideMs / aloneMs).toFixed(3)}`
  );
}

export async function hangingRoute(options: Options): Promise<void> {
  for (const name of options.systems) {
    const text = await withSystem(name, options, (wireAlone, serviceAlone) =>
      withSystem(name, options, (wire, service) => {
        const [alone, beside] = [healthyOf(wireAlone, serviceAlone), healthyOf(wire, service)];
        const hanging = submitter(wire, service.saga(['Hang'], false));
        return compare({ alone, beside, hanging }, options);
      }),
    );
    console.log(`  ${name}: ${text}`);
  }
}
