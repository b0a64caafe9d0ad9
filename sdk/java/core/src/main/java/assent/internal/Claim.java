package assent.internal;

import java.util.function.BooleanSupplier;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * An attempt's claim on one run of a task. It expires, because a loop that a handler has started on
 * first use serves other callers. The interfaces are for the agent, which knows only the JDK's
 * types.
 */
public final class Claim implements Supplier<Claim>, BooleanSupplier, Predicate<Thread> {
  public final Attempt attempt;
  private final long startedAt;

  Claim(Attempt attempt) {
    this.attempt = attempt;
    startedAt = attempt.clock.getAsLong();
  }

  /** A task that starts after its call's end has its full time too. */
  public boolean holds() {
    return attempt.claimsNewTasks() || attempt.isRecent(startedAt);
  }

  /** Returns the claim on a run that starts now. */
  @Override
  public Claim get() {
    return new Claim(attempt);
  }

  /** Returns whether it passes to a task that is created now. */
  @Override
  public boolean getAsBoolean() {
    return attempt.claimsNewTasks();
  }

  /** Returns whether that is the handler's thread. */
  @Override
  public boolean test(Thread thread) {
    return thread == attempt.thread;
  }
}
