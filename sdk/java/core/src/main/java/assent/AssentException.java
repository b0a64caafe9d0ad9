package assent;

/**
 * A call has not returned its result. The subclass says what has become of the gid: it is undone
 * after a {@link RolledBackException}, done after an {@link AlreadyCommittedException}, and not
 * known after an {@link OutcomeUnknownException}. A {@link RejectedException} speaks only of this
 * call.
 */
public abstract sealed class AssentException extends RuntimeException
    permits RejectedException,
        AlreadyCommittedException,
        RolledBackException,
        OutcomeUnknownException {
  private static final long serialVersionUID = 1L;
  private final String code;

  AssentException(String message, String code, Throwable cause) {
    super(message, cause);
    this.code = code;
  }

  /**
   * Returns the cluster's code from docs/reference/errors.md, such as {@code NO_LEADER}, or an
   * empty text.
   */
  public String code() {
    return code;
  }
}
