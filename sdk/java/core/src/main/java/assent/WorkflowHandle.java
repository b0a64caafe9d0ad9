package assent;

import assent.RejectedException.Reason;
import assent.internal.Checks;
import assent.internal.Deadline;
import assent.internal.Http;
import assent.internal.Json;
import assent.internal.Values;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * Reaches one workflow. It is thread-safe.
 *
 * @param <R> the type of its result
 */
public final class WorkflowHandle<R> {
  private static final long POLL_PAUSE_MS = 10;
  private static final long POLL_PAUSE_MS_MAX = 2_000;
  private static final Duration HELD_MIN = Duration.ofSeconds(1);

  /** What a rollback can undo. In every case the workflow takes no further step. */
  public enum Cancellation {
    /** No pivot is in its way. */
    ACCEPTED,
    /** It waits for a pivot's outcome, or after {@code cancel} for a stopping point. */
    PENDING,
    /** A pivot has succeeded, so it and the steps before it stay. */
    TOO_LATE
  }

  private final AssentClient client;
  private final Workflow<?, R> workflow;
  private final String gid;
  private final String query;

  /** It is null unless the handle comes from {@link WorkflowStart#startOnCommit}. */
  private final PendingStart start;

  WorkflowHandle(AssentClient client, Workflow<?, R> workflow, String gid, PendingStart start) {
    this.start = start;
    this.client = client;
    this.workflow = workflow;
    this.gid = Checks.gid(gid);
    query = "queryWorkflow?gid=" + Http.escape(gid);
  }

  public String gid() {
    return gid;
  }

  /**
   * Returns whether {@link WorkflowStart#startOnCommit} has found that an earlier transaction had
   * committed, so that its function did not run.
   */
  public boolean isRepeat() {
    return start != null && start.isRepeat;
  }

  /** Does not wait for the end. */
  public WorkflowStatus status() {
    awaitStart();
    try {
      JsonNode view = checked(client.cluster.get(query));
      return WorkflowStatus.of(State.of(view.path("status").asText()), view);
    } catch (ClusterError e) {
      if (!e.code.startsWith("ALREADY_")) {
        throw ofRead(e, false);
      }
      return WorkflowStatus.of(
          e.code.equals("ALREADY_SUCCEEDED") ? State.SUCCEEDED : State.FAILED, Json.object());
    }
  }

  /**
   * Waits for the end, and returns the result.
   *
   * @throws RolledBackException if the workflow has failed, and is undone
   * @throws EffectsRemainException if it has failed, and steps of it stand
   * @throws OutcomeUnknownException if it has not ended in time. It goes on.
   */
  public R result(Duration wait) {
    JsonNode view =
        await("", wait, WorkflowHandle::hasEnded)
            .orElseThrow(
                () -> new OutcomeUnknownException("workflow " + gid + " has not ended yet", null));
    if (view.path("status").asText().equals("succeed")) {
      return decode(
          view.path("result").asText(), workflow.resultType(), "has succeeded, but its result");
    }
    JsonNode why = view.path("failure");
    Failure failure =
        new Failure(
            gid,
            why.path("kind").asText(),
            why.path("step").asText(),
            why.path("reason").asText(),
            0,
            "",
            Json.list(view.path("committed"), JsonNode::asText),
            Failure.effectsIn(why));
    throw why.path("outcome").asText().equals("none")
        ? new RolledBackException(failure)
        : new EffectsRemainException(failure);
  }

  /** Returns the workflow's last progress, if it has reported any. It does not wait. */
  public <P> Optional<Progress<P>> progress(Class<P> type) {
    awaitStart();
    try {
      return progressIn(checked(client.cluster.get(query)), type, 0);
    } catch (ClusterError e) {
      throw ofRead(e, false);
    }
  }

  /**
   * Waits for progress that is newer than {@code afterVersion}, which is 0 at first. Versions in
   * between may be skipped.
   *
   * @return nothing if the workflow has ended without newer progress, or if {@code wait} is over.
   *     {@link #status} tells which.
   */
  public <P> Optional<Progress<P>> awaitProgress(Class<P> type, long afterVersion, Duration wait) {
    Checks.require(afterVersion >= 0, "afterVersion must not be negative");
    return await(
            "&progress_after=" + afterVersion,
            wait,
            view -> hasEnded(view) || view.path("progress").path("version").asLong() > afterVersion)
        .flatMap(view -> progressIn(view, type, afterVersion));
  }

  /**
   * Sends a signal, which may come before the workflow waits for it. One that arrives once can be
   * sent again with the same data.
   *
   * @throws RejectedException if it comes too late, or was sent before with other data
   * @throws IllegalArgumentException if it has a number that a double cannot hold
   */
  public <T> void signal(Signal<T> signal, T data) {
    send(signal, data, null);
  }

  /**
   * Sends a repeatable signal that counts once for its id, so that this call can be retried.
   *
   * @throws RejectedException if it comes too late, or its id was sent before with other data
   */
  public <T> void signal(RepeatableSignal<T> signal, T data, String id) {
    send(signal.signal, data, Checks.text(id, "id"));
  }

