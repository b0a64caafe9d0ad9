package assent;

import assent.handler.Barrier;
import assent.handler.Outbox;
import assent.internal.Checks;
import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.Connection;
import java.time.Duration;
import java.time.Instant;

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
    step.addTo(fields, client.codec, isHandler(step.action()));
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
   * The identity row remembers the id of a message on commit, and no attempt's gid is used again.
   */
  @Override
  boolean isRemembered() {
    return super.isRemembered() && !followsCommit;
  }

  @Override
  ObjectNode body() {
    Checks.require(fields.has("steps"), "a message needs a step");
    return super.body();
  }
}
