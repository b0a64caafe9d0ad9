package assent.handler;

import assent.OngoingException;
import assent.RefusalException;
import assent.internal.BarrierGids;
import assent.internal.Checks;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Objects;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import javax.sql.DataSource;

/**
 * Makes the effect of a branch happen once, however often and in whatever order its calls arrive.
 * It works on PostgreSQL, MySQL and MariaDB, shares its table with the other SDKs, and is
 * thread-safe.
 *
 * <p>Each call inserts a row in the same transaction as the effect, and a compensation also inserts
 * the row of its action. The first insert wins. So a repeat is skipped, a compensation without an
 * action is empty, and an action after its compensation is skipped.
 *
 * <p>A call's row is incomplete until its work has returned. If that work commits a part of itself
 * and then fails, every repeat therefore fails too, instead of taking the part for the whole.
 */
public final class Barrier {
  /** A handler is one transaction, so its barrier call is always the first. */
  static final String ID = "01";

  private static final String REFUSED = "refused";
  private static final String ROLLBACK = "rollback";
  private static final int DEADLOCK_TRIES_MAX = 10;
  private static final int GENERATIONS_MAX = 10_000;
  private static final int RESULT_BYTES_MAX = 1 << 20;

  /** The local transaction of a message. */
  @FunctionalInterface
  public interface LocalWork<E extends Exception> {
    void run(Connection connection) throws E;
  }

  /** Returns its result as JSON, or null if it has none. */
  interface Effect {
    String run(Transactions.Session session, Supplier<String> actionResult) throws Exception;
  }

  /**
   * What a call has found or done.
   *
   * @param result the JSON of the call that has taken effect, which is null unless it has one
   * @param isCompensated whether it is an action or a try whose compensation is on record
   */
  record Outcome(String result, boolean isCompensated) {}

  private final Transactions transactions;
  private final String table;

  private Barrier(Transactions transactions, String table) {
    this.transactions = Objects.requireNonNull(transactions);
    this.table = table;
  }

  /** Takes a connection of its own for each call. With Spring, use the starter's barrier. */
  public static Barrier of(DataSource dataSource) {
    return of(new JdbcTransactions(Objects.requireNonNull(dataSource)));
  }

  public static Barrier of(Transactions transactions) {
    return new Barrier(transactions, BarrierTable.DEFAULT_NAME);
  }

  /** Returns a barrier on another table than {@code dtm_barrier.barrier}. */
  public Barrier withTable(String name) {
    Checks.require(
        name.matches("[A-Za-z_]\\w*(\\.[A-Za-z_]\\w*)?"),
        "a table's name must be like barrier or bank.barrier");
    return new Barrier(transactions, name);
  }

  /** Creates the table and its schema, if they are missing. */
  public void createTable() {
    alone(
        Branch.ofMessage("-"),
        rows -> {
          rows.create();
          rows.createDatabaseId();
          return null;
        });
  }

  /** Returns whether the local transaction of a message has committed. If not, it never will. */
  public boolean checkBack(String gid) {
    return !alone(Branch.ofMessage(gid), rows -> rows.insert(Branch.MESSAGE, ID, ROLLBACK))
        .orElse(ROLLBACK)
        .equals(ROLLBACK);
  }

  /**
   * Is {@link #checkBack}, but does not hold a connection while a long local transaction is open.
   *
   * @throws OngoingException if that transaction has not ended within about a second
   */
  boolean checkBackBriefly(Branch branch) {
    Function<BarrierTable, Optional<String>> ruleOut =
        rows -> {
          rows.checkDatabaseId(branch.databaseId());
          return rows.insertBriefly(Branch.MESSAGE, ID, ROLLBACK);
        };
    return !alone(Branch.ofMessage(branch.gid()), ruleOut).orElse(ROLLBACK).equals(ROLLBACK);
  }

  /** Is {@link #checkBack} in an open transaction. */
  boolean checkBack(String gid, Connection connection) {
    return !rowsOf(gid, connection)
        .insert(Branch.MESSAGE, ID, ROLLBACK)
        .orElse(ROLLBACK)
        .equals(ROLLBACK);
  }

