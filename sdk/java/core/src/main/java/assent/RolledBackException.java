package assent;

import java.util.List;

/**
 * A transaction or workflow has failed, and nothing of it remains, except for tries of a TCC that
 * the cluster is still cancelling. Another attempt needs a new gid.
 */
public final class RolledBackException extends AssentException {
  private static final long serialVersionUID = 1L;
  private final Failure failure;

  RolledBackException(Failure failure) {
    this(failure, "", "");
  }

  /** For a rollback of which the cluster has no record. */
  RolledBackException(String gid, String reason, String code, String advice) {
    this(new Failure(gid, "failed", "", reason, 0, "", List.of(), List.of()), code, advice);
  }

  RolledBackException(Failure failure, String code, String advice) {
    super(failure.gid() + " was rolled back: " + failure.reason() + advice, code, null);
    this.failure = failure;
  }

  public Failure failure() {
    return failure;
  }
}
