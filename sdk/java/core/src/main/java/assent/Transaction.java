package assent;

import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** The cluster's record of a gid, at the time of a query. */
public final class Transaction {
  private final JsonNode record;
  private final JsonNode branches;
  private final State state;

  Transaction(JsonNode response) throws ClusterError {
    record = response.path("transaction");
    branches = response.path("branches");
    state = State.of(record.path("status").asText());
  }

  public String gid() {
    return record.path("gid").asText();
  }

  /** Returns {@code saga}, {@code tcc}, {@code msg}, {@code xa} or {@code workflow}. */
  public String type() {
    return record.path("trans_type").asText();
  }

  public State state() {
    return state;
  }

  /** Returns what must happen next, for people. */
  public String waitingFor() {
    return record.path("waiting_for").asText();
  }

  /** Returns the error of the branch that blocks it, or an empty text. */
  public String lastError() {
    return record.path("last_error").asText();
  }

  /** Returns why it has failed or is being rolled back. */
  public Optional<Failure> failure() {
    if (!state.rollsBack()) {
      return Optional.empty();
    }
    String reason = record.path("rollback_reason").asText();
    List<JsonNode> refused =
        Json.list(branches, branch -> branch).stream()
            .filter(
                branch ->
                    branch.path("op").asText().equals("action")
                        && branch.path("status").asText().equals("failed"))
            .toList();
    // Several steps of a concurrent saga can refuse. The reason names the one that decided.
    JsonNode step =
        refused.stream()
            .filter(
                branch ->
                    reason.startsWith("url:" + branch.path("url").asText() + " return failed:"))
            .findFirst()
            .orElse(refused.isEmpty() ? Json.object() : refused.get(0));
    String name = step.path("name").asText();
    return Optional.of(
        new Failure(
            gid(),
            reason.startsWith("force stopped by ")
                ? "stopped"
                : refused.isEmpty() ? "failed" : "refused",
            name.isEmpty() ? step.path("branch_id").asText() : name,
            reason.replaceFirst(" FAILURE$", ""),
            step.path("response_status").asInt(),
            step.path("response_body").asText(),
            List.of(),
            Failure.effectsIn(record)));
  }

  /** Returns whether anything may remain after the rollback. dtm does not say. */
  boolean hasEffects() {
    List<String> omitted = Json.list(record.path("omitted"), JsonNode::asText);
    if (!record.path("not_undone").isEmpty() || omitted.contains("not_undone")) {
      return true;
    }
    return record.has("outcome")
        ? !record.get("outcome").asText().equals("none")
        : !omitted.isEmpty() || hasUncompensatedBranch();
  }

  private boolean hasUncompensatedBranch() {
    Set<JsonNode> compensated = new HashSet<>();
    for (JsonNode row : branches) {
      // A forced stop ends a transaction without its compensations.
      if (row.path("op").asText().matches("compensate|cancel|rollback")
          && !row.path("url").asText().isEmpty()
          && (state != State.FAILED || row.path("status").asText().equals("succeed"))) {
        compensated.add(row.path("branch_id"));
      }
    }
    boolean isSequential = type().equals("saga") && record.path("custom_data").asText().isEmpty();
    for (JsonNode row : branches) {
      if (row.path("op").asText().matches("action|confirm|commit")) {
        String status = row.path("status").asText();
        boolean mayHaveRun =
            type().equals("msg") ? status.equals("succeed") : !status.equals("failed");
        if (mayHaveRun && !compensated.contains(row.path("branch_id"))) {
          return true;
        }
        if (isSequential && status.equals("failed")) {
          break;
        }
      }
    }
    return false;
  }

  JsonNode field(String name) {
    return record.path(name);
  }
}