  /** Is for {@link assent.AssentClient#pruneBarrier}, and not part of the API. */
  public BarrierGids gids() {
    return new BarrierGids(transactions, table);
  }

  /** Fails if the thread is in a transaction, whose rollback would not undo one of the barrier. */
  void checkOutsideTransaction() {
    if (RunningWork.current() != null || transactions.isActive()) {
      throw new IllegalStateException(
          "a barrier begins its own transaction, but one is active. With Spring, send a message"
              + " from there with TransactionalMessages");
    }
  }

  /** Returns the thread's transaction, in which this barrier's check-back finds the rows. */
  Optional<OpenTransaction> openTransaction() {
    Optional<OpenTransaction> ofFramework = transactions.current();
    RunningWork work = RunningWork.current();
    if (ofFramework.isPresent() || work == null) {
      return ofFramework;
    }
    if (!work.barrier.transactions.equals(transactions)) {
      throw new IllegalStateException(
          "a message joins the transaction of its handler, so both need a barrier on the same"
              + " DataSource");
    }
    return Optional.of(work);
  }

  /** Returns the rows of a message. */
  BarrierTable rowsOf(String gid, Connection connection) {
    return rowsOf(Branch.ofMessage(gid), connection);
  }

  BarrierTable rowsOf(Branch branch, Connection connection) {
    return new BarrierTable(connection, table, branch);
  }

  /**
   * Runs the local transaction of a message between its {@link assent.Message#prepare} and its
   * submit. Most senders want {@link assent.Message#sendOnCommit}.
   *
   * @throws DuplicateMessageException if it has committed before, or a check-back has ruled it out
   */
  @SuppressWarnings("unchecked")
  public <E extends Exception> void commitMessage(String gid, LocalWork<E> work) throws E {
    try {
      run(
          Branch.ofMessage(gid),
          false,
          (session, none) -> {
            work.run(session.connection());
            return null;
          });
    } catch (Exception e) {
      // Only the work throws checked exceptions.
      throw (E) e;
    }
  }

  Outcome run(Branch branch, boolean hasResult, Effect effect) throws Exception {
    checkOutsideTransaction();
    AtomicReference<RunningWork> begun = new AtomicReference<>();
    Outcome outcome;
    try {
      outcome =
          transact(
              () -> begun.get() != null,
              session -> {
                BarrierTable rows = new BarrierTable(session.connection(), table, branch);
                String open = newOpenReason();
                if (!enter(rows, branch, open)) {
                  return new Outcome(
                      hasResult ? storedResult(rows, branch, branch.op()) : null,
                      isCompensated(rows, branch));
                }
                begun.set(new RunningWork(this, session));
                return new Outcome(perform(begun.get(), rows, branch, open, effect), false);
              });
    } catch (Throwable e) {
      if (begun.get() != null && begun.get().session.hasEscaped()) {
        forbidRepeats(branch, ID, e);
      }
      throw e;
    }
    if (begun.get() != null) {
      begun.get().submitMessages();
    }
    return outcome;
  }

  private static String perform(
      RunningWork work, BarrierTable rows, Branch branch, String open, Effect effect)
      throws Exception {
    Supplier<String> actionResult =
        () -> storedResult(rows, branch, Branch.ORIGINS.get(branch.op()));
    String result = work.run(() -> effect.run(work.session, actionResult));
    complete(rows, branch, open, result);
    work.session.checkAtCommit(() -> checkStands(rows, branch));
    return result;
  }

  /** Checks the compensation's own row, which even an empty compensation inserts. */
  private static boolean isCompensated(BarrierTable rows, Branch branch) {
    return Branch.ORIGINS.entrySet().stream()
        .filter(undoing -> undoing.getValue().equals(branch.op()))
        .anyMatch(
            undoing ->
                rows.reason(undoing.getKey(), ID).filter(undoing.getKey()::equals).isPresent());
  }

  Optional<String> peekActionResult(Branch branch) {
    return branch.undoes()
        ? alone(branch, rows -> rows.result(Branch.ORIGINS.get(branch.op()), ID))
            .filter(text -> text.startsWith("{"))
            .map(Barrier::valueIn)
        : Optional.empty();
  }

