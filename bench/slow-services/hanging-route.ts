// One route of a host hangs, with thousands of transactions. Another route's sagas should not notice.
// Two systems take turns, and only one of them has the route that hangs.

import { cell, short, spreadOf } from '../lib/comparison.ts';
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

async function p99MsOf(submit: Submit, measureMs: number): Promise<number> {
  const { p99Ms, errors } = await runAtPace(HEALTHY_PACE, { warmupMs: 0, measureMs }, submit);
  if (errors > 0) throw new Error(`${errors} sagas of the healthy route have failed`);
  return p99Ms;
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
  const [waveMs] = await Promise.all([p99MsOf(beside, measureMs), submitAll(hanging, crowd)]);
  const rounds: (readonly [aloneMs: number, besideMs: number])[] = [];
  while (rounds.length < ROUNDS)
    rounds.push([await p99MsOf(alone, measureMs / 4), await p99MsOf(beside, measureMs / 4)]);
  const aloneMs = spreadOf(rounds.map(([ms]) => ms)).median;
  const ratio = cell(spreadOf(rounds.map(([without, withThem]) => withThem / without)));
  return (
    `p99 ${short(aloneMs)} ms alone; beside ${crowd} that hang / alone = ${ratio}, ` +
    `and ${short(waveMs / aloneMs)} while they all arrive and time out`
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
