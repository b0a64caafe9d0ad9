package assent.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.internal.Attempt;
import java.net.URI;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Savepoint;
import java.sql.Statement;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.transaction.IllegalTransactionStateException;

/** A task's transaction that begins before its handler commits, and writes afterwards. */
@Timeout(60)
class ReadOnlyConnectionTest {
  private static final String READ = "SELECT cents FROM purse WHERE id = 1";
  private static final String WRITE = "UPDATE purse SET cents = 99 WHERE id = 1";
  private static final String HIDDEN_WRITE = "WITH w AS (" + WRITE + " RETURNING 1) TABLE w";

  private Connection other;
  private Connection task;
  private boolean hasCommitted = true;

  @AfterEach
  void close() throws SQLException {
    task.close();
    other.close();
  }

  @ParameterizedTest
  @ValueSource(strings = {"postgresql", "mysql", "mariadb"})
  void anUpdateIsNotLost(String scheme) throws SQLException {
    open(scheme, Connection.TRANSACTION_REPEATABLE_READ);
    assertEquals(100, run(task, READ));
    run(other, "UPDATE purse SET cents = 50 WHERE id = 1");
    task.setAutoCommit(false);
    assertEquals("40001", stateOf(task, WRITE));
    task.rollback();
    assertEquals(50, run(task, READ));
    run(task, "UPDATE purse SET cents = 49 WHERE id = 1");
    task.commit();
    assertEquals(49, run(other, READ));
  }

  @ParameterizedTest
  @ValueSource(strings = {"postgresql", "mysql", "mariadb"})
  void aTransactionMayBeginWithALock(String scheme) throws SQLException {
    open(scheme, Connection.TRANSACTION_REPEATABLE_READ);
    assertEquals(100, run(task, READ + " FOR UPDATE"));
    run(task, WRITE);
    task.commit();
    assertEquals(99, run(other, READ));
  }

  @ParameterizedTest
  @ValueSource(strings = {WRITE, HIDDEN_WRITE})
  void postgresqlKeepsLocksAndSavepoints(String write) throws SQLException {
    open("postgresql", Connection.TRANSACTION_READ_COMMITTED);
    run(task, "SELECT 1 FROM pg_advisory_xact_lock(17)");
    Savepoint savepoint = task.setSavepoint();
    run(task, READ);
    run(task, write);
    assertEquals(0, run(other, "SELECT pg_try_advisory_xact_lock(17)::int"));
    task.releaseSavepoint(savepoint);
    task.commit();
    assertEquals(99, run(other, READ));
  }

  @Test
  void postgresqlStillDetectsWriteSkew() throws SQLException {
    open("postgresql", Connection.TRANSACTION_SERIALIZABLE);
    run(task, "SELECT sum(cents) FROM purse");
    other.setTransactionIsolation(Connection.TRANSACTION_SERIALIZABLE);
    run(other, "UPDATE purse SET cents = (SELECT sum(cents) FROM purse) WHERE id = 2");
    assertEquals("40001", stateOf(task, WRITE));
  }

  @Test
  void aRollbackToASavepointAllowsNoWrite() throws SQLException {
    open("postgresql", Connection.TRANSACTION_READ_COMMITTED);
    hasCommitted = false;
    Savepoint savepoint = task.setSavepoint();
    assertEquals("22012", stateOf(task, "SELECT 1 / 0"));
    task.rollback(savepoint);
    assertThrows(IllegalStateException.class, () -> run(task, HIDDEN_WRITE));
    task.commit();
    assertEquals(100, run(other, READ));
  }

  @Test
  void aBatchIsNotLost() throws SQLException {
    open("postgresql", Connection.TRANSACTION_READ_COMMITTED);
    try (PreparedStatement batch = task.prepareStatement("WITH w AS (SELECT 1) " + WRITE)) {
      batch.addBatch();
      batch.executeBatch();
    }
    task.commit();
    assertEquals(99, run(other, READ));
  }

  @Test
  void aConnectionThatALoopKeepsWritesAMinuteAfterAFailedCall() throws SQLException {
    open("postgresql", Connection.TRANSACTION_READ_COMMITTED);
    task.close();
    AtomicLong now = new AtomicLong();
    Attempt attempt =
        CompletableFuture.supplyAsync(
                () -> new Attempt(true, now::get, 0), one -> new Thread(one).start())
            .join();
    task = Attempt.with(attempt, () -> OtherThreads.guard(connect("postgresql")));
    attempt.end(false);
    assertThrows(IllegalTransactionStateException.class, () -> run(task, WRITE));
    now.set(TimeUnit.MINUTES.toNanos(1));
    run(task, WRITE);
    assertEquals(99, run(other, READ));
  }

  private void open(String scheme, int isolation) throws SQLException {
    other = connect(scheme);
    run(other, "DROP TABLE IF EXISTS purse");
    run(other, "CREATE TABLE purse (id INT PRIMARY KEY, cents INT)");
    run(other, "INSERT INTO purse VALUES (1, 100), (2, 100)");
    task =
        ReadOnlyConnection.of(
            connect(scheme),
            null,
            () -> {
              if (!hasCommitted) {
                throw new IllegalStateException("stopped");
              }
            });
    task.setTransactionIsolation(isolation);
    task.setAutoCommit(false);
  }

  private static Connection connect(String scheme) throws SQLException {
    URI database = URI.create(System.getenv("ASSENT_TEST_" + scheme.toUpperCase()));
    String[] user = database.getUserInfo().split(":");
    return DriverManager.getConnection(
        "jdbc:" + scheme + "://127.0.0.1:" + database.getPort() + database.getPath(),
        user[0],
        user[1]);
  }

  private static String stateOf(Connection connection, String sql) {
    return assertThrows(SQLException.class, () -> run(connection, sql)).getSQLState();
  }

  /** Returns a query's first value, or the number of changed rows. */
  private static int run(Connection connection, String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      if (!statement.execute(sql)) {
        return statement.getUpdateCount();
      }
      ResultSet rows = statement.getResultSet();
      rows.next();
      return rows.getInt(1);
    }
  }
}
