// assent txn signal: sends a signal to a typed workflow.

import { command } from '../definition.ts';
import { optional, orElse, REASON, text } from '../parameters.ts';
import { operand } from '../text.ts';
import { GID } from './filter.ts';

const ENDPOINT = 'POST /v1/transactions/{gid}/signal';

export const SIGNAL_COMMAND = command({
  name: 'txn signal',
  summary: 'Send a signal to a workflow, such as an approval.',
  details:
    'A name takes one signal, and repeating it is safe. If the workflow rejects the data, "txn show" says why, and another can be sent.',
  example: `order-7 approval --data '{"approved":true}'`,
  args: { gid: GID, name: text('name', 'Name of the signal.') },
  options: { data: orElse('null', text('json', 'Its data.')), reason: optional(REASON) },
  prints: [ENDPOINT],
  run: (input, { cluster }) => cluster.call(ENDPOINT, input),
  show({ gid, name, changed, awaited }, view) {
    const sent = awaited
      ? `Sent ${name} to ${gid}, which was waiting for it.`
      : `Sent ${name} to ${gid}, which is NOT waiting for it now. It is kept until the workflow does.`;
    return [
      changed ? sent : `${gid} has this signal already.`,
      view.next({ 'See what it does': `txn show ${operand(gid)}` }),
    ];
  },
});
