// A service has errors that do not depend on its load. Adaptive limits should cost it no goodput, so
// two nodes get the same load at the same time, and one of them has them turned off.

import { runAtPace } from '../lib/pace.ts';
import type { Options } from './options.ts';
import { OVER_QUOTA } from './service-counts.ts';
import { submitter, withSystem } from './stage.ts';

const PACE = { kind: 'open', perSecond: 40 } as const;

interface Case {
  readonly text: string;
  readonly method: string;
  /** Every third saga is of the account that gets 429, and all sagas time out after 10 s. */
  readonly hasQuota?: boolean;
}

const CASES: readonly Case[] = [
  { text: '10 % get 503', method: 'Busy10After500' },
  { text: '50 % get 503', method: 'Busy50After500' },
  { text: '30 % time out', method: 'Lost30After500' },
  { text: 'one account gets 429', method: 'After500', hasQuota: true },
];

interface Measurement {
  readonly perSecond: number;
  readonly errors: number;
  readonly rolledBackCount: number;
}

/** Counts the sagas of the other accounts. Their compensations succeed at once. */
async function rolledBackCountAt(url: string): Promise<number> {
  const response = await fetch(`${url}/api/dtmsvr/all?status=failed&limit=1000`);
  const { transactions } = (await response.json()) as { transactions: { gid: string }[] };
  return transactions.filter(({ gid }) => !gid.startsWith(OVER_QUOTA)).length;
}

function measure({ method, hasQuota = false }: Case, options: Options): Promise<Measurement> {
  return withSystem('assent', { ...options, nodes: 1 }, async (wire, service, url) => {
    const saga = { ...service.saga([method], false), ...(hasQuota && { timeout_to_fail: 10 }) };
    const [submit, submitOverQuota] = [submitter(wire, saga), submitter(wire, saga, OVER_QUOTA)];
    const startedMs = performance.now();
    let count = 0;
    const { errors } = await runAtPace(
      PACE,
      { warmupMs: 0, measureMs: 3 * options.measureMs },
      () => {
        count += 1;
        return hasQuota && count % 3 === 0 ? submitOverQuota() : submit();
      },
    );
    const { successCount } = await service.counts();
    const perSecond = (1000 * successCount) / (performance.now() - startedMs);
    return { perSecond, errors, rolledBackCount: await rolledBackCountAt(url) };
  });
}

export async function steadyErrors(options: Options): Promise<void> {
  const settings = { ...options.settings, 'targets.adaptiveConcurrency': 'false' };
  for (const one of CASES) {
    const [on, off] = await Promise.all([
      measure(one, options),
      measure(one, { ...options, settings }),
    ]);
    console.log(
      `  ${one.text}: ${on.perSecond.toFixed(1)} successes/s / ${off.perSecond.toFixed(1)} without adaptive limits = ` +
        `${(on.perSecond / off.perSecond).toFixed(3)}; ${on.rolledBackCount} and ${off.rolledBackCount} other sagas rolled back, ` +
        `${on.errors} and ${off.errors} submits failed`,
    );
  }
}
