// Limits a client's retries after the cluster has refused a request for overload, so that they cannot
// multiply the load. A request that gets no token keeps waiting, until its deadline. Pure.
//
// Sources: gRPC's retry throttling; Finagle's RetryBudget.

const TOKENS_MAX = 100;
/** Lets a client without successes find out that the overload has ended. */
const TOKENS_PER_SECOND = 10;
const TOKENS_PER_SUCCESS = 0.1;
/** More than it has cost, so that a burst drains quickly once the cluster has room. */
const TOKENS_PER_SUCCESSFUL_RETRY = 1.5;

export class RetryBudget {
  #tokens = TOKENS_MAX;
  #filledMs = 0;

  tryTake(nowMs: number): boolean {
    this.#add((Math.max(0, nowMs - this.#filledMs) * TOKENS_PER_SECOND) / 1_000);
    this.#filledMs = nowMs;
    if (this.#tokens < 1) return false;
    this.#tokens -= 1;
    return true;
  }

  succeeded(wasRetry: boolean): void {
    this.#add(wasRetry ? TOKENS_PER_SUCCESSFUL_RETRY : TOKENS_PER_SUCCESS);
  }

  #add(tokens: number): void {
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + tokens);
  }
}
