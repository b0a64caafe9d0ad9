package assent;

import assent.RejectedException.Reason;
import assent.handler.Barrier;
import assent.handler.DuplicateMessageException;
import assent.handler.Outbox;
import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.Connection;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;

/** A list of calls that the cluster repeats until each has succeeded. */
public final class Message extends TransactionBuilder<Message> {
  /** The local transaction of {@link #sendOnCommit}. */
  @FunctionalInterface
  public interface Work<T, E extends Exception> {
    T run(Connection connection, Message message) throws E;
  }

  Message(AssentClient client, String gid) {
    super(client, "msg", gid);
  }

  public Message add(String url, Object payload) {
    return add(Step.of(url, payload));
  }

  public Message add(Step step) {
    Checks.require(
        !step.has("compensate") && step.after.isEmpty(),
        "a message's step takes neither compensate nor after");
    step.addTo(fields, client.codec);
    return this;
  }

  /** Calls all receivers at once. */
  public Message concurrent() {
    fields.put("concurrent", true);
    return this;
  }

  /** Holds the message back. It replaces {@link #deliverAt}. */
  public Message delay(Duration delay) {
    fields.put(
        "custom_data", Json.object().put("delay", Checks.seconds(delay, "delay")).toString());
    return this;
  }

  /** Holds the message back. It replaces {@link #delay}. */
  public Message deliverAt(Instant time) {
    fields.put("custom_data", Json.object().put("deliver_at", time.toEpochMilli()).toString());
    return this;
  }

  /**
   * Sets where the cluster asks whether the local transaction has committed, if the sender has not
   * said so. {@link assent.handler.Handlers#checkBack} serves it, with the sender's barrier.
   */
  public Message checkBack(String url) {
    fields.put("query_prepared", Checks.text(url, "the check-back's URL"));
    return this;
  }

  /**
   * Runs {@code work} in a local transaction, and delivers the message if, and only if, that
   * commits. The work may add the steps. At most one transaction commits with the message's id, and
   * after a rollback the id can be used again, also with another payload.
   *
   * <p>In a handler, or another open transaction of the barrier, the work joins that transaction,
   * which after any exception can only roll back. With Spring, use {@code TransactionalMessages}.
   *
   * @param checkBackUrl where {@link assent.handler.Handlers#checkBack} is served, with this
   *     barrier
   * @throws AlreadyCommittedException in place of {@link Sent#isRepeat}, if the work would join a
   *     transaction
   * @throws RejectedException if the cluster has not taken the message. Nothing has committed.
   * @throws OutcomeUnknownException if the transaction may have committed. A retry tells.
   */
  public <T, E extends Exception> Sent<T> sendOnCommit(
      Barrier barrier, String checkBackUrl, Work<T, E> work) throws E {
    Outbox.Result<T> result =
        OnCommit.send(this, barrier, checkBackUrl, connection -> work.run(connection, this));
    return new Sent<>(result.isRepeat(), result.value());
  }

  /**
   * Sends a message that depends on no local transaction, or that {@link #prepare} has prepared.
   */
  public void submit() {
    ObjectNode body = body();
    if (body.has("query_prepared")) {
      client.coordinator.submitPrepared(body);
      return;
    }
    try {
      client.coordinator.submit(body);
    } catch (ClusterError e) {
      throw e.toException();
    }
  }

  /**
   * Stores a message that is sent after {@link #submit} or a successful check-back. Most senders
   * want {@link #sendOnCommit}.
   *
   * @return false if this message was sent before
   * @throws RolledBackException if the cluster has discarded it
   */
  public boolean prepare() {
    // Without one, the timeout would deliver the message.
    Checks.require(
        fields.has("query_prepared"),
        "a message that follows a local transaction needs checkBack(url)");
    return client.coordinator.prepare(body());
  }

  /**
   * Prepares the message, and makes an open transaction its local one, for integrations with
   * frameworks, and for a request that holds a connection. After any exception, that transaction
   * must be rolled back. After its commit, call {@link #submit}.
   *
   * <p>In a handler's retry, a derived gid that was ruled out is replaced, and {@link #gid}
   * changes.
   *
   * @return a check for just before the commit, which fails if the message must not be submitted
   * @throws AlreadyCommittedException if an earlier local transaction of this message has committed
   * @throws RolledBackException if none has, and none can any more
   */
  public Runnable prepareIn(Barrier barrier, Connection connection) {
    followsCommit = true;
    while (true) {
      try {
        return joinAfterPrepare(barrier, connection);
      } catch (RolledBackException | RejectedException e) {
        if (!movesOn(e, barrier, connection)) {
          throw e;
        }
      }
    }
  }

