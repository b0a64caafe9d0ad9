// Mutants by which a queue would decide a check-back wrongly, or strand its work.

import type { Mutant } from './types.ts';

export const QUEUE_MUTANTS: readonly Mutant[] = [
  {
    name: 'lostCheckBackCommits',
    level: 'queues',
    what: 'a check-back without an answer counts as committed',
    knownSeed: 4,
    edits: [
      {
        file: 'engine/queues/outcomes.ts',
        replace: '  const reason = `did not answer within',
        by: "  if (nowMs > 0) return { kind: 'success', detail: '', durationMs: 0 };\n  const reason = `did not answer within",
      },
    ],
  },
  {
    name: 'lostDeliveryStays',
    level: 'queues',
    what: 'a workflow whose delivery was lost is never delivered again',
    knownSeed: 1,
    edits: [
      {
        file: 'engine/queues/dispatcher.ts',
        replace: "kind === 'workflow' ? DELIVERY_TIMEOUT_MS :",
        by: "kind === 'workflow' ? DELIVERY_TIMEOUT_MS * 1e9 :",
      },
    ],
  },
];
