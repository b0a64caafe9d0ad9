package assent;

import assent.RejectedException.Reason;
import assent.handler.Barrier;
import assent.internal.Checks;
import assent.internal.Deadline;
import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.sql.Connection;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;

/** A list of steps. If one is refused, the cluster compensates those that it has started. */
public final class Saga extends TransactionBuilder<Saga> {
  private static final long POLL_MS = 10;
  private static final long POLL_MS_MAX = 1_000;

  /** The local transaction of {@link #startOnCommit}. */
  @FunctionalInterface
  public interface Work<E extends Exception> {
    void run(Connection connection, Saga saga) throws E;
  }

  private final List<String> names = new ArrayList<>();
  private final ObjectNode orders = Json.object();

  Saga(AssentClient client, String gid) {
    super(client, "saga", gid);
  }

  /** Adds a step whose payload goes to both URLs. */
  public Saga add(String actionUrl, String compensateUrl, Object payload) {
    return add(Step.of(actionUrl, payload).compensate(compensateUrl));
  }

  public Saga add(Step step) {
    Checks.require(
        step.has("compensate") || step.has("pivot") || step.has("read_only"),
        "a saga's step needs compensate(url), pivot(), readOnly() or withoutCompensation()");
    for (String name : step.after) {
      Checks.require(
          !name.isEmpty() && names.contains(name) && names.indexOf(name) == names.lastIndexOf(name),
          "after(" + name + ") must name exactly one earlier step");
    }
    ObjectNode added = step.addTo(fields, client.codec, isHandler(step.action()));
    added.put("compensate", added.path("compensate").asText());
    step.after.forEach(
        name -> orders.withArrayProperty(String.valueOf(names.size())).add(names.indexOf(name)));
    names.add(added.path("name").asText());
    return this;
  }

  /** Starts each step as soon as those in its {@link Step#after} have succeeded. */
  public Saga concurrent() {
    fields.put("concurrent", true);
    return this;
  }

  /** Rolls the saga back after this many retries. */
  public Saga retryLimit(int retries) {
    Checks.require(retries > 0, "retryLimit must be at least 1");
    fields.put("retry_limit", retries);
    return this;
  }

  /**
   * Returns once the cluster has stored the saga. A repeat with the same steps runs nothing again.
   *
   * @throws RejectedException if this saga will not run
   * @throws OutcomeUnknownException if it may run
   */
  public void submit() {
    try {
      client.coordinator.submit(body());
    } catch (ClusterError e) {
      throw e.toException();
    }
  }

  /**
   * Submits the saga, and returns once it has succeeded. A repeat gets the outcome of the first
   * call.
   *
   * @param wait how long to wait after the submit. The saga goes on after that.
   * @throws RolledBackException if it has failed, and is undone
   * @throws RejectedException if it was not accepted
   * @throws OutcomeUnknownException if it may have succeeded, may still, or is not undone
   */
  public void run(Duration wait) {
    Checks.positive(wait, "wait");
    ObjectNode body = body();
    // A submit that waits cannot tell a slow service from a cluster that is down.
    body.remove("wait_result");
    try {
      client.coordinator.submit(body);
    } catch (ClusterError e) {
      // Only in a rollback is the record known to be this saga's.
      boolean isRefused = e.status == 409 && e.reason == Reason.WRONG_STATE;
      if (!isRefused || client.query(gid).filter(found -> found.state().rollsBack()).isEmpty()) {
        throw e.toException();
      }
    }
    awaitSuccess(Deadline.after(wait));
  }

  /**
   * Runs {@code work} in a local transaction, and starts the saga if, and only if, that commits.
   * The work may add the steps. Transactions, retries and exceptions are as in {@link
   * Message#sendOnCommit}.
   */
  public <E extends Exception> SagaHandle startOnCommit(
      Barrier barrier, String checkBackUrl, Work<E> work) throws E {
    OnCommit.Work<Void> local =
        connection -> {
          work.run(connection, this);
          return null;
        };
    return new SagaHandle(
        this, OnCommit.start(this, barrier, checkBackUrl, local, "submit", none -> body()));
  }

  void awaitSuccess(Deadline deadline) {
    Transaction end = awaitEnd(deadline);
    if (end.state() == State.FAILED) {
      Failure failure = end.failure().orElseThrow();
      throw end.hasEffects()
          ? new EffectsRemainException(failure)
          : new RolledBackException(failure);
    }
  }

  private Transaction awaitEnd(Deadline deadline) {
    for (long pause = POLL_MS; ; pause = Math.min(2 * pause, POLL_MS_MAX)) {
      Transaction found =
          client
              .query(gid)
              .orElseThrow(
                  () ->
                      new OutcomeUnknownException(
                          "saga " + gid + " was submitted, but its record is gone", null));
      if (found.state().isFinal()) {
        return found;
      }
      if (!deadline.pause(Math.min(pause, deadline.left().toMillis() / 2 + 1))) {
        throw new OutcomeUnknownException(
            "saga "
                + gid
                + " has not ended yet. It waits for "
                + found.waitingFor()
                + (found.lastError().isEmpty() ? "" : ": " + found.lastError()),
            null);
      }
    }
  }

  @Override
  Runnable snapshot() {
    Runnable restore = super.snapshot();
    int count = names.size();
    ObjectNode oldOrders = orders.deepCopy();
    return () -> {
      restore.run();
      names.subList(count, names.size()).clear();
      orders.removeAll().setAll(oldOrders);
    };
  }

  @Override
  ObjectNode body() {
    Checks.require(!names.isEmpty(), "a saga needs a step");
    ObjectNode body = super.body();
    if (body.has("concurrent")) {
      body.put(
          "custom_data", Json.object().put("concurrent", true).set("orders", orders).toString());
    }
    return body;
  }
}
