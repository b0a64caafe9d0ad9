package assent.handler;

import assent.JsonCodec;
import assent.internal.Attempt;
import assent.internal.Probe;
import java.util.Optional;

/**
 * The way of one call through its barrier, for a framework that runs code around the transaction.
 *
 * @see Handlers#handleWithin
 */
public final class Passage {
  private final Barrier barrier;
  private final Branch branch;
  private final boolean hasResult;
  private final JsonCodec codec;
  private final Call call;
  private final Probe probe = Attempt.current().probe;
  private volatile Exception storedRefusal;
  private volatile boolean isCompensated;

  Passage(Barrier barrier, Incoming incoming, boolean hasResult, JsonCodec codec) {
    this.barrier = barrier;
    this.hasResult = hasResult;
    this.codec = codec;
    branch = incoming.branch();
    call = new Call(incoming, codec);
  }

  /** Its connection and its action's result exist only in {@link #run}. */
  public Call call() {
    return call;
  }

  public JsonCodec codec() {
    return codec;
  }

  /**
   * Runs the handler in the barrier's transaction, unless the barrier skips the call. It stores a
   * final refusal before it throws that, because only here is the thread known to reach the same
   * database. After any other exception, it may be called again.
   *
   * @return the JSON of the result that stands, or null
   */
  public String run(Handlers.ResultHandler handler) throws Exception {
    if (storedRefusal != null) {
      throw storedRefusal;
    }
    try {
      Barrier.Outcome outcome =
          barrier.run(
              branch,
              hasResult,
              (session, actionResult) -> {
                call.enter(session.connection(), actionResult);
                Object result = handler.handle(call);
                // An entity may get its id and its version only now.
                session.flush();
                if (probe != null) {
                  probe.beforeCommit(result);
                }
                return hasResult ? codec.encode(result) : null;
              });
      isCompensated = outcome.isCompensated();
      return outcome.result();
    } catch (Exception e) {
      if (isRefusal(e) && barrier.settleRefusal(branch)) {
        storedRefusal = e;
      }
      throw e;
    }
  }

  /** Reads the JSON of the action's result in a transaction of its own, if that is stored yet. */
  public Optional<String> peekActionResult() {
    return barrier.peekActionResult(branch);
  }

  /** Returns whether a handler would refuse with this exception. */
  public boolean isRefusal(Throwable e) {
    return Handlers.isRefusal(e);
  }

  /** Returns whether the barrier has skipped an action or a try whose compensation is on record. */
  boolean isCompensated() {
    return isCompensated;
  }

  Optional<Exception> storedRefusal() {
    return Optional.ofNullable(storedRefusal);
  }
}
