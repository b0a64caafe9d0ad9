package assent;

import assent.internal.Attempt;
import assent.internal.CanonicalJson;
import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Names;
import com.fasterxml.jackson.databind.node.ObjectNode;

/**
 * Declares a signal that arrives at most once. Its name and its kind must be those of the workers'
 * definition. The other kind is {@link RepeatableSignal}.
 *
 * @param <T> the type of its data
 */
public record Signal<T>(String name, Class<T> type) {
  public Signal {
    Checks.require(
        name.matches(Names.SIGNAL),
        "a signal's name is a letter, then at most 99 letters, digits and _ . : -");
  }

  /** Declares a signal that arrives at most once. */
  public static <T> Signal<T> once(String name, Class<T> type) {
    return new Signal<>(name, type);
  }

  /**
   * Tells several signals of one kind apart, such as the approvals of two people. The key may be
   * any text.
   */
  public Signal<T> withKey(String key) {
    return new Signal<>(Names.keyedSignal(name, key), type);
  }

  /** {@code id} is that of a {@link RepeatableSignal}, and otherwise null. */
  ObjectNode toJson(String data, String id) {
    ObjectNode fields = Json.object().put("data", CanonicalJson.ofSignal(data));
    if (id == null) {
      return fields.put("name", name);
    }
    Attempt.usesId(id);
    return fields.put("name", name + "#").put("id", id);
  }
}
