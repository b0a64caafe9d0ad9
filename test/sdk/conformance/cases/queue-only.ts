// The cases for an SDK whose workers only poll queues (README.md, "Tiers").

import type { Case } from '../lib/stage.ts';
import { BeyondTierError } from '../lib/tiers.ts';
import { CASES } from './index.ts';
import { THIN_CASES } from './thin.ts';

/** The beginnings of titles, by what they need. An unlisted case that needs more fails, and says so. */
const LEFT_OUT: Readonly<Record<string, readonly string[]>> = {
  callbacks: [
    'queues: a worker with both',
    "signatures: a worker serves the node's callbacks",
    'workflows: a worker does not resume a workflow that has another callback',
  ],
  "a handler's fallbacks or checked payloads": [
    'fallbacks: ',
    'orders: with a declared fallback',
    'values: a handler rejects an expired payload',
  ],
  // Code that takes a key always gets the cluster's, with the rules for payments.
  'derived keys': [
    'function: code has one key in all attempts',
    'function: code has no key',
    'function: code that was refused under',
  ],
  // Python's code cannot choose when to stop, so it finishes before its compensation begins.
  'code that a cancellation only asks to stop': ['rollbacks: a cancellation reaches running code'],
  trustAnyPage: ['responses: a call that gets 200 with an HTML page, under trustAnyPage'],
};

function isBeyond(title: string): boolean {
  return Object.values(LEFT_OUT).some((starts) => starts.some((start) => title.startsWith(start)));
}

/** A thin case that needs more still tests the SDK's handle, beside a TypeScript worker. */
function orThin(run: Case): Case {
  return async (s) => {
    try {
      await run(s);
    } catch (error) {
      if (!(error instanceof BeyondTierError)) throw error;
      await s.playAs('thin', run);
    }
  };
}

export const QUEUE_ONLY_CASES: ReadonlyMap<string, Case> = new Map([
  ...[...CASES].filter(([title]) => !isBeyond(title)),
  ...[...THIN_CASES].map(([title, run]) => [title, orThin(run)] as const),
]);