  private static String valueIn(String stored) {
    JsonNode value = Json.parse(stored).path("value");
    return value.isMissingNode() ? "null" : value.toString();
  }

  void forbidRepeats(Branch branch, String barrierId, Throwable failure) {
    try {
      alone(branch, rows -> rows.insert(branch.op(), barrierId, BarrierTable.INCOMPLETE));
    } catch (RuntimeException e) {
      failure.addSuppressed(e);
    }
  }

  /**
   * PostgreSQL's driver reports a commit as a success, although an error has made it a rollback.
   */
  private static void checkStands(BarrierTable rows, Branch branch) {
    if (rows.reason(branch.op(), ID).filter(branch.op()::equals).isEmpty()) {
      throw new BarrierException(
          "the transaction of " + branch + " was rolled back before its commit");
    }
  }

  /**
   * Must follow the rollback of a refused call. It stores a final refusal, so that no delayed
   * attempt takes effect, and fails if another attempt has taken effect meanwhile.
   *
   * @return whether the refusal is on record
   */
  boolean settleRefusal(Branch branch) {
    return alone(
        branch,
        rows -> {
          Optional<String> found =
              branch.hasFinalRefusal()
                  ? rows.insert(branch.op(), ID, REFUSED)
                  : rows.reason(branch.op(), ID);
          if (found.isEmpty() && branch.hasFinalRefusal()) {
            // With these rows, every client skips the compensation.
            Branch.ORIGINS.forEach(
                (undoing, origin) -> {
                  if (origin.equals(branch.op())) {
                    rows.insert(undoing, ID, "action-refused");
                  }
                });
            return true;
          }
          if (found
              .filter(
                  reason ->
                      !reason.equals(REFUSED) && !branch.op().equals(Branch.ORIGINS.get(reason)))
              .isPresent()) {
            throw new BarrierException(
                "another request has made " + branch + ", so this one cannot refuse it");
          }
          return found.filter(REFUSED::equals).isPresent();
        });
  }

  /** Inserts the rows, and returns whether the call runs. An exception rolls them back. */
  private static boolean enter(BarrierTable rows, Branch branch, String open) {
    boolean isEmpty =
        branch.undoes() && rows.insert(Branch.ORIGINS.get(branch.op()), ID, branch.op()).isEmpty();
    boolean isClaimed =
        branch.hasFinalRefusal() || branch.op().equals(Branch.MESSAGE) || claim(rows, branch);
    Optional<String> found = rows.insert(branch.op(), ID, isEmpty ? branch.op() : open);
    if (found.isPresent() && branch.op().equals(Branch.MESSAGE)) {
      throw new DuplicateMessageException(branch.gid(), !found.get().equals(ROLLBACK));
    }
    if (found.filter(REFUSED::equals).isPresent()) {
      if (mayHaveGoneOn(rows, branch)) {
        throw fallbackOfAnother(branch);
      }
      throw new RefusalException(branch + " was refused in an earlier request");
    }
    checkRecords(branch, found.isEmpty(), isEmpty);
    if (found.isEmpty() && !isEmpty && !isClaimed) {
      throw fallbackOfAnother(branch);
    }
    return found.isEmpty() && !isEmpty;
  }

  private static void checkRecords(Branch branch, boolean isFirst, boolean isEmpty) {
    String advice = ". It was not run. Settle the step by hand, and use \"assent txn resolve\"";
    if (branch.recordedIds().stream().anyMatch(id -> !id.equals(ID))) {
      throw new BarrierException(
          "a handler with several barrier calls has served branch "
              + branch.id()
              + " of "
              + branch.gid()
              + ", and this one has only the first"
              + advice);
    }
    if (isFirst && branch.undoes() && !isEmpty && branch.isReused()) {
      throw new BarrierException(
          "the gid was used before, so "
              + branch
              + " might undo the action of the earlier workflow"
              + advice);
    }
    if (isFirst && (isEmpty || !branch.undoes()) && branch.recordedIds().contains(ID)) {
      throw new BarrierException(
          "the barrier has lost its record of the "
              + Branch.ORIGINS.getOrDefault(branch.op(), branch.op())
              + ", or that used no barrier, for "
              + branch
              + advice);
    }
  }

