package assent.spring;

import assent.AlreadyCommittedException;
import assent.Message;
import assent.OutcomeUnknownException;
import assent.RejectedException;
import assent.Saga;
import assent.SagaHandle;
import assent.Sent;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import assent.handler.Barrier;

/** Sends a message, or starts a saga or a workflow, if and only if a local transaction commits. */
public final class TransactionalMessages {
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

  private final Barrier barrier;
  private final String checkBackUrl;

  TransactionalMessages(Barrier barrier, String checkBackUrl) {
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
}
