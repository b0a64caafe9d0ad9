package assent.spring;

import assent.internal.Attempt;
import java.util.function.Supplier;

/**
 * Lets a handler leave the barrier's transaction on purpose: for {@code REQUIRES_NEW}, {@code
 * NOT_SUPPORTED}, {@code Async} or a write to another database or on another thread. Otherwise
 * these fail the call.
 *
 * <p>Such work is repeated with every retry, and no refusal undoes it. So use it only for reads,
 * and for what may happen twice, such as an audit log. It takes a second connection.
 */
public final class OutsideBarrier {
  private OutsideBarrier() {}

  public static void run(Runnable work) {
    get(
        () -> {
          work.run();
          return null;
        });
  }

  public static <T> T get(Supplier<T> work) {
    GuardedSession session = GuardedSession.ofThread();
    return Attempt.with(null, () -> session == null ? work.get() : session.outside(work));
  }
}
