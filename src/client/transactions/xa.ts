// XA: branches prepare in their databases; the coordinator commits or rolls back all.
//
// Source: docs/protocol.md §10.4, §10.1 (the service registers its branch itself).

import type { BranchReply } from '../branches/branch-caller.ts';
import {
  type BranchContext,
  branchProtocolOf,
  type Context,
  type StartOptions,
  type TransactionSpec,
} from '../context.ts';
import type { CallOptions } from '../coordinator/coordinator.ts';
import { checkHttpBranchUrl, checkStep, checkUrl } from '../core/arguments.ts';
import type { CallTracker } from '../core/calls.ts';
import { BranchIds } from '../core/gid.ts';
import { type Payload, payloadBytes } from '../core/payload.ts';
import { runAndSubmit } from './two-phase.ts';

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
  readonly #calls: CallTracker;
  readonly #signal: AbortSignal | undefined;

  constructor(
    context: Context,
    transaction: TransactionSpec,
    { parent, ids, calls, signal }: BranchContext,
  ) {
    this.#context = context;
    this.#transaction = transaction;
    this.#ids = ids ?? new BranchIds(parent);
    this.#protocol = branchProtocolOf(context, transaction, parent);
    this.#calls = calls;
    this.#signal = signal;
  }

  get gid(): string {
    return this.#transaction.gid;
  }

  callBranch(branch: XaBranch): Promise<BranchReply> {
    const what = `the action of a branch of ${this.gid}`;
    return this.#calls.start(what, () => this.#callBranch(branch));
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
      signal: branch.signal ?? this.#signal,
    });
  }
}

export async function runXa<T>(
  context: Context,
  execute: (xa: Xa) => Promise<T>,
  options: StartOptions,
): Promise<T> {
  const run = async (transaction: TransactionSpec, branches: BranchContext) =>
    await execute(new Xa(context, transaction, branches));
  return await runAndSubmit(context, 'xa', run, options);
}
