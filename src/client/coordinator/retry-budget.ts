// Limits a client's retries after the cluster has rejected a request for overload, so that they cannot
// multiply the load. A request that gets no token keeps waiting, until its deadline. Pure.
//
// Sources: gRPC's retry throttling; Finagle's RetryBudget.

import { TokenBucket } from '../../shared/token-bucket.ts';

const TOKENS_MAX = 100;
/** Lets a client without successes find out that the overload has ended. */
const TOKENS_PER_SECOND = 10;
const TOKENS_PER_SUCCESS = 0.1;
/**
 * A retry costs one token. A successful retry earns more, so that waiting requests drain quickly
 * once the cluster has capacity.
 */
const TOKENS_PER_SUCCESSFUL_RETRY = 1.5;

export class RetryBudget {
  readonly #bucket = new TokenBucket();

  tryTake(nowMs: number): boolean {
    if (this.#bucket.waitMs(1, TOKENS_PER_SECOND / 1_000, TOKENS_MAX, nowMs) > 0) return false;
    this.#bucket.take();
    return true;
  }

  succeeded(wasRetry: boolean): void {
    this.#bucket.add(wasRetry ? TOKENS_PER_SUCCESSFUL_RETRY : TOKENS_PER_SUCCESS);
  }
}
