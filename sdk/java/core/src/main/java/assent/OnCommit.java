package assent;

import assent.RejectedException.Reason;
import assent.handler.Barrier;
import assent.handler.Outbox;
import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.System.Logger.Level;
import java.sql.Connection;
import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/** The requests of one attempt of {@code sendOnCommit} or {@code startOnCommit}. */
final class OnCommit<T> implements Outbox.Sender<T> {
  private static final System.Logger LOG = System.getLogger("assent");
  private static final int REASON_MAX = 250;

  /** The local transaction holds its connection and its locks meanwhile. */
  private static final Duration PREPARE_TIMEOUT = Duration.ofSeconds(5);

  /** For the requests that the check-back makes up for. */
  private static final Duration SUBMIT_TIMEOUT = Duration.ofSeconds(2);

  /** The application's code. */
  @FunctionalInterface
  interface Work<T> {
    T run(Connection connection) throws Exception;
  }

  private final TransactionBuilder<?> builder;
  private final String checkBackUrl;
  private final Work<T> work;

  /** Makes the request from the work's result, without the attempt's gid and the check-back. */
  private final Function<T, ObjectNode> content;

  private final boolean isStart;
  private final Coordinator briefly;
  private ObjectNode request;

  /** A transaction that has its connection already waits for the cluster only if no other does. */
  private BooleanSupplier isDown;

  private ClusterError outage;

  private OnCommit(
      TransactionBuilder<?> builder,
      String checkBackUrl,
      Work<T> work,
      Function<T, ObjectNode> content) {
    this.builder = builder;
    this.checkBackUrl = Checks.text(checkBackUrl, "the check-back's URL");
    this.work = work;
    this.content = content;
    isStart = !(builder instanceof Message);
    briefly = builder.client.coordinator.within(SUBMIT_TIMEOUT);
    isDown = builder.client.prepares::areRetrying;
  }

  static <T> Outbox.Result<T> send(
      Message message, Barrier barrier, String checkBackUrl, Work<T> work) {
    return new OnCommit<>(message, checkBackUrl, work, value -> message.body()).run(barrier);
  }

  /** {@code body} makes the request that the cluster sends to {@code route} after the commit. */
  static <T> PendingStart start(
      TransactionBuilder<?> builder,
      Barrier barrier,
      String checkBackUrl,
      Work<T> work,
      String route,
      Function<T, ObjectNode> body) {
    Function<T, ObjectNode> content =
        value -> {
          ObjectNode request = builder.checkBackOptions();
          request.putObject("start").put("route", route).set("body", body.apply(value));
          return request;
        };
    Outbox.Result<T> result = new OnCommit<>(builder, checkBackUrl, work, content).run(barrier);
    return new PendingStart(builder.client, builder.gid, result.attemptGid(), result.isRepeat());
  }

  /** Leaves the builder as it was, so that a retry with it does not add the work's steps twice. */
  private Outbox.Result<T> run(Barrier barrier) {
    Runnable restore = builder.snapshot();
    builder.followsCommit = true;
    try {
      return new Outbox<>(barrier, builder.gid, isStart ? Outbox.STARTED : Outbox.SENT, this).run();
    } finally {
      restore.run();
    }
  }

  @Override
  public void awaitCluster(String gid) {
    try {
      if (builder.client.prepares.suggestOutage()) {
        builder.client.coordinator.within(PREPARE_TIMEOUT).query(gid);
      }
    } catch (ClusterError e) {
      outage = e.reason == Reason.UNAVAILABLE ? e : null;
    }
    isDown = builder.client.prepares.watch();
  }

  @Override
  public T work(Connection connection) throws Exception {
    checkOptions();
    if (isDown.getAsBoolean()) {
      outage = new ClusterError(0, "", Reason.UNAVAILABLE, true, "the cluster is down");
    }
    if (outage != null) {
      throw notPrepared(outage.withUnknown(true));
    }
    T value = work.run(connection);
    checkOptions();
    request = content.apply(value);
    return value;
  }

  private void checkOptions() {
    Checks.require(
        !builder.fields.has("wait_result") && !builder.options.has("on_conflict"),
        "what follows a commit takes neither waitForBranches nor rejectIfKeyHeld");
  }

