package assent.internal;

import assent.OngoingException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;

/** Lets the test kit watch and fail a call that it has sent to a handler in the same JVM. */
public final class Probe implements AutoCloseable {
  private static final Map<String, Probe> BY_GID = new ConcurrentHashMap<>();

  /** The gids and signal ids that every attempt must repeat. */
  public final Set<String> ids = ConcurrentHashMap.newKeySet();

  /** The refusals that were created, and not dismissed. */
  public final List<Throwable> refusals = new CopyOnWriteArrayList<>();

  public volatile boolean wasReached;
  public volatile Object result;
  public volatile Object actionResult;

  /** It runs before the commit, which it may delay. */
  public volatile Runnable gate;

  private final String gid;
  private final boolean failsBeforeCommit;

  private Probe(String gid, boolean failsBeforeCommit) {
    this.gid = gid;
    this.failsBeforeCommit = failsBeforeCommit;
  }

  public static Probe open(String gid, boolean failsBeforeCommit) {
    Probe probe = new Probe(gid, failsBeforeCommit);
    BY_GID.put(gid, probe);
    return probe;
  }

  /** Returns null outside tests. */
  public static Probe of(String gid) {
    return BY_GID.get(gid);
  }

  /** Returns the probe of the call for which this thread works, or null. */
  public static Probe current() {
    return Attempt.isInCall() ? Attempt.current().probe : null;
  }

  public void beforeCommit(Object returned) {
    wasReached = true;
    result = returned;
    if (gate != null) {
      gate.run();
    }
    if (failsBeforeCommit) {
      // It rolls back like any other exception, but is not logged.
      throw new OngoingException("an injected fault");
    }
  }

  @Override
  public void close() {
    BY_GID.remove(gid);
  }
}
