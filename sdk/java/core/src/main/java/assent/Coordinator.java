package assent;

import assent.RejectedException.Reason;
import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Http;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.lang.System.Logger.Level;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Prepares, submits and aborts. The cluster refuses the retry of a decided transaction, and a
 * waiting submit that does not succeed at once, so only its record tells what a 409 means.
 */
final class Coordinator {
  private static final System.Logger LOG = System.getLogger("assent");
  private static final int REASON_MAX = 250;

  // Anchored, so that a participant's text cannot match.
  private static final Pattern WAS_THERE =
      Pattern.compile("^current status '(succeed|submitted)', cannot ");

  private final Cluster cluster;

  Coordinator(Cluster cluster) {
    this.cluster = cluster;
  }

  Coordinator within(Duration timeout) {
    return new Coordinator(cluster.within(timeout));
  }

  Optional<Transaction> query(String gid) throws ClusterError {
    JsonNode response = queryResponse(gid);
    return response.path("transaction").isNull()
        ? Optional.empty()
        : Optional.of(new Transaction(response));
  }

  JsonNode queryResponse(String gid) throws ClusterError {
    return cluster.get("query?gid=" + Http.escape(gid));
  }

  /** Requires dtm_result, because any server can respond with 200. */
  JsonNode send(String route, JsonNode body) throws ClusterError {
    JsonNode response = cluster.post(route, body);
    if (!response.path("dtm_result").asText().equals("SUCCESS")) {
      throw ClusterError.malformed("its dtm_result is not SUCCESS");
    }
    return response;
  }

  /**
   * Returns false if an earlier call has prepared and submitted the same message. Any other repeat
   * of a decided transaction throws what has become of it.
   */
  boolean prepare(ObjectNode body) {
    String gid = body.get("gid").asText();
    // A TCC registers its branches after the prepare, so that has no content to compare.
    boolean isMessage = body.has("steps");
    String advice = isMessage ? "" : Tcc.ADVICE_AFTER_CANCEL;
    try {
      send("prepare", body);
      return true;
    } catch (ClusterError e) {
      if (e.status != 409) {
        throw switch (e.code) {
          case "ALREADY_SUCCEEDED" -> new AlreadyCommittedException(gid, e.code);
          case "ALREADY_ROLLED_BACK" ->
              new RolledBackException(gid, "only its gid is remembered", e.code, advice);
          default -> e.toException();
        };
      }
      Transaction found = find(gid).orElseThrow(() -> e.withUnknown(true).toException());
      if (differs(body, found) || isMessage && e.reason == Reason.GID_TAKEN) {
        throw e.asTaken(gid, "it belongs to a " + found.type() + " with other content")
            .toException();
      }
      if (found.state().rollsBack() && !found.hasEffects()) {
        throw new RolledBackException(found.failure().orElseThrow(), "", advice);
      }
      if (found.state() == State.FAILED) {
        throw new EffectsRemainException(found.failure().orElseThrow());
      }
      // A message without a check-back had no local transaction.
      if (!isDone(body, found) || isMessage && found.field("query_prepared").asText().isEmpty()) {
        throw e.withUnknown(true).toException();
      }
      if (isMessage && isComplete(body, found)) {
        return false;
      }
      throw new AlreadyCommittedException(gid, e.code);
    }
  }

  void submit(ObjectNode body) throws ClusterError {
    try {
      send("submit", body);
    } catch (ClusterError e) {
      Transaction found = recordAfter(e, body);
      boolean isSame = isComplete(body, found);
      if (!isSame
          && !e.isUnknown
          && found.type().equals("saga")
          && WAS_THERE.matcher(e.getMessage()).find()) {
        throw e.asTaken(found.gid(), "it was used before, and its content cannot be compared");
      }
      if (!isSame || !isDone(body, found)) {
        throw e.withUnknown(!found.state().rollsBack() || found.hasEffects());
      }
    }
  }

  /**
   * Submits a TCC or a message whose local effects exist already. Any failure but a 409 leaves
   * their outcome unknown.
   */
  void submitPrepared(ObjectNode body) {
    try {
      submit(body);
    } catch (ClusterError e) {
      throw (e.status == 409 ? e : e.withUnknown(true)).toException();
    }
  }

