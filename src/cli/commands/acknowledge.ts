// assent txn acknowledge: takes a workflow off the list of problems.

import { command } from '../definition.ts';
import { optional, text } from '../parameters.ts';
import { GID } from './filter.ts';

const ENDPOINT = 'POST /v1/transactions/{gid}/acknowledge';

export const ACKNOWLEDGE_COMMAND = command({
  name: 'txn acknowledge',
  summary: 'Take a workflow whose timeout or abort has met a pivot off the list of problems.',
  details: 'The workflow itself does not change. Complete the steps that it has skipped first.',
  example: 'payout-7 --reason "booked by hand"',
  args: { gid: GID },
  options: { reason: optional(text('text', 'Reason, for the audit log.')) },
  prints: [ENDPOINT],
  run: ({ gid, reason }, { cluster }) => cluster.call(ENDPOINT, { gid, reason }),
  show: ({ gid }) => [`Acknowledged ${gid}.`],
});
