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

    /** Waits if the cluster may be down. If it is, {@link #work} throws. */
    void awaitCluster(String gid);

    /** The database's id is empty if a rollback would undo it. */
    void prepare(String gid, String databaseId);

    /** Does not throw, and returns false if the cluster is unavailable. */
    boolean submit(String gid);

    /**
     * Submits an earlier attempt that has committed, if that is still needed. It throws only if a
     * restore may have lost the attempt. The age of its row is in seconds, or negative.
     */
    void resubmit(String gid, double age);

    /** Does not throw. */
    void abort(String gid, Exception cause);

    RuntimeException alreadyCommitted(String gid);

    RuntimeException outcomeUnknown(Exception cause);
  }

  /** The attempt that has the id. The value of a repeat is null. */
  public record Result<T>(String attemptGid, boolean isRepeat, T value) {}

  /** A transaction that has committed with the id. */
  private record Earlier(String gid, double age) {}

  /** Rolls back the transaction of a repeat. */
  private static final class Repeat extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private final transient Earlier earlier;

    Repeat(Earlier earlier) {
      super(null, null, false, false);
      this.earlier = earlier;
    }
  }

  private final Barrier barrier;
  private final String id;
  private final String barrierId;
  private final Sender<T> sender;
  private final String token = Names.randomToken();
  private final String attemptGid;
  private final String open = Barrier.newOpenReason();
  private Branch identity;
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
    sender.awaitCluster(attemptGid);
    return runAlone();
  }

  /** A repeat throws, because the code around this call must not commit a second time. */
  private Result<T> runIn(OpenTransaction transaction, Connection connection) {
    Optional<Earlier> earlier = claim(connection);
    if (earlier.isPresent()) {
      // The row may be this transaction's own, which has not committed.
      if (transaction.sentIds().contains(id)) {
        throw new IllegalStateException("one transaction has used the id " + id + " twice");
      }
      sender.resubmit(earlier.get().gid, earlier.get().age);
      throw sender.alreadyCommitted(earlier.get().gid);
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
            Optional<Earlier> earlier = claim(connection);
            if (earlier.isPresent()) {
              throw new Repeat(earlier.get());
            }
            begun.set(new RunningWork(barrier, session));
            prepare(connection, begun.get().run(() -> sender.work(connection)));
            session.checkAtCommit(() -> checkRecorded(connection));
            return null;
          });
    } catch (Repeat repeat) {
      sender.resubmit(repeat.earlier.gid, repeat.earlier.age);
      return new Result<>(repeat.earlier.gid, true, null);
    } catch (Exception e) {
      if (prepared == null || !hasCommitted(e)) {
        if (begun.get() != null && begun.get().session.hasEscaped()) {
          barrier.forbidRepeats(identity, barrierId, e);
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
   * Returns an earlier attempt that has committed. Otherwise the identity row is now incomplete, so
   * that a COMMIT within the work cannot count as the whole.
   */
  private Optional<Earlier> claim(Connection connection) {
    Optional<Earlier> earlier = claimIdentity(connection);
    // A prepared message whose gid is the id competes for this row, so only one of them commits.
    if (earlier.isEmpty() && barrierId.equals(SENT) && barrier.checkBack(id, connection)) {
      return Optional.of(new Earlier(id, barrier.rowsOf(id, connection).age(Barrier.ID)));
    }
    return earlier;
  }

  /**
   * On MySQL, the databases of a server can share a table, but not their ids. If another database
   * owns the row, this one has its own. A row without an owner counts for every database.
   */
  private Optional<Earlier> claimIdentity(Connection connection) {
    String owner = barrier.rowsOf(id, connection).owner().map(one -> ":" + one).orElse("");
    identity = Branch.ofMessage(id, Branch.MESSAGE + owner, "00");
    BarrierTable rows = barrier.rowsOf(identity, connection);
    Optional<String> found = rows.insert(Branch.MESSAGE, barrierId, open);
    if (found.isPresent() && !owner.isEmpty()) {
      String stored = rows.transType(barrierId);
      if (!stored.equals(Branch.MESSAGE) && !stored.equals(identity.transType())) {
        identity = Branch.ofMessage(id, identity.transType(), identity.id() + owner);
        rows = barrier.rowsOf(identity, connection);
        found = rows.insert(Branch.MESSAGE, barrierId, open);
      }
    }
    return found.isEmpty()
        ? Optional.empty()
        : Optional.of(new Earlier(Names.attemptGid(id, found.get()), rows.age(barrierId)));
  }

  private void prepare(Connection connection, T value) {
    if (!barrier.rowsOf(identity, connection).complete(barrierId, open, token, null)) {
      throw Barrier.rolledBackEarly();
    }
    BarrierTable rows = barrier.rowsOf(attemptGid, connection);
    rows.insert(Branch.MESSAGE, Barrier.ID, Branch.MESSAGE);
    Optional<String> databaseId = rows.databaseId();
    if (databaseId.isEmpty()) {
      rows.createDatabaseId();
    }
    sender.prepare(attemptGid, databaseId.orElse(""));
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

  /** Asks the barrier, because a commit that has thrown may only have lost its response. */
  private boolean hasCommitted(Exception cause) {
    try {
      if (barrier.checkBackBriefly(Branch.ofMessage(attemptGid))) {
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
