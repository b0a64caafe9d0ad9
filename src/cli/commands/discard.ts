// assent txn discard: the way out for a transaction that lacks records.

import type { AnswerOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, text } from '../parameters.ts';
import type { Lines } from '../view.ts';

const ENDPOINT = 'POST /v1/transactions/{gid}/discard';

export const DISCARD_COMMAND = command({
  name: 'txn discard',
  summary:
    'Removes what is left of a transaction that lacks records, as after the restore of damaged data.',
  details:
    'Nothing is undone, and the gid is then new again. Settle the transaction with its services first.',
  example: 'order-9 --reason "settled by hand"',
  args: { gid: text('gid', 'The transaction.') },
  options: { ...CHANGE_OPTIONS, reason: text('text', 'Why. It goes into the audit log.') },
  prints: [ENDPOINT],
  run: ({ gid, reason }, session) =>
    session.previewed((dryRun) => session.cluster.call(ENDPOINT, { gid, reason, dryRun }), show),
  show,
});

function show({ gid, keyCount, index }: AnswerOf<typeof ENDPOINT>): Lines {
  const what = `the records of ${gid} and ${keyCount} other keys`;
  return [index === null ? `This removes ${what}. Its gid is then new again.` : `Removed ${what}.`];
}
