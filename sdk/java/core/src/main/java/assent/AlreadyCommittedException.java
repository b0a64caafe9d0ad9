package assent;

import assent.internal.Checks;
import assent.internal.Deadline;
import java.time.Duration;

/**
 * An earlier TCC, message or start with this gid has committed: the cluster has confirmed,
 * delivered or started it, or will. This call has added nothing. Report the work as done, and never
 * start it again under another gid.
 *
 * <p>The branches of a TCC are not compared with those of the earlier one.
 */
public final class AlreadyCommittedException extends AssentException {
  private static final long serialVersionUID = 1L;
  private final String gid;
  private final transient PendingStart start;

  AlreadyCommittedException(String gid, String code) {
    this(gid, code, null);
  }

  AlreadyCommittedException(String gid, String code, PendingStart start) {
    super(
        gid + " has committed in an earlier call, so its work is done and did not run again",
        code,
        null);
    this.gid = gid;
    this.start = start;
  }

  /**
   * After {@code startOnCommit}, returns once the earlier call's saga or workflow has started, so
   * that its gid can be queried. After any other call, it returns at once.
   *
   * @throws OutcomeUnknownException if it has not started in time, or needs an operator
   */
  public void awaitStart(Duration wait) {
    if (start != null) {
      start.await(Deadline.after(Checks.positive(wait, "wait")));
    }
  }

  public String gid() {
    return gid;
  }
}
