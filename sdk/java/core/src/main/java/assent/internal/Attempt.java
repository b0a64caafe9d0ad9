package assent.internal;

import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** One run of a handler, which a retry may repeat. */
public final class Attempt {
  private static final ThreadLocal<Attempt> CURRENT = new ThreadLocal<>();
  private static final Set<Attempt> RUNNING = ConcurrentHashMap.newKeySet();

  /** Work that throws at most {@code E}. */
  @FunctionalInterface
  public interface Work<T, E extends Throwable> {
    T run() throws E;
  }

  public final boolean hasBarrier;

  public final Map<String, String> traceHeaders;

  /** It is null outside tests. */
  public final Probe probe;

  /** The call's gid with its branch id, and its derived gids. The bare gid is too general. */
  public final Set<String> gidPrefixes = ConcurrentHashMap.newKeySet();

  public Attempt(boolean hasBarrier, Map<String, String> traceHeaders, Probe probe) {
    this.probe = probe;
    this.hasBarrier = hasBarrier;
    this.traceHeaders = traceHeaders;
  }

  /** Returns the attempt for which this thread works, or null. */
  public static Attempt current() {
    return CURRENT.get();
  }

  public static boolean isInCall() {
    return current() != null;
  }

  /**
   * Returns whether a handler's retry may send a request for this gid again. On a thread that does
   * not know its call, the gid can name it.
   */
  public static boolean mayRepeat(String gid) {
    return isInCall()
        || RUNNING.stream()
            .flatMap(one -> one.gidPrefixes.stream())
            .anyMatch((gid + "-")::startsWith);
  }

  /** Runs the whole call. */
  public <T, E extends Throwable> T serve(String gid, String branchId, Work<T, E> work) throws E {
    gidPrefixes.add(gid + "-" + branchId + "-");
    RUNNING.add(this);
    try {
      return with(this, work);
    } finally {
      RUNNING.remove(this);
    }
  }

  /** Runs {@code work} for an attempt. */
  public static <T, E extends Throwable> T with(Attempt attempt, Work<T, E> work) throws E {
    Attempt before = CURRENT.get();
    CURRENT.set(attempt);
    try {
      return work.run();
    } finally {
      CURRENT.set(before);
    }
  }

  /** Reports an id that every attempt must repeat. */
  public static void usesId(String id) {
    if (Probe.current() != null) {
      Probe.current().ids.add(id);
    }
  }
}
