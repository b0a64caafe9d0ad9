package assent.spring;

import assent.AlreadyCommittedException;
import assent.AssentException;
import assent.Message;
import assent.RolledBackException;
import assent.handler.Barrier;
import assent.handler.BarrierException;
import java.lang.System.Logger.Level;
import java.sql.SQLException;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.transaction.IllegalTransactionStateException;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/** Sends two-phase messages from a {@code @Transactional} method or a {@link BranchHandler}. */
public final class TransactionalMessages {
  private static final System.Logger LOG = System.getLogger("assent");

  private final SpringTransactions transactions;
  private final Barrier barrier;
  private final String checkBackUrl;
  private final TransactionTemplate joining;

  TransactionalMessages(SpringTransactions transactions, Barrier barrier, String checkBackUrl) {
    this.transactions = transactions;
    this.barrier = barrier;
    this.checkBackUrl = checkBackUrl;
    joining = new TransactionTemplate(transactions.manager);
    joining.setPropagationBehavior(TransactionDefinition.PROPAGATION_MANDATORY);
  }

  /**
   * Sends the message if, and only if, the current transaction commits. After any exception that
   * can only roll back. After a rollback, the gid can be used again until the cluster's check-back
   * discards the message. The rollback of a savepoint takes only its own messages back.
   *
   * @throws AlreadyCommittedException if an earlier transaction has committed with this message
   * @throws RolledBackException if none has, and the message is discarded. Another attempt needs a
   *     new gid.
   * @throws IllegalTransactionStateException if no transaction of the primary manager is active
   */
  public void sendOnCommit(Message message) {
    if (!transactions.isActive() || !TransactionSynchronizationManager.isSynchronizationActive()) {
      throw new IllegalTransactionStateException(
          "sendOnCommit needs a transaction. @Transactional has no effect on a call from within the"
              + " same bean");
    }
    joining.executeWithoutResult(
        status -> {
          Runnable check = prepare(message.checkBack(checkBackUrl));
          TransactionSynchronizationManager.registerSynchronization(
              new Submission(message, check, !hasOtherTransaction()));
        });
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

  private Runnable prepare(Message message) {
    try {
      return message.prepareIn(barrier, transactions.connection());
    } catch (AlreadyCommittedException e) {
      // The barrier's row may be this transaction's own, which has not committed.
      if (TransactionSynchronizationManager.getSynchronizations().stream()
          .anyMatch(one -> one instanceof Submission sent && sent.message.gid().equals(e.gid()))) {
        throw new IllegalStateException(
            "one transaction has sent two messages with the gid " + e.gid());
      }
      throw e;
    }
  }

  /** Whatever it does not submit is left to the check-back. */
  private static final class Submission implements TransactionSynchronization {
    private final Message message;
    private final Runnable check;
    private final boolean maySubmit;
    private boolean isChecked;

    Submission(Message message, Runnable check, boolean maySubmit) {
      this.message = message;
      this.check = check;
      this.maySubmit = maySubmit;
    }

    /** PostgreSQL's driver would report the commit of a failed transaction as a success. */
    @Override
    public void beforeCommit(boolean readOnly) {
      try {
        check.run();
      } catch (BarrierException e) {
        if (e.getCause() instanceof SQLException) {
          throw e;
        }
      }
    }

    /** Spring calls it after all listeners, and also if a listener has sent the message. */
    @Override
    public void beforeCompletion() {
      try {
        check.run();
        isChecked = true;
      } catch (BarrierException e) {
        LOG.log(Level.DEBUG, "message " + message.gid() + " is left to its check-back", e);
      }
    }

    @Override
    public void afterCompletion(int status) {
      try {
        if (status == STATUS_COMMITTED && isChecked && maySubmit) {
          message.submit();
        }
      } catch (AssentException e) {
        LOG.log(Level.WARNING, "message " + message.gid() + " is left to its check-back", e);
      }
    }
  }
}
