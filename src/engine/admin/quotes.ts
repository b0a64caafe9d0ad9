// Drops what the state still quotes of deleted transactions: the results that sessions keep for
// retries, and the examples in alerts. Both can have a service's response.

import type { AdminOutcome, OperationId } from '../commands/index.ts';
import type { AdminContext } from '../execution/index.ts';
import { getUnexpired, historyKey, type ReadableState, stateKey } from '../state/index.ts';
import { ALERTS, type Alert } from './alerts.ts';
import { adminCommand } from './command.ts';

/** The alerts whose example is of a transaction that is no longer stored. */
export function alertsWithStaleExample(state: ReadableState): readonly Alert[] {
  const isStored = (gid: string): boolean =>
    (state.get(stateKey(gid)) ?? getUnexpired(state, historyKey(gid))) !== undefined;
  return ALERTS.all(state).filter(
    ({ example: { gid, url, detail } }) => url + detail !== '' && !isStored(gid),
  );
}

interface Quotes {
  /** The last operation to close in each session. Its node has long stopped waiting for it. */
  readonly operations: readonly OperationId[];
  readonly alertIds: readonly string[];
}

export const dropQuotes = adminCommand({
  name: 'dropQuotes',
  needs: 'cluster:admin',
  run({ state, sessions, opId }: AdminContext, quotes: Quotes): AdminOutcome<null> {
    for (const alert of quotes.alertIds.flatMap((id) => ALERTS.get(state, id) ?? []))
      ALERTS.put(state, alert.id, { ...alert, example: { ...alert.example, url: '', detail: '' } });
    // Last, because a command that throws does not roll sessions back.
    for (const last of quotes.operations)
      if (last.nodeId !== opId.nodeId || last.seq < opId.seq) sessions?.close(last);
    return { kind: 'done', result: null };
  },
});
