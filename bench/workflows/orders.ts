// What the implementations of the order workflow have in common.

export interface Order {
  readonly id: string;
  readonly item: string;
  readonly card: 'valid' | 'declined';
}

export interface Approval {
  readonly approved: boolean;
}

export interface Payment {
  readonly paymentId: string;
}

export interface StartedOrder {
  signal(approval: Approval): PromiseLike<unknown>;
  /** Undefined: the workflow ended with a refusal. */
  result(): Promise<Payment | undefined>;
}

/** Resolves when the workflow is durable. */
export type StartOrder = (order: Order) => Promise<StartedOrder>;

/** Starts the program that runs the workflow. `servers` is what its system's servers have told. */
export type Connect = (servers: readonly string[]) => Promise<StartOrder>;
