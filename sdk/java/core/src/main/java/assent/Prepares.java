package assent;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BooleanSupplier;

/** The prepares of a client's transactions on commit, which show when the cluster may be down. */
final class Prepares {
  private static final long SLOW_NANOS = Duration.ofMillis(100).toNanos();

  private final Map<String, Long> beganByGid = new ConcurrentHashMap<>();

  /** A marker that is set if the last prepare has not reached the cluster. */
  private volatile Object failure;

  void begin(String gid) {
    beganByGid.put(gid, System.nanoTime());
  }

  void end(String gid, boolean isOutage) {
    beganByGid.remove(gid);
    failure = isOutage ? new Object() : null;
  }

  boolean suggestOutage() {
    long now = System.nanoTime();
    return failure != null
        || beganByGid.values().stream().anyMatch(began -> now - began >= SLOW_NANOS);
  }

  /** The result tells whether a prepare has found an outage since this call. */
  BooleanSupplier watch() {
    Object known = failure;
    return () -> {
      Object last = failure;
      return last != null && !last.equals(known);
    };
  }

  /** The cluster was down, and another prepare is finding out whether it is back. */
  boolean areRetrying() {
    return failure != null && !beganByGid.isEmpty();
  }
}
