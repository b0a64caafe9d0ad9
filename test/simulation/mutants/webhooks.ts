// Mutants by which a web hook would miss an event.

import type { Mutant } from './types.ts';

export const WEBHOOK_MUTANTS: readonly Mutant[] = [
  {
    name: 'outboxPassesEventInFlight',
    level: 'webhook',
    what: 'the recorded progress of a web hook passes an event that is still on its way',
    knownSeed: 2,
    edits: [{ file: 'features/webhooks/queue-reader.ts', replace: ', ...this.#open)', by: ')' }],
  },
];
