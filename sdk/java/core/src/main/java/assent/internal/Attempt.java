package assent.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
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

  /** Whether no refusal rests on the abort of a message, so that a retry may send it anew. */
  private final boolean mayResend;

  public final Map<String, String> traceHeaders;

  /** It is null outside tests. */
  public final Probe probe;

  /** Its gid with its branch id, and its derived gids. Any request may extend the gid alone. */
  public final Set<String> gidPrefixes = ConcurrentHashMap.newKeySet();

  private final String branch;
  private final Map<String, Integer> signals = new ConcurrentHashMap<>();

  public Attempt(
      String branch,
      boolean hasBarrier,
      boolean mayResend,
      Map<String, String> traceHeaders,
      Probe probe) {
    this.mayResend = mayResend;
    this.probe = probe;
    this.branch = branch;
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

  /** Runs {@code work} for an attempt, or outside all if that is null. */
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

  /**
   * Returns the gid that a handler's retry uses after its message with this gid was ruled out. Only
   * a gid that names the call has one, because others may rely on the outcome of any other gid.
   */
  public static Optional<String> successorOf(String gid) {
    Attempt attempt = current();
    if (attempt == null
        || !attempt.mayResend
        || attempt.gidPrefixes.stream().noneMatch((gid + "-")::startsWith)) {
      return Optional.empty();
    }
    String next = Names.derivedGid(gid, "next");
    attempt.gidPrefixes.add(next);
    return Optional.of(next);
  }

  /** Returns an id for a signal that has none: by its position in a handler, and else random. */
  public static String nextSignalId(String workflow, String name) {
    Attempt attempt = current();
    if (attempt == null) {
      return UUID.randomUUID().toString();
    }
    String signal = attempt.branch + "\n" + workflow + "\n" + name;
    String position = signal + "\n" + attempt.signals.merge(signal, 1, Integer::sum);
    return UUID.nameUUIDFromBytes(position.getBytes(UTF_8)).toString();
  }
}
