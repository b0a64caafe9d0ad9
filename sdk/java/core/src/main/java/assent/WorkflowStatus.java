package assent;

import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Instant;
import java.util.List;
import java.util.Optional;

/**
 * How far a workflow has got (docs/reference/workflows.md).
 *
 * @param activity a word such as {@code running} or {@code waiting}, and empty after the end
 * @param pending what it waits for
 * @param waitingFor the same for people, such as "the signal approval"
 * @param error the last one of the step, compensation or callback that is being retried
 * @param committed the steps that a commit point or a pivot has made final
 * @param generation counts from 1, and grows when the workflow continues as new
 */
public record WorkflowStatus(
    State state,
    String activity,
    List<Pending> pending,
    boolean isCancelled,
    String waitingFor,
    String error,
    List<String> committed,
    int generation,
    List<UntakenSignal> untakenSignals) {

  /**
   * One thing that a workflow waits for. A text that does not apply is empty.
   *
   * @param kind a word such as {@code step}, {@code signal}, {@code sleep} or {@code provider}
   * @param gid that of a child or a parent
   */
  public record Pending(
      String kind, String name, String gid, Optional<Instant> until, int attempts, String error) {}

  /**
   * The accepted signals of one name that it has not received, and how many of them are invalid.
   */
  public record UntakenSignal(String name, int count, int rejected) {}

  static WorkflowStatus of(State state, JsonNode view) {
    return new WorkflowStatus(
        state == State.PREPARED ? State.RUNNING : state,
        view.path("activity").asText(),
        Json.list(view.path("pending"), WorkflowStatus::pendingOf),
        view.path("cancelled").asBoolean(),
        view.path("waiting_for").asText(),
        view.path("error").asText(),
        Json.list(view.path("committed"), JsonNode::asText),
        Math.max(1, view.path("generation").asInt()),
        Json.list(
            view.path("untaken_signals"),
            one ->
                new UntakenSignal(
                    one.path("name").asText(),
                    one.path("count").asInt(),
                    one.path("rejected").asInt())));
  }

  private static Pending pendingOf(JsonNode one) {
    Optional<Instant> until =
        Optional.ofNullable(one.get("until_ms")).map(time -> Instant.ofEpochMilli(time.asLong()));
    return new Pending(
        one.path("kind").asText(),
        one.path("name").asText(),
        one.path("gid").asText(),
        until,
        one.path("attempts").asInt(),
        one.path("error").asText());
  }
}
