// The handles with which the initiator of a TCC or an XA transaction calls its branches. The
// coordinator then confirms or cancels all of them. An XA branch is registered by its service.
//
// Source: docs/internals/protocol.md §10.4, §10.1, §5.2 (nested branches register under their parent's id).

import type { BranchCall, BranchReply } from '../branches/branch-caller.ts';
import type { BranchContext, Context, TransactionSpec } from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import {
  checkHttpBranchUrl,
  checkStep,
  checkUrl,
  type FieldsOf,
  flagOf,
} from '../core/arguments.ts';
import { BranchIds } from '../core/gid.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';
import { requiresReceipt } from '../rules.ts';
import { retryPeriodMs, retryTry } from './try-retries.ts';

export interface TccBranch extends CallOptions {
  readonly try: string;
  readonly confirm: string;
  readonly cancel: string;
  /**
   * The try uses a barrier, so it is safe to retry. It is then retried while its outcome is unknown,
   * within the transaction's timeout, even after a success without a receipt. By default, a try
   * that needs a receipt is retried only if this client has seen a receipt from its route, or if
   * the request was never sent. Any other try is sent once.
   */
  readonly barrier?: boolean;
  readonly payload?: Payload;
}

const TCC_BRANCH: FieldsOf<TccBranch> = {
  try: true,
  confirm: true,
  cancel: true,
  barrier: true,
  payload: true,
  signal: true,
};

export interface XaBranch extends CallOptions {
  /** Called with op `action`, and by the coordinator with `commit` or `rollback`. */
  readonly url: string;
  readonly payload?: Payload;
}

abstract class TwoPhase {
  protected readonly context: Context;
  protected readonly branches: BranchContext;
  /** For URLs that imply none. Undefined for nested branches, because only the initiator knows it. */
  protected readonly protocol: string | undefined;
  /** When a try is no longer retried. */
  protected readonly untilMs: number;
  readonly #transaction: TransactionSpec;
  readonly #ids: BranchIds;

  constructor(context: Context, transaction: TransactionSpec, branches: BranchContext) {
    this.context = context;
    this.branches = branches;
    this.#transaction = transaction;
    this.untilMs = context.clock.nowMs() + retryPeriodMs(transaction.options);
    this.#ids = branches.ids ?? new BranchIds(branches.parent);
    const { branchProtocol = 'http' } = transaction.options;
    if (branches.parent === undefined)
      this.protocol = context.coordinator.protocol === 'grpc' ? 'grpc' : branchProtocol;
  }

  get gid(): string {
    return this.#transaction.gid;
  }

  protected nextCall(branch: TccBranch | XaBranch, url: string) {
    const { gid, transactionType, options } = this.#transaction;
    const [branchId, payload] = [this.#ids.next(), payloadBytes(branch)];
    const signal = branch.signal ?? this.branches.signal;
    const { branchHeaders: headers } = options;
    const requireReceipt = requiresReceipt(this.context.rules, url, options.requireReceipt);
    return { gid, transactionType, branchId, payload, headers, requireReceipt, signal };
  }
}

export class Tcc extends TwoPhase {
  /** Registers the branch before it calls the try, so that every try can be cancelled. */
  callBranch(branch: TccBranch): Promise<BranchReply> {
    // If the caller caught a failed try and continued, that branch would be confirmed.
    const what = `the try of a branch of ${this.gid}`;
    return this.branches.calls.start(what, () => this.#callBranch(branch), { mustSucceed: true });
  }

  async #callBranch(branch: TccBranch): Promise<BranchReply> {
    checkStep(branch, 'a branch of a TCC', TCC_BRANCH);
    for (const op of ['try', 'confirm', 'cancel'] as const) checkUrl(branch[op], op);
    for (const op of ['confirm', 'cancel'] as const)
      checkHttpBranchUrl(branch[op], op, this.protocol);
    const { coordinator, caller } = this.context;
    const call = this.nextCall(branch, branch.try);
    const fields = { confirm: branch.confirm, cancel: branch.cancel };
    const { signal } = call;
    // A repeated registration changes nothing, but fails once the TCC is cancelled.
    const attempt = async (listener?: Pick<BranchCall, 'onVerdict'>): Promise<BranchReply> => {
      await coordinator.registerBranch({ ...call, fields }, { signal });
      if (branch.cancel === '') this.branches.withoutCancel?.add(call.branchId);
      return await caller.call({
        ...call,
        ...listener,
        url: branch.try,
        op: 'try',
        dtm: coordinator.address,
      });
    };
    if (flagOf(branch.barrier ?? call.requireReceipt, 'barrier') !== true) return await attempt();
    const hasBarrier = (): boolean => branch.barrier ?? caller.receiptRoutes.has(branch.try);
    return await retryTry(this.context, { untilMs: this.untilMs, signal, hasBarrier }, attempt);
  }
}

export class Xa extends TwoPhase {
  callBranch(branch: XaBranch): Promise<BranchReply> {
    const what = `the action of a branch of ${this.gid}`;
    return this.branches.calls.start(what, () => this.#callBranch(branch));
  }

  async #callBranch(branch: XaBranch): Promise<BranchReply> {
    checkStep(branch, 'a branch of an XA transaction', { url: true, payload: true, signal: true });
    const { url } = branch;
    checkUrl(url, 'url');
    checkHttpBranchUrl(url, 'url', this.protocol);
    const { coordinator, caller } = this.context;
    const call = { ...this.nextCall(branch, url), url, phase2Url: url };
    return await caller.call({ ...call, op: 'action', dtm: coordinator.address });
  }
}
