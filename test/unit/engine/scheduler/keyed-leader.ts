// A leader that calls a provider whose responses the test chooses.

import { blockerOf } from '../../../../src/engine/descriptions/index.ts';
import type { BranchCall } from '../../../../src/engine/targets/index.ts';
import type { TransactionInput } from '../../../../src/engine/transaction/index.ts';
import type { NodeOptions, Plan } from '../../../support/scheduler-node.ts';
import { restore } from '../machine/keyed-fixtures.ts';
import { OperatedNode } from '../repairs/operated-node.ts';

export const UNKNOWN: Plan = { kind: 'unknown' };
export const SUCCESS: Plan = { kind: 'success' };
export const REFUSAL: Plan = { kind: 'failure' };

const lineOf = ({ plainMethod, op, branchId }: BranchCall): string =>
  `${plainMethod === 'GET' ? 'lookup' : op} ${branchId}`;

export class KeyedLeader extends OperatedNode {
  /** By the line of a call, such as `action 01` or `lookup 01`. Default: a success. */
  plans: Record<string, Plan> = {};
  refusesConnections = false;

  constructor(options: NodeOptions = {}) {
    super(options);
    const { caller, clock } = this;
    const scripted = caller.call.bind(caller);
    caller.answer = (call) => this.plans[lineOf(call)] ?? SUCCESS;
    caller.call = (call, mayWrite, done) => {
      if (!this.refusesConnections) scripted(call, mayWrite, done);
      else clock.after(1, () => done({ kind: 'unknown', detail: 'ECONNREFUSED', durationMs: 1 }));
    };
    this.lead();
  }

  /** The requests that were written. */
  get lines(): readonly string[] {
    return this.caller.written.map(({ call }) => lineOf(call));
  }

  get keys(): readonly (string | undefined)[] {
    return this.caller.written.map(({ call }) => call.headers['Idempotency-Key']);
  }

  get bodies(): readonly string[] {
    return this.caller.written.map(({ call }) => new TextDecoder().decode(call.payload));
  }

  get errorKind(): string | undefined {
    return blockerOf(this.committedNow('g')!, this.clock.nowMs)?.errorKind;
  }

  async start(input: TransactionInput, plans: Record<string, Plan> = {}): Promise<this> {
    this.plans = plans;
    await this.submit(input);
    return this.settle();
  }

  /** Less than any backoff. */
  async settle(): Promise<this> {
    await this.clock.advance(500);
    return this;
  }

  /** Nobody leads for `delayMs`. Then `meanwhile` happens, and a new term begins. */
  async outage(delayMs: number, meanwhile: () => void = () => undefined): Promise<void> {
    this.stopLeading();
    await this.clock.advance(delayMs);
    this.term += 1;
    meanwhile();
    this.lead();
    await this.settle();
  }

  /** From a backup of this moment. */
  restoreAfter(delayMs: number, inQuarantine: () => void, uncommitted?: 'all'): Promise<void> {
    const { nowMs } = this.clock;
    return this.outage(delayMs, () => restore(this.state, nowMs, inQuarantine, uncommitted));
  }

  async abort(): Promise<void> {
    this.repair({ action: 'abort' });
    await this.settle();
  }
}
