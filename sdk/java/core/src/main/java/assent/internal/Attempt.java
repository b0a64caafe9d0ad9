package assent.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;

/** One run of a handler, which a retry may repeat. */
public final class Attempt {
  private static final ThreadLocal<Attempt> CURRENT = new ThreadLocal<>();

  /** Work that throws at most {@code E}. */
  @FunctionalInterface
  public interface Work<T, E extends Throwable> {
    T run() throws E;
  }

  public final boolean hasBarrier;
  public final Map<String, String> traceHeaders;

  /** The test kit compares the gids and signal ids of two attempts. */
  public volatile Consumer<String> onId = id -> {};

  private final String branch;
  private final Map<String, Integer> signals = new ConcurrentHashMap<>();

  public Attempt(String branch, boolean hasBarrier, Map<String, String> traceHeaders) {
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
    if (isInCall()) {
      current().onId.accept(id);
    }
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
