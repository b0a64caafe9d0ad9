package assent;

import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Values;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Arrays;

/**
 * The options of a step at a provider that has idempotency keys. The cluster makes the keys. The
 * step's outcome says what a success is, and only the errors in {@link #refusedBy} are refusals
 * (docs/reference/payments.md).
 */
public final class Idempotency {
  private final ObjectNode ofKey = Json.object();
  private final ObjectNode ofStep = Json.object();
  private Object compensatePayload;

  private Idempotency() {}

  /**
   * Sends the key in {@code Idempotency-Key}, and for each {@code {idempotency_key}} in a payload.
   */
  public static Idempotency key() {
    return new Idempotency();
  }

  public Idempotency header(String name) {
    ofKey.put("header", Checks.text(name, "header"));
    return this;
  }

  /** Sets how long the provider keeps a key. Past that, no call is repeated. Default: one day. */
  public Idempotency lifetime(Duration lifetime) {
    ofKey.put("lifetime_ms", Checks.positive(lifetime, "lifetime").toMillis());
    return this;
  }

  /** Takes POST (the default), PUT, PATCH or DELETE. */
  public Idempotency method(String method) {
    ofStep.put("method", Checks.text(method, "method"));
    return this;
  }

  public Idempotency compensateMethod(String method) {
    ofStep.put("compensate_method", Checks.text(method, "method"));
    return this;
  }

  /** Sends payloads as {@code application/x-www-form-urlencoded}. */
  public Idempotency formEncoded() {
    ofStep.put("encoding", "form");
    return this;
  }

  /** Replaces the action's payload for the compensation. */
  public Idempotency compensatePayload(Object payload) {
    compensatePayload = payload;
    return this;
  }

  /**
   * Lists statuses that prove that nothing was done. Some, such as 400, refuse only a first
   * attempt.
   */
  public Idempotency refusedBy(int... statuses) {
    Arrays.stream(statuses).forEach(ofStep.withArrayProperty("refused_by")::add);
    return this;
  }

  /** Lets a status refuse any attempt if the body has one of these values at the JSON Pointer. */
  public Idempotency refusedBy(int status, String pointer, Object... values) {
    ofStep.withArrayProperty("refused_by").add(response(status, pointer, values));
    return this;
  }

  /** Counts such an error as the compensation's success. */
  public Idempotency alreadyUndone(int status, String pointer, Object... values) {
    ofKey.withArrayProperty("already_undone").add(response(status, pointer, values));
    return this;
  }

  /**
   * Has a rollback ask this URL by GET, instead of repeating an action whose outcome is unknown.
   * {@code {idempotency_key}} in it stands for the action's key.
   */
  public Idempotency lookup(String url) {
    ofKey.withObjectProperty("lookup").put("url", Checks.text(url, "the lookup's URL"));
    return this;
  }

  /**
   * Is {@link #lookup(String)} for a search, whose match is at a JSON Pointer such as {@code
   * /data/0}.
   */
  public Idempotency lookup(String url, String resultPointer) {
    ofKey.withObjectProperty("lookup").put("result", resultPointer);
    return lookup(url);
  }

  private static ObjectNode response(int status, String pointer, Object... values) {
    return Json.object()
        .put("status", status)
        .put("path", pointer)
        .set("values", Json.tree(values));
  }

  void addTo(ObjectNode step, JsonCodec codec) {
    step.setAll(ofStep.deepCopy());
    step.putObject("idempotency").setAll(ofKey.deepCopy());
    if (compensatePayload != null) {
      step.put("compensate_payload", Values.encode(codec, compensatePayload, "compensatePayload"));
    }
  }
}
