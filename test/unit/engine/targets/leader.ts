// The real scheduler on a manual clock, with sagas of one step.

import { targetHistory } from '../../../../src/engine/admin/index.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import {
  NODE_DEFAULTS,
  type NodeOptions,
  SchedulerNode,
  saga,
} from '../../../support/scheduler-node.ts';

export const S1 = 'http://s1:80';
export const PAUSE = { kind: 'pause', forMs: null } as const;
export const RESUME = { kind: 'resume' } as const;

export const at = (path: string) => ({ steps: [{ action: S1 + path, compensate: '' }] });

export class Leader extends SchedulerNode {
  constructor(config: NodeOptions['config'] = {}) {
    super({ config: { releasePerSecond: 20, ...config } });
    this.lead();
  }

  sagas(prefix: string, count: number, over: Partial<TransactionInput> = {}): void {
    for (let n = 0; n < count; n += 1) {
      const transaction = saga(prefix + String(n), 1, over);
      this.applyNow(this.request({ kind: 'submit', transaction, defaults: NODE_DEFAULTS }));
    }
  }

  get called(): readonly string[] {
    return this.caller.written.map(({ call }) => call.gid);
  }

  /** The most calls that were written within any second. */
  get peak(): number {
    const times = this.caller.written.map(({ atMs }) => atMs);
    return Math.max(
      ...times.map((from) => times.filter((ms) => ms >= from && ms < from + 1_000).length),
    );
  }

  get history(): readonly string[] {
    return targetHistory(this.state, S1, this.clock.nowMs).map(({ event }) => event);
  }
}
