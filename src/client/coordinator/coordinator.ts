// The transport-independent part of a coordinator: the transaction manager, Assent or dtm.

import type { Remains } from '../core/errors.ts';
import type { BranchRegistration, TransactionRequest } from '../transactions/transaction.ts';
import type { Failover } from './failover.ts';
import type { Mutation } from './refusal.ts';

export interface CallOptions {
  /** Stops waiting. The request may still take effect. */
  readonly signal?: AbortSignal | undefined;
}

export interface AttemptOptions extends CallOptions {
  /** Overrides the client's attempt timeout with a shorter one. */
  readonly attemptTimeoutMs?: number;
}

/** The coordinator's record of a workflow. */
export interface WorkflowRecord {
  readonly status: string;
  readonly rollbackReason: string;
  readonly result: Uint8Array;
  /** Stated by the cluster once a rollback has begun. */
  readonly outcome?: Remains | undefined;
  /** The type of the transaction with this gid. Empty if not reported, as by dtm over gRPC. */
  readonly transactionType: string;
  readonly customData: string;
  readonly progresses: readonly WorkflowProgress[];
  /**
   * The lease that lets one execution at a time run the workflow. `run` is the id of the execution
   * that holds it, or empty if none does. Undefined if the coordinator grants no leases.
   */
  readonly lease: { readonly run: string; readonly durationMs: number } | undefined;
}

export interface WorkflowProgress {
  readonly branchId: string;
  readonly op: string;
  readonly status: string;
  readonly data: Uint8Array;
}

export interface Subscription {
  readonly topic: string;
  readonly url: string;
  readonly remark?: string;
}

export abstract class Coordinator {
  abstract readonly protocol: 'http' | 'grpc';
  protected readonly failover: Failover;

  constructor(failover: Failover) {
    this.failover = failover;
  }

  /** The current endpoint. It is passed to branches, which register nested branches there. */
  get address(): string {
    return this.failover.current;
  }

  async prepare(request: TransactionRequest, options: CallOptions = {}): Promise<void> {
    await this.mutate('prepare', request, options);
  }

  submit(request: TransactionRequest, options: CallOptions = {}): Promise<Remains | undefined> {
    return this.mutate('submit', request, options);
  }

  abort(request: TransactionRequest, options: CallOptions = {}): Promise<Remains | undefined> {
    return this.mutate('abort', request, options);
  }

  /** Returns the outcome of a rollback, if the cluster has stated one. */
  protected abstract mutate(
    mutation: Mutation,
    request: TransactionRequest,
    options: CallOptions,
  ): Promise<Remains | undefined>;
  abstract newGid(options?: CallOptions): Promise<string>;
  abstract registerBranch(
    registration: BranchRegistration,
    options?: AttemptOptions,
  ): Promise<void>;
  abstract prepareWorkflow(
    request: TransactionRequest,
    options?: CallOptions,
  ): Promise<WorkflowRecord>;
  abstract subscribe(subscription: Subscription, options?: CallOptions): Promise<void>;
  abstract unsubscribe(subscription: Subscription, options?: CallOptions): Promise<void>;
  abstract deleteTopic(topic: string, options?: CallOptions): Promise<void>;
  abstract close(): void;
}
