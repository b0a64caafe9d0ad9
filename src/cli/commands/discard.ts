// assent txn discard: removes a transaction that cannot be loaded because some of its stored
// records are missing, together with its other storage keys, such as index entries.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, text } from '../parameters.ts';
import type { Lines } from '../view.ts';

const ENDPOINT = 'POST /v1/transactions/{gid}/discard';

export const DISCARD_COMMAND = command({
  name: 'txn discard',
  summary: 'Remove a transaction with missing records, as after restoring corrupt data.',
  details:
    'Nothing is compensated, and the gid becomes reusable. Reconcile the transaction with its services first.',
  example: 'order-9 --reason "settled by hand"',
  args: { gid: text('gid', 'Transaction id.') },
  options: { ...CHANGE_OPTIONS, reason: text('text', 'Reason, for the audit log.') },
  prints: [ENDPOINT],
  run: ({ gid, reason }, session) =>
    session.previewed((dryRun) => session.cluster.call(ENDPOINT, { gid, reason, dryRun }), show),
  show,
});

function show({ gid, keyCount, index }: ResponseOf<typeof ENDPOINT>): Lines {
  const what = `the records of ${gid} and ${keyCount} other keys`;
  return [index === null ? `This removes ${what}. Its gid becomes reusable.` : `Removed ${what}.`];
}
