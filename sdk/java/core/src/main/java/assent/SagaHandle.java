package assent;

import assent.internal.Checks;
import assent.internal.Deadline;
import java.time.Duration;

/** Waits for the saga of {@link Saga#startOnCommit}. It is thread-safe. */
public final class SagaHandle {
  private final Saga saga;
  private final PendingStart start;

  SagaHandle(Saga saga, PendingStart start) {
    this.saga = saga;
    this.start = start;
  }

  public String gid() {
    return saga.gid();
  }

  /** Returns whether an earlier transaction had committed, so that the function did not run. */
  public boolean isRepeat() {
    return start.isRepeat;
  }

  /**
   * Returns once the cluster has stored the saga.
   *
   * @throws OutcomeUnknownException if the saga has not started in time, or needs an operator
   */
  public void awaitStart(Duration wait) {
    start.await(Deadline.after(Checks.positive(wait, "wait")));
  }

  /**
   * Returns once the saga has succeeded.
   *
   * @throws RolledBackException if it has failed, and is undone. The local transaction stands.
   * @throws OutcomeUnknownException if it may have succeeded, may still, or is not undone
   */
  public void awaitSuccess(Duration wait) {
    Deadline deadline = Deadline.after(Checks.positive(wait, "wait"));
    start.await(deadline);
    saga.awaitSuccess(deadline);
  }
}
