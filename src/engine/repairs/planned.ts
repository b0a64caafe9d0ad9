// The repairs of a transaction that its schedule has yet to create (patterns/planned.ts).

import {
  attributionText,
  impossible,
  type Plan,
  type RepairContext,
  type RepairRequest,
} from '../commands/index.ts';
import { cancelledBeforeStart } from '../patterns/index.ts';
import type { Transaction } from '../transaction/index.ts';

export function planBeforeStart(
  planned: Transaction,
  { action }: RepairRequest,
  context: RepairContext,
): Plan {
  if (action !== 'abort' && action !== 'force-stop')
    return impossible('this run is queued in its schedule, so it can only be aborted');
  const after = cancelledBeforeStart(planned, attributionText('aborted', context), context.timeMs);
  const summary = 'The run leaves the queue of its schedule, and none of its steps is called.';
  return { kind: 'planned', after, summary, warnings: [], compensated: [], notUndone: [] };
}
