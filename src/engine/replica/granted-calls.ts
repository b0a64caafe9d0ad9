// Asks the leader how many first calls of steps it has begun for the transactions of a pause rule.

import type { PeerRpc } from '../operations/index.ts';
import { isOpenStep } from '../patterns/index.ts';
import type { Scheduler } from '../scheduler/index.ts';
import { RuleIndex, type Selector } from '../state/index.ts';

const RPC_KIND = 'granted-calls';

export function serveGrantedCalls(rpc: PeerRpc, scheduler: Pick<Scheduler, 'runs'>): void {
  rpc.handleAsLeader(RPC_KIND, ({ selector }) => {
    const rule = new RuleIndex([String(selector)]);
    let count = 0;
    for (const { transaction, inflight, reserved = [] } of scheduler.runs) {
      if (rule.match(transaction.definition) === undefined) continue;
      const rows = [...inflight, ...new Map(reserved).keys()];
      count += rows.filter((row) => isOpenStep(transaction, row)).length;
    }
    return [count];
  });
}

/** Undefined: no leader has responded. */
export async function grantedCallCount(
  rpc: PeerRpc,
  selector: Selector,
): Promise<number | undefined> {
  const [count] = (await rpc.callLeader({ kind: RPC_KIND, selector })) ?? [];
  return typeof count === 'number' ? count : undefined;
}
