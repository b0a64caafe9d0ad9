/**
 * Exponential backoff: `firstMs` for attempt 0, doubled for each further one, up to `maxMs`.
 * Callers that need jitter apply it to the result, with their own source of randomness.
 */
export function backoffMs(attempt: number, firstMs: number, maxMs: number): number {
  // The exponent is capped so that the product stays finite: 0 × Infinity is NaN.
  return Math.min(firstMs * 2 ** Math.min(attempt, 64), maxMs);
}
