// Counts and times calls of services, and changes of transactions.

import type { TransactionObserver } from '../../engine/scheduler/index.ts';
import { awaitsOperator, transportOf, unambiguousUrl } from '../../engine/transaction/index.ts';
import type { Metrics } from './index.ts';

export function metricsObserver(metrics: Metrics, isLeader: () => boolean): TransactionObserver {
  return {
    callEnded({ call, end }) {
      const { type, branchId } = call;
      const { kind, durationMs } = end;
      // A workflow callback's op is the workflow's name, which the client chooses. As a metric
      // label, it would have unbounded cardinality.
      const op = type === 'workflow' && call.op !== 'compensate' ? 'callback' : call.op;
      const protocol = transportOf(call.protocol, call.url);
      metrics.branchCalled({ type, branchId, op, protocol, outcome: kind, durationMs });
      metrics.targets.called(unambiguousUrl(call.protocol, call.url), end);
    },
    applied({ changes, timeMs }) {
      // Every node applies the entry, but only the leader counts it as processed.
      if (!isLeader()) return;
      for (const { after } of changes) {
        if (after === undefined) continue;
        const { type, status, createTimeMs, parked } = after.state;
        metrics.transactionProcessed(type, status !== 'failed', timeMs - createTimeMs);
        if (parked?.atMs === timeMs && !awaitsOperator(after.state))
          metrics.transactionParked(type);
      }
    },
  };
}
