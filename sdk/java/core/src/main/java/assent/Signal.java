package assent;

import assent.internal.Attempt;
import assent.internal.CanonicalJson;
import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Names;
import com.fasterxml.jackson.databind.node.ObjectNode;

/**
 * Declares a signal of a workflow. Its name and its kind must be those of the workers' definition.
 *
 * @param <T> the type of its data
 */
public record Signal<T>(String name, Class<T> type, boolean isRepeatable) {
  public Signal {
    Checks.require(
        name.matches(Names.SIGNAL),
        "a signal's name is a letter, then at most 99 letters, digits and _ . : -");
  }

  /** Declares a signal that arrives at most once. */
  public static <T> Signal<T> once(String name, Class<T> type) {
    return new Signal<>(name, type, false);
  }

  /**
   * Declares a signal that can arrive many times.
   *
   * @deprecated Use {@link RepeatableSignal}, which requires an id. Without one, a handler's retry
   *     that skips a signal takes the next equal one for it.
   */
  @Deprecated
  public static <T> Signal<T> repeatable(String name, Class<T> type) {
    return new Signal<>(name, type, true);
  }

  /**
   * Tells several signals of one kind apart, such as the approvals of two people. The key may be
   * any text.
   */
  public Signal<T> withKey(String key) {
    return new Signal<>(Names.keyedSignal(name, key), type, isRepeatable);
  }

  /** A repeatable one always gets an id, so that the client's own retries do not send it twice. */
  ObjectNode toJson(String gid, String data, String id) {
    Checks.require(id == null || isRepeatable, "only a repeatable signal takes an id");
    if (id != null) {
      Attempt.usesId(id);
    }
    ObjectNode fields = Json.object().put("data", CanonicalJson.ofSignal(data));
    return isRepeatable
        ? fields
            .put("name", name + "#")
            .put("id", id == null ? Attempt.nextSignalId(gid, name) : id)
        : fields.put("name", name);
  }
}
