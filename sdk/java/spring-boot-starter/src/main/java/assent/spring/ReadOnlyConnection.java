package assent.spring;

import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLTransactionRollbackException;
import java.sql.Statement;
import java.util.regex.Pattern;
import org.springframework.jdbc.support.JdbcUtils;

/**
 * Stops the writes on a connection before they run. Only queries reach the database. A query can
 * write too, so on PostgreSQL, MySQL and MariaDB they run in a read-only transaction. A transaction
 * that the application has begun is ended only by the application.
 */
final class ReadOnlyConnection {
  private static final Pattern QUERY =
      Pattern.compile(
          "(?is)(?>[\\s(]++|/\\*.*?\\*/|--[^\\n]*+)*+(select|with|values|table|show)\\b");
  private static final Pattern TAKES_SQL = Pattern.compile("prepare.*|execute.*");
  private static final String WRITE_WHILE_READ_ONLY = "25006";

  private static final String SERIALIZATION_FAILURE = "40001";

  private final Connection connection;
  private final Runnable beforeWrite;
  private final Dialect dialect;
  private boolean isWritable;
  private Mode mode = Mode.NONE;

  /** Whether the application has seen anything of the read-only transaction. */
  private boolean hasRead;

  private enum Dialect {
    POSTGRESQL,
    MYSQL,
    /** Only the text of a statement is judged. */
    OTHER
  }

  /** What keeps the connection read-only at present. */
  private enum Mode {
    NONE,
    /** A transaction in place of auto-commit. */
    OWN_TRANSACTION,
    /** A savepoint around the last statement, at whose end PostgreSQL allows writes again. */
    SAVEPOINT,
    /** The application's transaction, which MySQL cannot make writable again. */
    TRANSACTION
  }

  private ReadOnlyConnection(Connection connection, Runnable beforeWrite, Dialect dialect) {
    this.connection = connection;
    this.beforeWrite = beforeWrite;
    this.dialect = dialect;
  }

  /**
   * @param own the connection of the barrier's transaction, which may write, or null
   * @param beforeWrite throws to stop a write. If it returns, the connection is an ordinary one.
   */
  static Connection of(Connection connection, Connection own, Runnable beforeWrite)
      throws SQLException {
    try {
      // A routing or lazy DataSource passes on a connection that may be guarded already.
      if (isForHibernateIds()
          || connection.isWrapperFor(Guarded.class)
          || own != null && physical(connection) == physical(own)) {
        return connection;
      }
      Dialect dialect =
          switch (connection.getMetaData().getDatabaseProductName()) {
            case "PostgreSQL" -> Dialect.POSTGRESQL;
            case "MySQL", "MariaDB" -> Dialect.MYSQL;
            default -> Dialect.OTHER;
          };
      return (Connection)
          new ReadOnlyConnection(connection, beforeWrite, dialect)
              .proxyOf(Connection.class, connection);
    } catch (SQLException | RuntimeException e) {
      JdbcUtils.closeConnection(connection);
      throw e;
    }
  }

  /** The metadata leads past Spring's proxies, and {@code unwrap} past those of a pool. */
  private static Connection physical(Connection connection) throws SQLException {
    Connection pooled = connection.getMetaData().getConnection();
    return pooled.isWrapperFor(Connection.class) ? pooled.unwrap(Connection.class) : pooled;
  }

  /** Hibernate advances a table of ids in a transaction of its own, which is safe to repeat. */
  private static boolean isForHibernateIds() {
    return StackWalker.getInstance()
        .walk(
            frames ->
                frames
                    .map(StackWalker.StackFrame::getClassName)
                    .anyMatch(
                        name ->
                            name.startsWith("org.hibernate.")
                                && name.endsWith("IsolationDelegate")));
  }

  private Object proxyOf(Class<?> type, Object target) {
    return Proxy.newProxyInstance(
        type.getClassLoader(),
        new Class<?>[] {type},
        (proxy, method, arguments) ->
            method.getName().equals("equals")
                ? proxy == arguments[0]
                : invoke(target, method, arguments));
  }

