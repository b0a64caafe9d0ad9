package assent.handler;

import java.lang.System.Logger.Level;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.sql.SQLException;
import javax.sql.DataSource;

/** Transactions on plain JDBC. */
record JdbcTransactions(DataSource dataSource) implements Transactions {
  private static final System.Logger LOG = System.getLogger("assent");

  @Override
  public <T> T run(Work<T> work) throws Exception {
    try (Open transaction = begin()) {
      T result = work.run(transaction);
      transaction.commit();
      return result;
    }
  }

  private Open begin() {
    Connection connection = null;
    try {
      connection = dataSource.getConnection();
      return new Open(connection);
    } catch (SQLException e) {
      try (Connection unusable = connection) {
        LOG.log(Level.DEBUG, "no transaction has begun on {0}", unusable);
      } catch (SQLException closing) {
        e.addSuppressed(closing);
      }
      throw new BarrierException("the transaction has not begun", e);
    }
  }

  /** Hands out a proxy of its connection, on which the work cannot end the transaction. */
  private static final class Open implements Session, AutoCloseable, InvocationHandler {
    private final Connection connection;
    private final Connection guarded;
    private final boolean hadAutoCommit;
    private volatile boolean isOver;
    private volatile IllegalStateException misuse;

    Open(Connection connection) throws SQLException {
      this.connection = connection;
      hadAutoCommit = connection.getAutoCommit();
      connection.setAutoCommit(false);
      guarded =
          (Connection)
              Proxy.newProxyInstance(
                  Open.class.getClassLoader(), new Class<?>[] {Connection.class}, this);
    }

    @Override
    public Connection connection() {
      return guarded;
    }

    @Override
    public void flush() {
      if (misuse != null) {
        throw misuse;
      }
    }

    @Override
    public Object invoke(Object proxy, Method method, Object[] arguments) throws Throwable {
      String name = method.getName();
      if (name.equals("close") || name.equals("commit") || name.equals("setAutoCommit")) {
        // What the work has written commits with the call.
        return null;
      }
      if (name.equals("equals")) {
        return proxy == arguments[0];
      }
      if (method.getDeclaringClass() != Object.class
          && (isOver || name.equals("rollback") && arguments == null)) {
        misuse =
            new IllegalStateException(
                isOver
                    ? "the barrier's transaction has ended"
                    : "throw an exception to roll the barrier's transaction back");
        throw misuse;
      }
      try {
        return method.invoke(connection, arguments);
      } catch (InvocationTargetException e) {
        throw e.getCause();
      }
    }

    void commit() {
      try {
        connection.commit();
        isOver = true;
      } catch (SQLException e) {
        throw new BarrierException("the commit has failed, or its response was lost", e);
      }
    }

    @Override
    public void close() {
      boolean hasCommitted = isOver;
      isOver = true;
      try (connection) {
        if (!hasCommitted) {
          connection.rollback();
        }
        // Not after a failed rollback, because it would commit.
        connection.setAutoCommit(hadAutoCommit);
      } catch (SQLException e) {
        LOG.log(Level.WARNING, "a connection has failed at the end of its transaction", e);
      }
    }
  }
}
