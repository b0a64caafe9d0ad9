package assent;

import assent.internal.Probe;

/**
 * A business refusal, such as insufficient funds. Thrown from a handler, it rolls back the local
 * transaction and then the global one. Any other exception makes the cluster retry the call.
 *
 * <p>Throw it only if the step has certainly done nothing outside the local transaction. A
 * provider's timeout is no refusal. You may subclass it.
 */
public class RefusalException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public RefusalException(String message) {
    this(message, null);
  }

  /**
   * With an {@link OutcomeUnknownException} or an {@link AlreadyCommittedException} among its
   * causes, it does not count as a refusal.
   */
  @SuppressWarnings("this-escape")
  public RefusalException(String message, Throwable cause) {
    super(message, cause);
    if (Probe.current() != null) {
      Probe.current().refusals.add(this);
    }
  }

  /**
   * Tells {@code HandlerCheck} that the handler goes on after this refusal on purpose. It has no
   * effect outside that check.
   */
  public final void dismiss() {
    if (Probe.current() != null) {
      Probe.current().refusals.remove(this);
    }
  }
}
