// XA: branches prepare in their databases; the coordinator commits or rolls back all.
//
// Source: docs/protocol.md §10.4, §10.1 (the service registers its branch itself).

import type { BranchReply } from '../branches/branch-caller.ts';
import {
  type BranchContext,
  branchProtocolOf,
  type Context,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkHttpBranchUrl, checkStep, checkUrl } from '../core/arguments.ts';
import { BranchIds } from '../core/gid.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';

export interface XaBranch extends CallOptions {
  /** Called with op `action`, and by the coordinator with `commit` or `rollback`. */
  readonly url: string;
  readonly payload?: Payload;
}

export class Xa {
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

  callBranch(branch: XaBranch): Promise<BranchReply> {
    const what = `the action of a branch of ${this.gid}`;
    return this.#branches.calls.start(what, () => this.#callBranch(branch));
  }

  async #callBranch(branch: XaBranch): Promise<BranchReply> {
    checkStep(branch, 'a branch of an XA transaction', { url: true, payload: true, signal: true });
    checkUrl(branch.url, 'url');
    checkHttpBranchUrl(branch.url, 'url', this.#protocol);
    const { coordinator, caller } = this.#context;
    const { gid, transactionType, options } = this.#transaction;
    return await caller.call({
      url: branch.url,
      gid,
      transactionType,
      branchId: this.#ids.next(),
      op: 'action',
      dtm: coordinator.address,
      phase2Url: branch.url,
      payload: payloadBytes(branch),
      headers: options.branchHeaders,
      signal: branch.signal ?? this.#branches.signal,
    });
  }
}
