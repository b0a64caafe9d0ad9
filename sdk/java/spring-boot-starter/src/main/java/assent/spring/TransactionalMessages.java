package assent.spring;

import assent.AlreadyCommittedException;
import assent.AssentException;
import assent.Message;
import assent.OutcomeUnknownException;
import assent.RejectedException;
import assent.RolledBackException;
import assent.Saga;
import assent.SagaHandle;
import assent.Sent;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import assent.handler.Barrier;
import assent.handler.BarrierException;
import assent.handler.OpenTransaction;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.sql.SQLException;
import org.springframework.transaction.IllegalTransactionStateException;

/** Sends a message, or starts a saga or a workflow, if and only if a local transaction commits. */
public final class TransactionalMessages {
  private static final System.Logger LOG = System.getLogger("assent");

  /** The work of a message's transaction. It may add the steps. */
  @FunctionalInterface
  public interface MessageWork<T, E extends Exception> {
    T run(Message message) throws E;
  }

  /** The work of a saga's transaction. It may add the steps. */
  @FunctionalInterface
  public interface SagaWork<E extends Exception> {
    void run(Saga saga) throws E;
  }

  /** The work of a workflow's transaction. It returns the input. */
  @FunctionalInterface
  public interface WorkflowWork<I, E extends Exception> {
    I run() throws E;
  }

  private final SpringTransactions transactions;
  private final Barrier barrier;
  private final String checkBackUrl;

  TransactionalMessages(SpringTransactions transactions, Barrier barrier, String checkBackUrl) {
    this.transactions = transactions;
    this.barrier = barrier;
    this.checkBackUrl = checkBackUrl;
  }

  /**
   * Runs {@code work} in a transaction of the primary manager, and delivers the message if, and
   * only if, that commits. At most one transaction commits with the message's id, and after a
   * rollback the id can be used again, also with another payload.
   *
   * <p>In a {@code @Transactional} method or a {@link BranchHandler}, the work joins that
   * transaction, which after any exception can only roll back.
   *
   * @throws AlreadyCommittedException in place of {@link Sent#isRepeat}, if the work would join a
   *     transaction
   * @throws RejectedException if the cluster has not taken the message. Nothing has committed.
   * @throws OutcomeUnknownException if the transaction may have committed. A retry tells.
   */
  public <T, E extends Exception> Sent<T> sendOnCommit(Message message, MessageWork<T, E> work)
      throws E {
    return message.sendOnCommit(barrier, checkBackUrl, (connection, same) -> work.run(same));
  }

  /** Is {@link #sendOnCommit(Message, MessageWork)} for the start of a saga. */
  public <E extends Exception> SagaHandle startOnCommit(Saga saga, SagaWork<E> work) throws E {
    return saga.startOnCommit(barrier, checkBackUrl, (connection, same) -> work.run(same));
  }

  /** Is {@link #sendOnCommit(Message, MessageWork)} for the start of a workflow. */
  public <I, R, E extends Exception> WorkflowHandle<R> startOnCommit(
      WorkflowStart<I, R> workflow, WorkflowWork<I, E> work) throws E {
    return workflow.startOnCommit(barrier, checkBackUrl, connection -> work.run());
  }

  /**
   * Sends the message if, and only if, the current transaction commits. After any exception that
   * can only roll back. After a rollback, the gid can be used again until the cluster's check-back
   * discards the message. The rollback of a savepoint takes only its own messages back. Prefer
   * {@link #sendOnCommit(Message, MessageWork)}, whose id no rollback uses up.
   *
   * @throws AlreadyCommittedException if an earlier transaction has committed with this message
   * @throws RolledBackException if none has, and the message is discarded. Another attempt needs a
   *     new gid.
   * @throws IllegalTransactionStateException if no transaction of the primary manager is active
   */
  public void sendOnCommit(Message message) {
    OpenTransaction transaction =
        transactions
            .current()
            .orElseThrow(
                () ->
                    new IllegalTransactionStateException(
                        "sendOnCommit needs a transaction. @Transactional has no effect on a call"
                            + " from within the same bean"));
    transaction.join(
        connection -> {
          Runnable check = prepare(message.checkBack(checkBackUrl), transaction, connection);
          transaction.sentIds().add(message.gid());
          transaction.submitAfterCommit(() -> passes(check), () -> submit(message));
          return null;
        });
  }

  private Runnable prepare(Message message, OpenTransaction transaction, Connection connection) {
    try {
      return message.prepareIn(barrier, connection);
    } catch (AlreadyCommittedException e) {
      // The barrier's row may be this transaction's own, which has not committed.
      if (transaction.sentIds().contains(e.gid())) {
        throw new IllegalStateException(
            "one transaction has sent two messages with the gid " + e.gid());
      }
      throw e;
    }
  }

  private static boolean passes(Runnable check) {
    try {
      check.run();
      return true;
    } catch (BarrierException e) {
      if (e.getCause() instanceof SQLException) {
        throw e;
      }
      return false;
    }
  }

  private static boolean submit(Message message) {
    try {
      message.submit();
      return true;
    } catch (AssentException e) {
      LOG.log(Level.WARNING, "message " + message.gid() + " is left to its check-back", e);
      return !(e instanceof OutcomeUnknownException unknown && unknown.isUnavailable());
    }
  }
}
