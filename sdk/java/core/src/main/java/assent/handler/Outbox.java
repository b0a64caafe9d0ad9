package assent.handler;

import assent.internal.Attempt;
import assent.internal.Names;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;

/**
 * The local transaction of one attempt of {@code sendOnCommit} or {@code startOnCommit}. It is not
 * part of the API.
 *
 * <p>The <i>identity row</i> has the caller's id as its gid, so at most one transaction commits
 * with that id. Each attempt is a message with a gid of its own, so a failed attempt uses up
 * nothing.
 */
public final class Outbox<T> {
  /** The barrier id of a message's identity row, whose reason is the attempt's token. */
  public static final String SENT = Barrier.ID + "-sent";

  /** The barrier id of a start's identity row. */
  public static final String STARTED = Barrier.ID + "-started";

  private static final System.Logger LOG = System.getLogger("assent");

  /** Whether the reason of an identity row says that its work has committed a part of itself. */
  public static boolean isIncomplete(String reason) {
    return reason.startsWith(BarrierTable.INCOMPLETE);
  }

  /** The application's code, and the requests to the cluster. Each gid is that of an attempt. */
  public interface Sender<T> {
    T work(Connection connection) throws Exception;

    void prepare(String gid);

    /** Does not throw, and returns false if the cluster is unavailable. */
    boolean submit(String gid);

    /**
     * Submits an earlier attempt that has committed, if that is still needed. It does not throw.
     */
    void resubmit(String gid);

    /** Does not throw. */
    void abort(String gid, Exception cause);

    RuntimeException alreadyCommitted(String gid);

    RuntimeException outcomeUnknown(Exception cause);
  }

  /** The attempt that has the id. The value of a repeat is null. */
  public record Result<T>(String attemptGid, boolean isRepeat, T value) {}

  /** Rolls back the transaction of a repeat. */
  private static final class Repeat extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private final String attemptGid;

    Repeat(String attemptGid) {
      super(null, null, false, false);
      this.attemptGid = attemptGid;
    }
  }

  private final Barrier barrier;
  private final String id;
  private final String barrierId;
  private final Sender<T> sender;
  private final String token = Names.randomToken();
  private final String attemptGid;
  private final String open = Barrier.newOpenReason();
  private Result<T> prepared;

  public Outbox(Barrier barrier, String id, String barrierId, Sender<T> sender) {
    this.barrier = barrier;
    this.id = id;
    this.barrierId = barrierId;
    this.sender = sender;
    attemptGid = Names.attemptGid(id, token);
  }

  /** Joins the thread's transaction, or else begins one. It rethrows what the work throws. */
  public Result<T> run() {
    Optional<OpenTransaction> transaction = barrier.openTransaction();
    if (transaction.isPresent()) {
      return transaction.get().join(connection -> runIn(transaction.get(), connection));
    }
    if (Attempt.isInCall() && Attempt.current().hasBarrier) {
      throw new IllegalStateException(
          "in a handler, sendOnCommit and startOnCommit must run in the barrier's transaction, and"
              + " so on the handler's own thread");
    }
    barrier.checkOutsideTransaction();
    return runAlone();
  }

  /** A repeat throws, because the code around this call must not commit a second time. */
  private Result<T> runIn(OpenTransaction transaction, Connection connection) {
    Optional<String> earlier = claim(connection);
    if (earlier.isPresent()) {
      // The row may be this transaction's own, which has not committed.
      if (transaction.sentIds().contains(id)) {
        throw new IllegalStateException("one transaction has used the id " + id + " twice");
      }
      sender.resubmit(earlier.get());
      throw sender.alreadyCommitted(earlier.get());
    }
    transaction.sentIds().add(id);
    try {
      prepare(connection, sender.work(connection));
    } catch (Exception e) {
      throw rethrow(e);
    }
    transaction.submitAfterCommit(() -> isRecorded(connection), () -> sender.submit(attemptGid));
    return prepared;
  }

  private Result<T> runAlone() {
    AtomicReference<RunningWork> begun = new AtomicReference<>();
    try {
      barrier.transact(
          () -> begun.get() != null,
          session -> {
            Connection connection = session.connection();
            Optional<String> earlier = claim(connection);
            if (earlier.isPresent()) {
              throw new Repeat(earlier.get());
            }
            begun.set(new RunningWork(barrier, session));
            prepare(connection, begun.get().run(() -> sender.work(connection)));
            session.checkAtCommit(() -> checkRecorded(connection));
            return null;
          });
    } catch (Repeat repeat) {
      sender.resubmit(repeat.attemptGid);
      return new Result<>(repeat.attemptGid, true, null);
    } catch (Exception e) {
      if (prepared == null || !hasCommitted(e)) {
        if (begun.get() != null && begun.get().session.hasEscaped()) {
          barrier.forbidRepeats(Branch.ofMessage(id), barrierId, e);
        }
        throw rethrow(e);
      }
      LOG.log(Level.WARNING, "the transaction of " + id + " has committed despite an exception", e);
    }
    if (sender.submit(attemptGid)) {
      begun.get().submitMessages();
    }
    return prepared;
  }

  /**
   * Returns the gid of an earlier attempt that has committed. Otherwise the identity row is now
   * incomplete, so that a COMMIT within the work cannot count as the whole.
   */
  private Optional<String> claim(Connection connection) {
    BarrierTable rows = barrier.rowsOf(id, connection);
    Optional<String> earlier = rows.insert(Branch.MESSAGE, barrierId, open);
    if (earlier.isPresent() || !barrierId.equals(SENT)) {
      return earlier.map(found -> Names.attemptGid(id, found));
    }
    // A prepared message whose gid is the id competes for this row, so only one of them commits.
    return barrier.checkBack(id, connection) ? Optional.of(id) : Optional.empty();
  }

  private void prepare(Connection connection, T value) {
    if (!barrier.rowsOf(id, connection).complete(barrierId, open, token, null)) {
      throw Barrier.rolledBackEarly();
    }
    barrier.rowsOf(attemptGid, connection).insert(Branch.MESSAGE, Barrier.ID, Branch.MESSAGE);
    sender.prepare(attemptGid);
    prepared = new Result<>(attemptGid, false, value);
  }

  private boolean isRecorded(Connection connection) {
    return barrier
        .rowsOf(attemptGid, connection)
        .reason(Branch.MESSAGE, Barrier.ID)
        .filter(Branch.MESSAGE::equals)
        .isPresent();
  }

  private void checkRecorded(Connection connection) {
    if (!isRecorded(connection)) {
      throw new BarrierException("the transaction of " + id + " was rolled back before its commit");
    }
  }

  /** An exception of the commit does not settle it, because the response may have been lost. */
  private boolean hasCommitted(Exception cause) {
    try {
      if (barrier.checkBackBriefly(attemptGid)) {
        return true;
      }
    } catch (RuntimeException e) {
      e.addSuppressed(cause);
      throw sender.outcomeUnknown(e);
    }
    sender.abort(attemptGid, cause);
    return false;
  }

  /** Only the work throws checked exceptions, and the public methods declare those. */
  @SuppressWarnings("unchecked")
  private static <E extends Exception> RuntimeException rethrow(Exception e) throws E {
    throw (E) e;
  }
}
