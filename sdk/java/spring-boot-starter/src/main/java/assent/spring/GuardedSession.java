package assent.spring;

import assent.handler.Transactions;
import assent.internal.Attempt;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.function.Supplier;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/**
 * A barrier's open transaction. It fails the call if work leaves it, even if that error is caught.
 */
final class GuardedSession implements Transactions.Session {
  static final String ADVICE =
      " would outlast a rollback, and be repeated. If that is harmless, wrap it in OutsideBarrier";

  private final SpringTransactions transactions;
  private final TransactionStatus status;
  private final OtherSources others = new OtherSources(this);
  private Attempt attempt;
  private Connection own;
  private Object route;
  private Runnable commitCheck;
  private boolean isCommitting;
  private RuntimeException commitFailure;
  private boolean maySuspend;
  private boolean isEnding;
  private RuntimeException misuse;
  private Throwable uncommittable;

  private GuardedSession(SpringTransactions transactions, TransactionStatus status) {
    this.transactions = transactions;
    this.status = status;
  }

  /** Unlike {@code @Transactional}, it also rolls back after a checked exception. */
  static <T> T run(
      SpringTransactions transactions, TransactionStatus status, Transactions.Work<T> work)
      throws Exception {
    GuardedSession session = new GuardedSession(transactions, status);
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
      session.checkNotLeft();
      throw e;
    }
    // The tasks of its listeners may write once it has committed.
    return Attempt.with(
        session.attempt,
        () -> {
          transactions.manager.commit(status);
          return result;
        });
  }

  /** Is {@link #ofThread}, but null while the thread runs a task or stage of somebody else. */
  static GuardedSession current() {
    GuardedSession session = ofThread();
    return session == null || session.isLent() ? null : session;
  }

  /** Returns null unless the thread is in a barrier's transaction. */
  static GuardedSession ofThread() {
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
    own = connection();
    route = transactions.route();
    others.install();
    attempt = Attempt.current();
  }

  @Override
  public void checkAtCommit(Runnable check) {
    commitCheck = check;
  }

  Connection guard(Connection connection) throws SQLException {
    return own == null
        ? connection
        : ReadOnlyConnection.of(
            connection,
            own,
            () -> {
              throw failOutside("a write on another connection than the transaction's");
            });
  }

  @Override
  public void flush() {
    checkNotLeft();
    checkRoute();
    if (status.isRollbackOnly() || uncommittable != null) {
      throw new IllegalTransactionStateException(
          "an exception of a @Transactional method or of JPA was swallowed, or the transaction was"
              + " set to roll back. Let the exception propagate, or list it in noRollbackFor",
          uncommittable);
    }
    status.flush();
  }

  <T> T outside(Supplier<T> work) {
    TransactionTemplate template = new TransactionTemplate(transactions.manager);
    template.setPropagationBehavior(TransactionDefinition.PROPAGATION_NOT_SUPPORTED);
    maySuspend = true;
    try {
      return template.execute(none -> work.get());
    } finally {
      maySuspend = false;
    }
  }

  RuntimeException failOutside(String work) {
    return fail(work + ADVICE);
  }

  RuntimeException fail(String message) {
    misuse = new IllegalTransactionStateException(message);
    return misuse;
  }

  /** The handler may still refuse, or fail. */
  void forbidCommit(Throwable cause) {
    uncommittable = cause;
  }

  /** Spring would go on with the transaction's connection, and so write to the wrong database. */
  void checkRoute() {
    if (own != null && transactions.route() != route) {
      throw fail(
          "the routing DataSource has changed its target after the barrier's transaction had begun."
              + " Choose it before the handler, as in a servlet filter");
    }
  }

  private boolean isLent() {
    return attempt != null && attempt != Attempt.current();
  }

  /** {@code attempt} is null if the transaction had no work of the application. */
  private void end(boolean hasCommitted) {
    if (attempt != null) {
      attempt.end(hasCommitted);
    }
  }

  private void checkNotLeft() {
    if (misuse != null) {
      throw misuse;
    }
  }

  private final class Watcher implements TransactionSynchronization {
    GuardedSession session() {
      return GuardedSession.this;
    }

    /** It comes first, so that nothing else is suspended when {@link #suspend} fails. */
    @Override
    public int getOrder() {
      return HIGHEST_PRECEDENCE;
    }

    @Override
    public void suspend() {
      if (!maySuspend && !isEnding && !isLent()) {
        throw failOutside("work with REQUIRES_NEW, NOT_SUPPORTED or another transaction manager");
      }
      others.release(false);
    }

    @Override
    public void resume() {
      others.install();
    }

    @Override
    public void beforeCommit(boolean readOnly) {
      isCommitting = true;
    }

    /** Listeners that run after the commit may have transactions of their own. */
    @Override
    public void beforeCompletion() {
      isEnding = true;
      others.release(false);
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
      end(true);
    }

    @Override
    public void afterCompletion(int status) {
      end(false);
      others.release(true);
    }
  }
}
