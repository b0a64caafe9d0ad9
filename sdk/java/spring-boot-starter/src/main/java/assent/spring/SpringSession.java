package assent.spring;

import assent.handler.Transactions;
import java.sql.Connection;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** A barrier's open transaction. */
final class SpringSession implements Transactions.Session {
  final SpringTransactions transactions;
  private final TransactionStatus status;
  private Object route;
  private Runnable commitCheck;
  private boolean isCommitting;
  private RuntimeException commitFailure;
  private boolean isEnding;
  private RuntimeException wrongRoute;

  private SpringSession(SpringTransactions transactions, TransactionStatus status) {
    this.transactions = transactions;
    this.status = status;
  }

  /** Unlike {@code @Transactional}, it also rolls back after a checked exception. */
  static <T> T run(
      SpringTransactions transactions, TransactionStatus status, Transactions.Work<T> work)
      throws Exception {
    SpringSession session = new SpringSession(transactions, status);
    T result;
    try {
      TransactionSynchronizationManager.registerSynchronization(session.new Watcher());
      result = work.run(session);
    } catch (Throwable e) {
      try {
        transactions.manager.rollback(status);
      } catch (RuntimeException failed) {
        e.addSuppressed(failed);
      }
      // A refusal must not hide it.
      if (session.wrongRoute != null) {
        throw session.wrongRoute;
      }
      throw e;
    }
    transactions.manager.commit(status);
    return result;
  }

  /** Returns null unless the thread is in a barrier's transaction. */
  static SpringSession current() {
    if (TransactionSynchronizationManager.isSynchronizationActive()) {
      for (TransactionSynchronization one :
          TransactionSynchronizationManager.getSynchronizations()) {
        if (one instanceof Watcher watcher && !watcher.session().isEnding) {
          return watcher.session();
        }
      }
    }
    return null;
  }

  @Override
  public Connection connection() {
    return transactions.connection();
  }

  @Override
  public void beginWork() {
    route = transactions.route();
  }

  @Override
  public void checkAtCommit(Runnable check) {
    commitCheck = check;
  }

  @Override
  public void flush() {
    checkRoute();
    if (status.isRollbackOnly()) {
      throw new IllegalTransactionStateException(
          "an exception of a @Transactional method or of JPA was swallowed, or the transaction was"
              + " set to roll back. Let the exception propagate, or list it in noRollbackFor");
    }
    status.flush();
  }

  /** Spring would go on with the transaction's connection, and so write to the wrong database. */
  void checkRoute() {
    if (route != null && transactions.route() != route) {
      wrongRoute =
          new IllegalTransactionStateException(
              "the routing DataSource has changed its target after the barrier's transaction had"
                  + " begun. Choose it before the handler, as in a filter or an interceptor");
    }
    if (wrongRoute != null) {
      throw wrongRoute;
    }
  }

  private final class Watcher implements TransactionSynchronization {
    SpringSession session() {
      return SpringSession.this;
    }

    /** It comes first, so that a failed commit stops the other {@code afterCommit} callbacks. */
    @Override
    public int getOrder() {
      return HIGHEST_PRECEDENCE;
    }

    @Override
    public void beforeCommit(boolean readOnly) {
      isCommitting = true;
    }

    /** Listeners that run after the commit may have transactions of their own. */
    @Override
    public void beforeCompletion() {
      isEnding = true;
      // Only another synchronization can have run since the barrier's last statement.
      if (isCommitting
          && commitCheck != null
          && TransactionSynchronizationManager.getSynchronizations().size() > 1) {
        try {
          commitCheck.run();
        } catch (RuntimeException e) {
          commitFailure = e;
        }
      }
    }

    /** Spring ignores an exception of {@link #beforeCompletion}. */
    @Override
    public void afterCommit() {
      if (commitFailure != null) {
        throw commitFailure;
      }
    }
  }
}