  @Override
  public void prepare(String gid, String databaseId) {
    request.put("gid", gid).put("query_prepared", addressedTo(databaseId));
    Prepares prepares = builder.client.prepares;
    boolean isOutage = false;
    prepares.begin(gid);
    try {
      builder
          .client
          .coordinator
          .within(PREPARE_TIMEOUT)
          .send(isStart ? "prepareStart" : "prepare", request);
    } catch (ClusterError e) {
      isOutage = e.reason == Reason.UNAVAILABLE;
      throw notPrepared(e);
    } finally {
      prepares.end(gid, isOutage);
    }
  }

  /** No other database then answers the check-back. The address of a gRPC method has no query. */
  private String addressedTo(String databaseId) {
    if (databaseId.isEmpty() || !checkBackUrl.matches("https?:.*")) {
      return checkBackUrl;
    }
    String url = checkBackUrl.split("#")[0];
    return url + (url.contains("?") ? "&" : "?") + "barrier_db=" + databaseId;
  }

  /** Even if the cluster has stored the attempt, its local transaction now rolls back. */
  private AssentException notPrepared(ClusterError e) {
    boolean isTaken = e.status == 409 || e.code.startsWith("ALREADY_");
    Reason reason = isTaken ? Reason.GID_TAKEN : e.isUnknown ? Reason.UNAVAILABLE : e.reason;
    String message =
        (isTaken
                ? "the gid " + builder.gid + " is taken, so nothing has committed: "
                : "nothing of " + builder.gid + " has committed, so a retry with that id is safe: ")
            + e.getMessage();
    // A retry of the handler may get through, so this attempt must not pay in another way.
    boolean mayStillCommit = Attempt.isInCall() && e.isUnknown && !isTaken;
    return new ClusterError(e.status, e.code, reason, mayStillCommit, message).toException();
  }

  @Override
  public boolean submit(String gid) {
    try {
      briefly.send("submit", bodyOf(gid));
      return true;
    } catch (ClusterError e) {
      LOG.log(Level.WARNING, "message " + gid + " is left to its check-back: " + e.getMessage());
      return e.reason != Reason.UNAVAILABLE;
    }
  }

  /** The submit of a gid that the cluster has forgotten would create an empty message. */
  @Override
  public void resubmit(String gid, double age) {
    JsonNode found;
    try {
      found = briefly.queryResponse(gid);
    } catch (ClusterError e) {
      LOG.log(Level.DEBUG, "message " + gid + " is left to its check-back: " + e.getMessage());
      return;
    }
    if (found.at("/transaction/status").asText().equals("prepared")) {
      submit(gid);
    }
    for (JsonNode gap : found.path("restore_gaps")) {
      if (age < 0 || gap.path("min_age").asLong() <= age && age <= gap.path("max_age").asLong()) {
        throw new OutcomeUnknownException(
            ("the local transaction with the id %s has committed, but the cluster was restored from"
                    + " a backup that lacks %s, so its content may never have run. Reconcile it by"
                    + " hand")
                .formatted(builder.gid, gid),
            null);
      }
    }
  }

  @Override
  public void abort(String gid, Exception cause) {
    try {
      briefly.send(
          "abort", bodyOf(gid).put("rollback_reason", Checks.cut(cause.toString(), REASON_MAX)));
    } catch (ClusterError e) {
      LOG.log(Level.DEBUG, "message " + gid + " is left to its check-back: " + e.getMessage());
    }
  }

  @Override
  public RuntimeException alreadyCommitted(String gid) {
    return new AlreadyCommittedException(
        builder.gid, "", isStart ? new PendingStart(builder.client, builder.gid, gid, true) : null);
  }

  @Override
  public RuntimeException outcomeUnknown(Exception cause) {
    return new OutcomeUnknownException(
        "the transaction of " + builder.gid + " may have committed. A retry with that id tells",
        cause);
  }

  private static ObjectNode bodyOf(String gid) {
    return Json.object().put("gid", gid).put("trans_type", "msg");
  }
}
