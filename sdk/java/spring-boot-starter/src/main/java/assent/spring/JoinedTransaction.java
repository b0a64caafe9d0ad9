package assent.spring;

import assent.handler.BarrierException;
import assent.handler.OpenTransaction;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.Collections;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.TransactionStatus;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** The application's current transaction, as a message sees it. */
record JoinedTransaction(SpringTransactions transactions) implements OpenTransaction {
  private static final System.Logger LOG = System.getLogger("assent");
  private static final TransactionDefinition MANDATORY =
      new DefaultTransactionDefinition(TransactionDefinition.PROPAGATION_MANDATORY);

  /** Not a synchronization, which the transaction of another manager would hide. */
  private static final Map<ConnectionHolder, Messages> MESSAGES =
      Collections.synchronizedMap(new WeakHashMap<>());

  /** What the messages of one transaction share. */
  private static final class Messages {
    final Set<String> ids = new HashSet<>();
    boolean isClusterAvailable = true;
  }

  @Override
  public <T> T join(Function<Connection, T> work) {
    if (!TransactionSynchronizationManager.isSynchronizationActive()) {
      throw new IllegalTransactionStateException(
          "sendOnCommit needs a transaction that has not ended. In an AFTER_COMMIT listener, use"
              + " the propagation REQUIRES_NEW");
    }
    TransactionStatus status = transactions.manager.getTransaction(MANDATORY);
    T result;
    try {
      result = work.apply(transactions.connection());
    } catch (Throwable e) {
      // A manager may be set to let a transaction commit after a participant's failure.
      status.setRollbackOnly();
      try {
        transactions.manager.rollback(status);
      } catch (RuntimeException failed) {
        e.addSuppressed(failed);
      }
      throw e;
    }
    transactions.manager.commit(status);
    return result;
  }

  @Override
  public Set<String> sentIds() {
    return messages().ids;
  }

  @Override
  public void submitAfterCommit(BooleanSupplier isRecorded, BooleanSupplier submit) {
    TransactionSynchronizationManager.registerSynchronization(
        new Submission(messages(), isRecorded, submit, !hasOtherTransaction()));
  }

  private Messages messages() {
    return MESSAGES.computeIfAbsent(transactions.holder(), holder -> new Messages());
  }

  /** A synchronization follows the innermost transaction, which may then be another manager's. */
  private boolean hasOtherTransaction() {
    try {
      for (Object resource : TransactionSynchronizationManager.getResourceMap().values()) {
        if (resource instanceof ConnectionHolder holder
            && holder.getConnectionHandle() != null
            && holder.getConnection() != transactions.connection()
            && !holder.getConnection().getAutoCommit()) {
          return true;
        }
      }
      return false;
    } catch (SQLException e) {
      return true;
    }
  }

  /** Whatever it does not submit is left to the check-back. */
  private static final class Submission implements TransactionSynchronization {
    private final Messages messages;
    private final BooleanSupplier isRecorded;
    private final BooleanSupplier submit;
    private final boolean maySubmit;
    private boolean isChecked;

    Submission(
        Messages messages, BooleanSupplier isRecorded, BooleanSupplier submit, boolean maySubmit) {
      this.messages = messages;
      this.isRecorded = isRecorded;
      this.submit = submit;
      this.maySubmit = maySubmit;
    }

    /** It throws where PostgreSQL's driver would report a failed transaction as committed. */
    @Override
    public void beforeCommit(boolean readOnly) {
      isRecorded.getAsBoolean();
    }

    /** Spring calls it after all listeners, and also if a listener has sent the message. */
    @Override
    public void beforeCompletion() {
      try {
        isChecked = isRecorded.getAsBoolean();
      } catch (BarrierException e) {
        LOG.log(Level.DEBUG, "a message is left to its check-back", e);
      }
    }

    /** The transaction still holds its connection, so only one submit waits for a dead cluster. */
    @Override
    public void afterCompletion(int status) {
      if (status == STATUS_COMMITTED && isChecked && maySubmit && messages.isClusterAvailable) {
        messages.isClusterAvailable = submit.getAsBoolean();
      }
    }
  }
}
