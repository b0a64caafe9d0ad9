package assent.internal;

import java.lang.System.Logger.Level;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * One run of a handler, or of a message's local transaction. Any thread can report a mistake, which
 * fails the attempt even if its exception is swallowed.
 */
public final class Attempt {
  private static final long COMMIT_WAIT_MILLIS = 30_000;
  private static final long CLAIM_NANOS = TimeUnit.SECONDS.toNanos(60);

  private static volatile ThreadLocal<Object> scope = new ThreadLocal<>();

  /** Work that throws at most {@code E}. */
  @FunctionalInterface
  public interface Work<T, E extends Throwable> {
    T run() throws E;
  }

  public final Thread thread = Thread.currentThread();
  public final boolean hasBarrier;

  /** Null unless it serves a call. */
  public volatile StableIds ids;

  final LongSupplier clock;

  private final long commitWaitMillis;
  private final CompletableFuture<Boolean> outcome = new CompletableFuture<>();
  private volatile long endedAt;
  private boolean hasReturned;
  private RuntimeException mistake;

  public Attempt(boolean hasBarrier) {
    this(hasBarrier, System::nanoTime, COMMIT_WAIT_MILLIS);
  }

  /** The clock counts nanoseconds. */
  public Attempt(boolean hasBarrier, LongSupplier clock, long commitWaitMillis) {
    this.hasBarrier = hasBarrier;
    this.clock = clock;
    this.commitWaitMillis = commitWaitMillis;
  }

  /** Returns the attempt for which this thread works, or null. */
  public static Attempt current() {
    Claim claim = claim();
    return claim == null ? null : claim.attempt;
  }

  /** Returns the claim that holds on this thread, or null. */
  public static Claim claim() {
    return scope.get() instanceof Claim claim && claim.holds() ? claim : null;
  }

  /** Keeps the current attempt where an agent passes it on to tasks. */
  public static void share(ThreadLocal<Object> ofAgent) {
    scope = ofAgent;
  }

  /** Runs {@code work} for an attempt, or outside all if that is null. */
  public static <T, E extends Throwable> T with(Attempt attempt, Work<T, E> work) throws E {
    ThreadLocal<Object> current = scope;
    Object before = current.get();
    current.set(attempt == null ? null : new Claim(attempt));
    try {
      return work.run();
    } finally {
      current.set(before);
    }
  }

  /** A mistake replaces any end of {@code work}, so that not even a refusal hides it. */
  public <T> T run(Callable<T> work) throws Exception {
    try {
      return with(this, work::call);
    } finally {
      synchronized (this) {
        hasReturned = true;
        if (mistake != null) {
          throw mistake;
        }
      }
    }
  }

  /** Only the first call counts. */
  public void end(boolean hasCommitted) {
    if (!outcome.isDone()) {
      endedAt = clock.getAsLong();
      outcome.complete(hasCommitted);
    }
  }

  /** This ends, so that a task that schedules itself again gets free too. */
  public boolean claimsNewTasks() {
    return !outcome.isDone() || isRecent(endedAt);
  }

  boolean isRecent(long time) {
    return clock.getAsLong() - time < CLAIM_NANOS;
  }

  public boolean hasCommitted() {
    return outcome.getNow(false);
  }

  /**
   * Fails the attempt, and returns whether the mistaken work must be stopped. If it is too late for
   * that, it waits for the commit. No retry follows one, so stopping the work would lose it.
   */
  public boolean fail(RuntimeException why) {
    synchronized (this) {
      if (!hasReturned) {
        mistake = mistake == null ? why : mistake;
        return true;
      }
    }
    boolean hasCommitted =
        thread == Thread.currentThread()
            ? hasCommitted()
            : outcome
                .copy()
                .completeOnTimeout(false, commitWaitMillis, TimeUnit.MILLISECONDS)
                .join();
    if (!hasCommitted) {
      // No response reports it, and nobody may read the task's exception.
      System.getLogger("assent")
          .log(
              Level.WARNING,
              "a task is stopped, because the call that has started it has not committed. If it"
                  + " serves other callers, start it in OutsideBarrier",
              why);
    }
    return !hasCommitted;
  }
}