  /**
   * Ends the workflow. After a pivot, that waits until the workflow would pay again, and a workflow
   * that returns first succeeds. {@link #result} waits for its end.
   *
   * @throws RejectedException if the workflow has succeeded
   */
  public Cancellation cancel(String reason) {
    return requestCancel("abort", Json.object().put("trans_type", "workflow"), reason);
  }

  /**
   * Cancels all or nothing: the workflow rolls back, or it runs on if it or a child has passed a
   * pivot. While a pivot is in doubt, the cluster keeps the request, and that outcome decides.
   */
  public Cancellation tryCancel(String reason) {
    return requestCancel("tryCancelWorkflow", Json.object(), reason);
  }

  private Cancellation requestCancel(String route, ObjectNode body, String reason) {
    awaitStart();
    try {
      // The gid may belong to another workflow.
      checked(client.cluster.get(query));
      body.put("gid", gid);
      body.put("rollback_reason", reason.isEmpty() ? "cancelled" : "cancelled: " + reason);
      return switch (client.cluster.post(route, body).path("cancellation").asText()) {
        case "" -> Cancellation.ACCEPTED;
        case "too_late" -> Cancellation.TOO_LATE;
        default -> Cancellation.PENDING;
      };
    } catch (ClusterError e) {
      throw e.toException();
    }
  }

  private void awaitStart() {
    if (start != null) {
      start.await(Deadline.after(client.cluster.totalTimeout()));
    }
  }

  private <T> void send(Signal<T> signal, T data, String id) {
    awaitStart();
    ObjectNode body =
        signal
            .toJson(Values.encode(client.codec, data, "signal"), id)
            .put("gid", gid)
            .put("workflow", workflow.name())
            .put("knows_generations", true);
    try {
      State.of(client.cluster.post("signalWorkflow", body).path("status").asText());
    } catch (ClusterError e) {
      throw e.toException();
    }
  }

  /** The first request does not wait, so that even a short {@code wait} finds an ended workflow. */
  private Optional<JsonNode> await(
      String parameters, Duration wait, Predicate<JsonNode> isAwaited) {
    Deadline deadline = Deadline.after(Checks.positive(wait, "wait"));
    if (start != null) {
      start.await(deadline);
    }
    JsonNode view = null;
    try {
      view = checked(client.cluster.get(query));
      for (long pause = 0; !isAwaited.test(view); ) {
        if (!deadline.pause(Math.min(pause, deadline.left().toMillis() / 2))) {
          return Optional.empty();
        }
        Deadline held = Deadline.after(HELD_MIN);
        view = checked(client.cluster.poll(query + "&wait=true" + parameters, query, deadline));
        // An overloaded node holds no poll.
        pause =
            held.left().isZero()
                ? 0
                : Math.min(POLL_PAUSE_MS_MAX, Math.max(POLL_PAUSE_MS, 2 * pause));
      }
      return Optional.of(view);
    } catch (ClusterError e) {
      if (view != null && e.reason == Reason.UNAVAILABLE && deadline.left().isZero()) {
        return Optional.empty();
      }
      throw ofRead(e, view != null);
    }
  }

  /** A failed read must not be taken for a workflow that has done nothing. */
  private AssentException ofRead(ClusterError e, boolean wasFound) {
    // A workflow that has started on commit has run, even if the cluster has forgotten it.
    boolean isAbsent =
        start == null
            && !wasFound
            && (e.reason == Reason.NOT_FOUND || e.reason == Reason.GID_TAKEN);
    return e.withUnknown(!isAbsent && !e.code.equals("ALREADY_ROLLED_BACK")).toException();
  }

  private JsonNode checked(JsonNode view) throws ClusterError {
    State.of(view.path("status").asText());
    String name = view.path("workflow").asText();
    if (!name.equals(workflow.name())) {
      throw new ClusterError(
          200,
          "OTHER_WORKFLOW",
          Reason.GID_TAKEN,
          false,
          "the gid "
              + gid
              + " belongs to the workflow "
              + name
              + ", and not to "
              + workflow.name());
    }
    return view;
  }

  private static boolean hasEnded(JsonNode view) {
    return view.path("status").asText().matches("succeed|failed");
  }

  private <P> Optional<Progress<P>> progressIn(JsonNode view, Class<P> type, long afterVersion) {
    long version = view.path("progress").path("version").asLong();
    if (version <= afterVersion) {
      return Optional.empty();
    }
    return Optional.of(
        new Progress<>(
            decode(view.path("progress").path("data").asText(), type, "has progress that"),
            version));
  }

  @SuppressWarnings("unchecked")
  private <T> T decode(String json, Class<T> type, String what) {
    try {
      return json.isEmpty() || type == Void.class ? null : (T) client.codec.decode(json, type);
    } catch (IllegalArgumentException e) {
      throw new IllegalStateException(
          "workflow " + gid + " " + what + " cannot be read: " + e.getMessage(), e);
    }
  }
}