  private Runnable joinAfterPrepare(Barrier barrier, Connection connection) {
    try {
      if (!prepare()) {
        throw new AlreadyCommittedException(gid, "");
      }
    } catch (RolledBackException e) {
      throw barrier.checkBack(gid, connection) ? discardedAfterCommit() : e;
    }
    try {
      return barrier.joinMessage(gid, connection);
    } catch (DuplicateMessageException e) {
      throw e.hasCommitted() ? new AlreadyCommittedException(gid, "") : ruledOut();
    }
  }

  /**
   * Takes the next gid if a failed attempt of the handler has used this gid up: its message was
   * discarded, or has another payload. Every attempt passes the same gids, so at most one commits.
   */
  private boolean movesOn(AssentException e, Barrier barrier, Connection connection) {
    if (e instanceof RejectedException rejected && rejected.reason() != Reason.GID_TAKEN) {
      return false;
    }
    Optional<String> next = Attempt.successorOf(gid);
    if (next.isEmpty() || barrier.checkBack(gid, connection)) {
      return false;
    }
    gid = next.get();
    fields.put("gid", gid);
    return true;
  }

  /**
   * Runs {@code work} in a local transaction, and sends the message if, and only if, that commits.
   * If this message was sent before, it returns without running {@code work}.
   *
   * <p>Any exception of {@code work} rolls both back, and another attempt then needs a new gid.
   *
   * @throws RolledBackException if an earlier call with this gid was rolled back
   * @throws OutcomeUnknownException if the transaction has committed or may have. The message
   *     follows it.
   */
  public <E extends Exception> void submitAfter(Barrier barrier, Barrier.LocalWork<E> work)
      throws E {
    barrier.checkOutsideTransaction();
    try {
      if (!prepare()) {
        return;
      }
    } catch (RolledBackException e) {
      // The abort may stand for a refusal of the work, after which the caller has fallen back.
      throw hasCommitted(barrier, e) ? discardedAfterCommit() : e;
    }
    try {
      barrier.commitMessage(gid, work);
    } catch (DuplicateMessageException e) {
      if (!hasCommitted(barrier, e)) {
        throw ruledOut();
      }
    } catch (Exception e) {
      if (!hasCommitted(barrier, e)) {
        throw e;
      }
      submitCommitted();
      throw new OutcomeUnknownException(
          "a local transaction of message " + gid + " has committed, although this call got " + e,
          e);
    }
    submitCommitted();
  }

  /**
   * An exception does not settle it: a commit may have lost its response, or a repeat committed.
   */
  private boolean hasCommitted(Barrier barrier, Exception cause) {
    try {
      if (barrier.checkBack(gid)) {
        return true;
      }
    } catch (RuntimeException e) {
      e.addSuppressed(cause);
      throw new OutcomeUnknownException(
          "the cluster will check back whether message " + gid + " has committed, after " + cause,
          e);
    }
    client.coordinator.abortAfter(body(), cause);
    return false;
  }

  private RolledBackException ruledOut() {
    return new RolledBackException(gid, "its local transaction has not committed", "", "");
  }

  /** An operator can abort a prepared message, whatever its sender has done. */
  private OutcomeUnknownException discardedAfterCommit() {
    return new OutcomeUnknownException(
        "the local transaction of message "
            + gid
            + " has committed, but the message was aborted. Settle it by hand",
        null);
  }

  private void submitCommitted() {
    try {
      client.coordinator.submit(body());
    } catch (ClusterError e) {
      throw new OutcomeUnknownException(
          "the local transaction of message " + gid + " has committed, but then: " + e.getMessage(),
          e.code,
          e.reason == Reason.UNAVAILABLE,
          null);
    }
  }

  /** The handler's barrier keeps a retry from sending a message that has committed with it. */
  @Override
  boolean isRemembered() {
    Attempt attempt = Attempt.current();
    return super.isRemembered() && !(followsCommit && attempt != null && attempt.hasBarrier);
  }

  @Override
  ObjectNode body() {
    Checks.require(fields.has("steps"), "a message needs a step");
    return super.body();
  }
}
