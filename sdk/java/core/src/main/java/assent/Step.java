package assent;

import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Values;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.ArrayList;
import java.util.List;

/** A step of a saga or a message. It is read when it is added, so later changes have no effect. */
public final class Step {
  private final ObjectNode fields = Json.object();
  private final Object payload;
  private Idempotency idempotency;
  final List<String> after = new ArrayList<>();

  private Step(String action, Object payload) {
    fields.put("action", Checks.text(action, "the action's URL"));
    this.payload = payload;
  }

  /** The payload is sent as JSON, to the action and to its compensation. */
  public static Step of(String actionUrl, Object payload) {
    return new Step(actionUrl, payload);
  }

  /** Returns the step of a message that goes to all subscribers of a topic. */
  public static Step toTopic(String topic, Object payload) {
    return new Step("topic://" + Checks.text(topic, "topic"), payload);
  }

  /** Sets the URL that undoes the action. */
  public Step compensate(String url) {
    fields.put("compensate", Checks.text(url, "the compensation's URL"));
    return this;
  }

  /** Says that a rollback leaves the action as it is. */
  public Step withoutCompensation() {
    fields.put("compensate", "");
    return this;
  }

  /** Says that the action has no effect. */
  public Step readOnly() {
    fields.put("read_only", true);
    return this;
  }

  /**
   * Says that the action cannot be undone, so after its success the saga only goes forward. Without
   * {@link #usesBarrier} or {@link #idempotency} it is sent at most once
   * (docs/reference/pivots.md).
   */
  public Step pivot() {
    fields.put("pivot", true);
    return this;
  }

  /** Says that the service of a pivot has a barrier, so that the call may be repeated. */
  public Step usesBarrier() {
    fields.put("barrier", true);
    return this;
  }

  /** Replaces {@link TransactionBuilder#requireReceipt} for the action and its compensation. */
  public Step requireReceipt(boolean isRequired) {
    fields.put(TransactionBuilder.RECEIPT, isRequired);
    return this;
  }

  /** Sets what operators, a {@link Failure} and later steps call it. */
  public Step name(String name) {
    fields.put("name", Checks.text(name, "name"));
    return this;
  }

  public Step header(String name, String value) {
    fields.withObjectProperty("headers").put(name, Checks.text(value, name));
    return this;
  }

  /** Names the earlier steps of a concurrent saga that must succeed first. */
  public Step after(String... names) {
    after.addAll(List.of(names));
    return this;
  }

  /**
   * Adds a field to the payload: the value at a JSON Pointer in the response of an earlier step.
   */
  public Step input(String field, String step, String pointer) {
    return reference("inputs", field, Checks.text(step, "step"), pointer);
  }

  /** Adds a field for the compensation, from its action's response. It is null if that was lost. */
  public Step compensateInput(String field, String pointer) {
    return reference("compensate_inputs", field, "", pointer);
  }

  /** Sets what the responses of the action and its compensation mean. */
  public Step outcome(OutcomeRule rule) {
    fields.set("outcome", rule.json());
    return this;
  }

  /** Replaces {@link #outcome} for the compensation. */
  public Step compensateOutcome(OutcomeRule rule) {
    fields.set("compensate_outcome", rule.json());
    return this;
  }

  /**
   * Says that the service is a provider with idempotency keys, and without a barrier. The step then
   * needs an {@link #outcome}, and with a compensation a {@link #compensateOutcome}.
   */
  public Step idempotency(Idempotency value) {
    idempotency = value;
    return this;
  }

  private Step reference(String group, String field, String step, String pointer) {
    Checks.require(
        !step.contains("/") && (pointer.isEmpty() || pointer.startsWith("/")),
        "an input needs a step's name without a slash, and a JSON Pointer such as /id");
    fields.withObjectProperty(group).put(field, step + pointer);
    return this;
  }

  String action() {
    return fields.path("action").asText();
  }

  boolean has(String field) {
    return fields.has(field);
  }

  /** Its options are objects and booleans, which dtm rejects instead of ignoring them. */
  ObjectNode addTo(ObjectNode transaction, JsonCodec codec, boolean isForHandler) {
    String text = Values.encodePayload(codec, payload, isForHandler && idempotency == null);
    ObjectNode step = fields.deepCopy();
    if (idempotency != null) {
      idempotency.addTo(step, codec);
      requireProof(step, "outcome", "outcome");
      if (!step.path("compensate").asText().isEmpty()) {
        requireProof(step, "compensate_outcome", "compensateOutcome");
      }
    }
    transaction.withArrayProperty("steps").add(step);
    transaction.withArrayProperty("payloads").add(text);
    return step;
  }

  /** The cluster takes any 2xx of a provider for a success, and no rule that lists statuses. */
  private static void requireProof(ObjectNode step, String field, String method) {
    JsonNode rule = step.path(field);
    Checks.require(
        rule.has("field") || rule.has("success"),
        "a call with an idempotency key must say what its success looks like, because a gateway"
            + " can send an error with the status 200. Add "
            + method
            + "(OutcomeRule.create().field(…)), or successOnAny2xx() if the response has no such"
            + " field");
    if (rule.equals(OutcomeRule.create().successOnAny2xx().json())) {
      step.remove(field);
    }
  }
}
