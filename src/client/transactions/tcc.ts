// Try, confirm, cancel: the initiator calls try; the coordinator confirms or cancels all.
//
// Source: docs/protocol.md §10.4, §5.2 (nested branches register under their parent's id).

import type { BranchReply } from '../branches/branch-caller.ts';
import {
  type BranchContext,
  branchProtocolOf,
  type Context,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkHttpBranchUrl, checkStep, checkUrl, type FieldsOf } from '../core/arguments.ts';
import { BranchIds } from '../core/gid.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';

export interface TccBranch extends CallOptions {
  readonly try: string;
  readonly confirm: string;
  readonly cancel: string;
  readonly payload?: Payload;
}

const TCC_BRANCH: FieldsOf<TccBranch> = {
  try: true,
  confirm: true,
  cancel: true,
  payload: true,
  signal: true,
};

export class Tcc {
  readonly #context: Context;
  readonly #transaction: TransactionSpec;
  readonly #ids: BranchIds;
  readonly #protocol: string | undefined;
  readonly #branches: BranchContext;

  constructor(context: Context, transaction: TransactionSpec, branches: BranchContext) {
    this.#context = context;
    this.#transaction = transaction;
    this.#ids = branches.ids ?? new BranchIds(branches.parent);
    this.#protocol = branchProtocolOf(context, transaction, branches.parent);
    this.#branches = branches;
  }

  get gid(): string {
    return this.#transaction.gid;
  }

  /** Registers the branch before it calls the try, so that every try can be cancelled. */
  callBranch(branch: TccBranch): Promise<BranchReply> {
    // If the caller caught a failed try and continued, that branch would be confirmed.
    const what = `the try of a branch of ${this.gid}`;
    return this.#branches.calls.start(what, () => this.#callBranch(branch), { mustSucceed: true });
  }

  async #callBranch(branch: TccBranch): Promise<BranchReply> {
    checkStep(branch, 'a branch of a TCC', TCC_BRANCH);
    for (const op of ['try', 'confirm', 'cancel'] as const) checkUrl(branch[op], op);
    for (const op of ['confirm', 'cancel'] as const)
      checkHttpBranchUrl(branch[op], op, this.#protocol);
    const { coordinator, caller } = this.#context;
    const { gid, transactionType, options } = this.#transaction;
    const branchId = this.#ids.next();
    const payload = payloadBytes(branch);
    const signal = branch.signal ?? this.#branches.signal;
    const fields = { confirm: branch.confirm, cancel: branch.cancel };
    const registration = { gid, transactionType, branchId, payload, fields };
    await coordinator.registerBranch(registration, { signal });
    if (branch.cancel === '') this.#branches.withoutCancel?.add(branchId);
    return await caller.call({
      url: branch.try,
      gid,
      transactionType,
      branchId,
      op: 'try',
      dtm: coordinator.address,
      payload,
      headers: options.branchHeaders,
      signal,
    });
  }
}
