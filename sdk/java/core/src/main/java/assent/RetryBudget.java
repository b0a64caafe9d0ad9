package assent;

/**
 * Limits the retries after the cluster has shed a request, so that they cannot multiply the load.
 */
final class RetryBudget {
  private static final double TOKENS_MAX = 100;
  private static final double PER_SECOND = 10;
  private static final double PER_SUCCESS = 0.1;

  /** A successful retry earns more than its token, so that waiting requests drain quickly. */
  private static final double PER_SUCCESSFUL_RETRY = 1.5;

  private double spent;
  private long filledNanos = System.nanoTime();

  synchronized boolean tryTake() {
    long now = System.nanoTime();
    spent = Math.max(0, spent - (now - filledNanos) / 1e9 * PER_SECOND);
    filledNanos = now;
    if (spent + 1 > TOKENS_MAX) {
      return false;
    }
    spent++;
    return true;
  }

  synchronized void succeeded(boolean wasRetry) {
    spent = Math.max(0, spent - (wasRetry ? PER_SUCCESSFUL_RETRY : PER_SUCCESS));
  }
}