  /**
   * Aborts a TCC, and returns if the caller may rethrow {@code cause}. If the abort fails, the
   * cluster's timeout decides.
   */
  void abortAfter(ObjectNode body, Throwable cause) {
    String gid = body.get("gid").asText();
    String outcome;
    try {
      JsonNode abort =
          body.deepCopy().put("rollback_reason", Checks.cut(cause.toString(), REASON_MAX));
      // dtm states none, but every try has a cancel.
      outcome = send("abort", abort).path("outcome").asText("none");
    } catch (ClusterError e) {
      Optional<Transaction> found = e.status == 409 ? find(gid) : Optional.empty();
      if (found.filter(one -> one.state().goesForward()).isPresent()
          || WAS_THERE.matcher(e.getMessage()).find()) {
        throw new OutcomeUnknownException(
            "another call has submitted " + gid + ", although this one got " + cause, cause);
      }
      outcome =
          found
              .filter(one -> one.state().rollsBack())
              .map(one -> one.hasEffects() ? "unknown" : "none")
              .orElse(e.outcome);
      if (outcome.isEmpty()) {
        // Rethrown, these would say that nothing was done.
        if (Attempt.mayRepeat(gid) || cause instanceof RejectedException) {
          throw new OutcomeUnknownException(
              "the abort of " + gid + " has failed, so a retry may commit it, after " + cause,
              e.code,
              e.reason == Reason.UNAVAILABLE,
              cause);
        }
        LOG.log(
            Level.WARNING,
            "the abort of " + gid + " has failed, so its timeout decides: " + e.getMessage());
      }
    }
    if (outcome.equals("unknown")) {
      throw new OutcomeUnknownException("effects of " + gid + " may remain, after " + cause, cause);
    }
  }

  /** Returns the record that explains a 409, unless that is missing or has other content. */
  private Transaction recordAfter(ClusterError e, ObjectNode body) throws ClusterError {
    String gid = body.get("gid").asText();
    if (e.status != 409) {
      throw e;
    }
    if (e.reason == Reason.GID_TAKEN) {
      throw e.asTaken(gid, e.getMessage());
    }
    Transaction found = find(gid).orElseThrow(() -> e.withUnknown(!e.outcome.equals("none")));
    if (differs(body, found)) {
      throw e.asTaken(gid, "it belongs to a " + found.type() + " with other content");
    }
    return found;
  }

  /** Returns nothing also if the query fails. */
  Optional<Transaction> find(String gid) {
    try {
      return query(gid);
    } catch (ClusterError e) {
      return Optional.empty();
    }
  }

  private static boolean isDone(JsonNode body, Transaction found) {
    return found.state() == State.SUCCEEDED
        || found.state() == State.RUNNING && !body.has("wait_result");
  }

  /** The record lacks steps and payloads that are too large for the response. */
  private static boolean isComplete(JsonNode body, Transaction found) {
    return !body.has("steps")
        || found.field("steps").isArray() && found.field("payloads").isArray();
  }

  /** Compares only the work, because a retry may have other options. */
  private static boolean differs(JsonNode body, Transaction found) {
    if (!body.get("trans_type").asText().equals(found.type())) {
      return true;
    }
    JsonNode steps = found.field("steps");
    JsonNode payloads = found.field("payloads");
    return body.has("steps")
        && (payloads.isArray() && !payloads.equals(body.get("payloads"))
            || steps.isArray()
                && !Json.list(steps, Coordinator::workOf)
                    .equals(Json.list(body.get("steps"), Coordinator::workOf)));
  }

  private static List<Object> workOf(JsonNode step) {
    return List.of(
        step.path("action").asText(),
        step.path("compensate").asText(),
        inputsOf(step.path("inputs")),
        inputsOf(step.path("compensate_inputs")));
  }

  /** The record has them as JSON text. */
  private static JsonNode inputsOf(JsonNode inputs) {
    JsonNode fields = inputs.isTextual() ? Json.parse(inputs.asText()) : inputs;
    return fields.isObject() ? fields : Json.object();
  }
}
