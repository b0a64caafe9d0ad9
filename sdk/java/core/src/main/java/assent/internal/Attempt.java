package assent.internal;

import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * One run of a handler, or of a message's local transaction. Any thread can report a mistake, which
 * fails the attempt even if its exception is swallowed.
 */
public final class Attempt implements Supplier<Thread> {
  private static final long COMMIT_WAIT_SECONDS = 30;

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

  private final CompletableFuture<Boolean> outcome = new CompletableFuture<>();
  private boolean hasReturned;
  private RuntimeException mistake;

  public Attempt(boolean hasBarrier) {
    this.hasBarrier = hasBarrier;
  }

  /** Returns the attempt for which this thread works, or null. */
  public static Attempt current() {
    return scope.get() instanceof Attempt attempt ? attempt : null;
  }

  /** Keeps the current attempt where an agent passes it on to tasks. */
  public static void share(ThreadLocal<Object> ofAgent) {
    scope = ofAgent;
  }

  /** Gives its thread to the agent, which knows only the JDK's types. */
  @Override
  public Thread get() {
    return thread;
  }

  /** Runs {@code work} for an attempt, or outside all if that is null. */
  public static <T, E extends Throwable> T with(Attempt attempt, Work<T, E> work) throws E {
    ThreadLocal<Object> current = scope;
    Object before = current.get();
    current.set(attempt);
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
    outcome.complete(hasCommitted);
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
    if (thread == Thread.currentThread()) {
      return !hasCommitted();
    }
    return !outcome.copy().completeOnTimeout(false, COMMIT_WAIT_SECONDS, TimeUnit.SECONDS).join();
  }
}