  /**
   * Competes for the row with which the other SDKs mark a refusal whose handler may be in a
   * fallback. Returns false if such a marker stands.
   */
  private static boolean claim(BarrierTable rows, Branch branch) {
    for (int generation = 1; generation <= GENERATIONS_MAX; generation++) {
      String suffix = generation == 1 ? "" : "." + generation;
      if (!rows.insert(branch.op(), ID + "-pending" + suffix, branch.op())
          .orElse("")
          .startsWith("pending:")) {
        return true;
      }
      if (rows.reason(branch.op(), ID + "-ended" + suffix).isEmpty()) {
        return false;
      }
    }
    return false;
  }

  /**
   * Returns whether a handler of another SDK may have paid in another way after a stored refusal.
   */
  private static boolean mayHaveGoneOn(BarrierTable rows, Branch branch) {
    return rows.reason(branch.op(), ID + "-on").orElse("").equals("went-on")
        || rows.reason(branch.op(), ID + "-pending").orElse("").startsWith("pending:")
            && rows.reason(branch.op(), ID + "-ended").isEmpty();
  }

  private static BarrierException fallbackOfAnother(Branch branch) {
    return new BarrierException(
        "a handler of another SDK has refused "
            + branch
            + ", and may have gone on to a fallback. Let that handler serve the call, or if it did"
            + " nothing, delete the rows whose barrier_id begins with "
            + ID
            + "-");
  }

  /** The token tells this call's row from one that a repeat has inserted after a rollback. */
  static String newOpenReason() {
    return BarrierTable.INCOMPLETE + ":" + UUID.randomUUID().toString().replace("-", "");
  }

  private static void complete(BarrierTable rows, Branch branch, String open, String result) {
    String stored = result == null ? null : Json.ascii("{\"value\":" + result + "}");
    if (stored != null && stored.length() > RESULT_BYTES_MAX) {
      throw new BarrierException(
          "a result has at most "
              + RESULT_BYTES_MAX
              + " bytes, but this one has "
              + stored.length());
    }
    if (!rows.complete(ID, open, branch.op(), stored)) {
      throw rolledBackEarly();
    }
  }

  static BarrierException rolledBackEarly() {
    return new BarrierException(
        "the transaction was rolled back before its work had returned, as by a deadlock that was"
            + " swallowed");
  }

  private static String storedResult(BarrierTable rows, Branch branch, String op) {
    if (op == null) {
      throw new IllegalStateException(
          "only a compensation gets the result of an action, and this is " + branch);
    }
    String text = rows.result(op, ID).orElse("");
    if (text.startsWith("{")) {
      return valueIn(text);
    }
    if (Branch.ORIGINS.containsKey(op)) {
      return null;
    }
    if (op.equals(branch.op()) && Branch.ORIGINS.containsKey(rows.reason(op, ID).orElse(""))) {
      throw new RefusalException(branch + " came after its compensation, and was not run");
    }
    throw new BarrierException(
        "the "
            + op
            + " of branch "
            + branch.id()
            + " of "
            + branch.gid()
            + " has taken effect without a result");
  }

  /** Runs a transaction that has no business effect. */
  private <T> T alone(Branch branch, Function<BarrierTable, T> work) {
    try {
      return transact(
          () -> false,
          session -> work.apply(new BarrierTable(session.connection(), table, branch)));
    } catch (RuntimeException e) {
      throw e;
    } catch (Exception e) {
      throw new BarrierException("the barrier's transaction has failed", e);
    }
  }

  /**
   * Retries a deadlock, with which InnoDB ends some of the duplicates that wait for one row. It
   * does not once the work has begun, which may have effects outside the transaction.
   */
  <T> T transact(BooleanSupplier hasBegun, Transactions.Work<T> work) throws Exception {
    for (int tries = 1; ; tries++) {
      try {
        return transactions.run(work);
      } catch (BarrierException e) {
        boolean isDeadlock =
            e.getCause() instanceof SQLException cause
                && String.valueOf(cause.getSQLState()).matches("40001|40P01");
        if (hasBegun.getAsBoolean() || !isDeadlock || tries == DEADLOCK_TRIES_MAX) {
          throw e;
        }
      }
    }
  }
}