  private Object invoke(Object target, Method method, Object[] arguments) throws Throwable {
    String name = method.getName();
    Object first = arguments == null ? null : arguments[0];
    if (first == Guarded.class) {
      return true;
    }
    if (mode == Mode.OWN_TRANSACTION && name.equals("getAutoCommit")) {
      return true;
    }
    if (target == connection && name.equals("close")) {
      try (connection) {
        rollBack();
      }
      return null;
    }
    if (!isWritable || mode != Mode.NONE) {
      prepareFor(name, first);
    }
    try {
      Object result = method.invoke(target, arguments);
      hasRead |= name.startsWith("execute") || name.equals("setSavepoint");
      return Statement.class.isAssignableFrom(method.getReturnType())
          ? proxyOf(method.getReturnType(), result)
          : result;
    } catch (InvocationTargetException e) {
      if (mode != Mode.NONE
          && e.getCause() instanceof SQLException cause
          && WRITE_WHILE_READ_ONLY.equals(cause.getSQLState())) {
        if (mode == Mode.SAVEPOINT) {
          send("ROLLBACK TO assent");
        }
        allowWrites();
        return invoke(target, method, arguments);
      }
      throw e.getCause();
    }
  }

  private void prepareFor(String method, Object argument) throws SQLException {
    // A batch could not be run again, because its failure empties it.
    if (method.equals("addBatch")
        || argument instanceof String sql
            && TAKES_SQL.matcher(method).matches()
            && !QUERY.matcher(sql).lookingAt()) {
      allowWrites();
    } else if (method.startsWith("execute")) {
      begin();
    } else if (mode == Mode.OWN_TRANSACTION) {
      if (method.matches("setAutoCommit|setReadOnly|setTransactionIsolation|commit|rollback")) {
        rollBack();
      }
    } else {
      followTransaction(method, argument);
    }
  }

  /** The application's savepoints go outside this one, so that it stays the innermost. */
  private void followTransaction(String method, Object argument) throws SQLException {
    if (method.equals("setSavepoint") && dialect == Dialect.MYSQL) {
      begin();
    } else if (method.endsWith("Savepoint")) {
      release();
    } else if (method.equals("commit")
        || method.equals("rollback") && (argument == null || mode == Mode.SAVEPOINT)
        || method.equals("setAutoCommit") && argument.equals(true)) {
      mode = Mode.NONE;
    }
  }

  private void allowWrites() throws SQLException {
    if (!isWritable) {
      beforeWrite.run();
      isWritable = true;
    }
    if (mode == Mode.TRANSACTION && hasRead) {
      throw new SQLTransactionRollbackException(
          "this transaction is read-only, because it began before its handler had committed. Roll"
              + " it back and run it again, or start it after the commit",
          SERIALIZATION_FAILURE);
    }
    release();
    rollBack();
  }

  private void begin() throws SQLException {
    if (isWritable
        || dialect == Dialect.OTHER
        || mode == Mode.OWN_TRANSACTION
        || mode == Mode.TRANSACTION) {
      return;
    }
    Mode next = Mode.TRANSACTION;
    if (connection.getAutoCommit()) {
      connection.setAutoCommit(false);
      next = Mode.OWN_TRANSACTION;
    }
    if (dialect == Dialect.MYSQL) {
      send("START TRANSACTION READ ONLY");
    } else if (next == Mode.OWN_TRANSACTION) {
      send("SET TRANSACTION READ ONLY");
    } else {
      // Each statement has its own savepoint, so that undoing it keeps the locks of earlier ones.
      // SELECT 1 takes the snapshot: one taken while read-only is exempt from SERIALIZABLE's
      // checks.
      send(
          (mode == Mode.SAVEPOINT ? "RELEASE assent" : "SELECT 1")
              + "; SAVEPOINT assent; SET TRANSACTION READ ONLY");
      next = Mode.SAVEPOINT;
    }
    mode = next;
    hasRead = false;
  }

  private void release() throws SQLException {
    if (mode == Mode.SAVEPOINT) {
      send("RELEASE assent");
      mode = Mode.NONE;
    }
  }

  private void rollBack() throws SQLException {
    Mode ended = mode;
    mode = Mode.NONE;
    if (ended != Mode.NONE) {
      connection.rollback();
    }
    if (ended == Mode.OWN_TRANSACTION) {
      connection.setAutoCommit(true);
    }
  }

  private void send(String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      statement.execute(sql);
    }
  }

  /** Other proxies pass {@code isWrapperFor} on, so it finds this one behind them. */
  private interface Guarded {}
}
