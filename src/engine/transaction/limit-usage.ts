// What the cluster's own calls and the workers' steps tell each other about their use of a target
// service's limits, which are one budget (targets/shared-budget.ts). Nothing here is stored or sent.
// Maps are keyed by URL path prefix. The empty prefix is the whole target.

/** The burst that a rate limit allows, to make up for late timers. */
export const BURST_MS = 50;

export interface OwnUsage {
  readonly inflight: number;
  /** The concurrency that steps must leave: for calls in flight, and for some that wait. */
  readonly slots: number;
  /** When the next call would start if all were evenly spaced. */
  readonly arrivalMs: number;
  /** How many calls go ahead of any step under the rate limit. */
  readonly tokens: number;
}

export type OwnCalls = ReadonlyMap<string, OwnUsage>;

/** Returns the leader's own use of a target's limits. Undefined: none. */
export type OwnCallsOf = (target: string) => OwnCalls | undefined;

export interface StepUsage {
  readonly permits: ReadonlyMap<string, number>;
  /** The capacity that is reserved for workflows which have been woken. */
  readonly reserved: ReadonlyMap<string, number>;
  readonly arrivalTimes: ReadonlyMap<string, number>;
  /** The queues that wait only for capacity. */
  readonly queues: readonly { readonly prefixes: readonly string[]; readonly length: number }[];
  /** When time alone may change any of this. */
  readonly untilMs: number;
}
