package assent;

/**
 * This call has certainly had no effect, in any of its attempts. An earlier one with its gid may
 * have.
 */
public final class RejectedException extends AssentException {
  private static final long serialVersionUID = 1L;

  /** Why a request had no effect. */
  public enum Reason {
    /** The gid belongs to a transaction with other content. */
    GID_TAKEN,
    /** Another transaction holds the concurrency key, and this one has asked not to wait. */
    KEY_HELD,
    /** The gid was never used, or its retention is over. */
    NOT_FOUND,
    /** The transaction's state forbids the request, as after its end. */
    WRONG_STATE,
    /** The request is invalid, or its credentials do not allow it. */
    INVALID_REQUEST,
    /** No node has accepted the request in time. */
    UNAVAILABLE
  }

  private final Reason reason;

  RejectedException(Reason reason, String message, String code) {
    super(message, code, null);
    this.reason = reason;
  }

  public Reason reason() {
    return reason;
  }
}
