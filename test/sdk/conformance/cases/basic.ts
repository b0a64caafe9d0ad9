// The cases for an SDK whose workflows are basic (README.md, "Tiers").

import type { Case } from '../lib/stage.ts';
import { BeyondTierError } from '../lib/tiers.ts';
import { CASES } from './index.ts';
import { THIN_CASES } from './thin.ts';

/** The beginnings of the titles whose needs show in no statement and no command. */
export const BEYOND_BASIC: Readonly<Record<string, readonly string[]>> = {
  "a handler's fallbacks, two-phase messages or checked payloads": [
    'fallbacks: ',
    'orders: with a declared fallback',
    'orders: with a two-phase message',
    'values: a handler rejects an expired payload',
  ],
  // Code that takes a key always gets the cluster's, with the rules for payments.
  'derived keys': ['function: code has one key in all attempts'],
  trustAnyPage: ['responses: a call that gets 200 with an HTML page, under trustAnyPage'],
};

function basic(title: string, run: Case): Case {
  const [feature] =
    Object.entries(BEYOND_BASIC).find(([, starts]) =>
      starts.some((start) => title.startsWith(start)),
    ) ?? [];
  return async (s) => {
    try {
      if (feature !== undefined) throw new BeyondTierError(feature);
      await run(s);
    } catch (error) {
      if (!(error instanceof BeyondTierError) || !THIN_CASES.has(title)) throw error;
      // The case still tests the SDK's handle, beside a TypeScript worker.
      await s.playAs('thin', run);
    }
  };
}

export const BASIC_CASES: ReadonlyMap<string, Case> = new Map(
  [...CASES, ...THIN_CASES].map(([title, run]) => [title, basic(title, run)]),
);
