// Mutants by which a webhook would miss an event.

import type { Mutant } from '../../mutants/types.ts';

export const WEBHOOK_MUTANTS: readonly Mutant[] = [
  {
    name: 'outboxPassesEventInFlight',
    level: 'webhook',
    what: 'the recorded progress of a webhook passes an event that is still on its way',
    knownSeed: 2,
    edits: [
      { file: 'features/webhooks/queue-reader.ts', replace: ', ...this.#inFlight)', by: ')' },
    ],
  },
  {
    name: 'goneReceiverLosesEvent',
    level: 'webhook',
    what: 'an event that was answered with 410 is not kept',
    knownSeed: 1,
    edits: [
      {
        file: 'features/webhooks/commands.ts',
        replace: 'if (isGone) outbox.append(queue, entry);',
        by: 'if (isGone) continue;',
      },
    ],
  },
  {
    name: 'editKeepsOldReceiver',
    level: 'webhook',
    what: 'after an edit, events still go to the old URL',
    knownSeed: 3,
    edits: [
      {
        file: 'features/webhooks/dispatcher.ts',
        replace: ' && one.hook.restartedMs === hook.restartedMs',
        by: '',
      },
    ],
  },
];
