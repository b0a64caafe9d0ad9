package assent.internal;

import com.fasterxml.jackson.databind.JsonNode;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;

/**
 * Reads the JSON of a mapper that omits default values. A missing primitive is otherwise rejected,
 * so that no amount is made up.
 */
public final class OwnJson {
  private OwnJson() {}

  /**
   * Returns the value that {@code readWithDefaults} gives, if the mapper would write that with no
   * more values and no fewer nulls than the text has.
   */
  public static Optional<Object> read(
      String json, Supplier<Object> readWithDefaults, Function<Object, String> write) {
    Map<String, Integer> surplus = new HashMap<>();
    Object value;
    try {
      value = readWithDefaults.get();
      count(Json.parse(write.apply(value)), "", 1, surplus);
    } catch (RuntimeException e) {
      return Optional.empty();
    }
    count(Json.parse(json), "", -1, surplus);
    return surplus.values().stream().anyMatch(count -> count > 0)
        ? Optional.empty()
        : Optional.ofNullable(value);
  }

  /** The items of an array share a path, because a set may be written in another order. */
  private static void count(JsonNode node, String path, int sign, Map<String, Integer> counts) {
    if (node.isObject()) {
      node.properties()
          .forEach(field -> count(field.getValue(), path + "/" + field.getKey(), sign, counts));
    } else if (node.isArray()) {
      node.forEach(item -> count(item, path, sign, counts));
    } else if (node.isNull()) {
      counts.merge("null" + path, -sign, Integer::sum);
    } else {
      counts.merge(path, sign, Integer::sum);
    }
  }
}
