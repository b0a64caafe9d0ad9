package assent.handler;

/** The barrier already has a row for the message of {@link Barrier#commitMessage}. */
public final class DuplicateMessageException extends BarrierException {
  private static final long serialVersionUID = 1L;
  private final boolean hasCommitted;

  DuplicateMessageException(String gid, boolean hasCommitted) {
    super("message " + gid + (hasCommitted ? " has committed before" : " was rolled back before"));
    this.hasCommitted = hasCommitted;
  }

  /** Returns false if a check-back has ruled its local transaction out. */
  public boolean hasCommitted() {
    return hasCommitted;
  }
}
