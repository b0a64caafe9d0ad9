package assent;

import com.fasterxml.jackson.databind.ObjectMapper;
import java.lang.reflect.Type;

/** Converts payloads, results, inputs and signals. It must be thread-safe, and round no number. */
public interface JsonCodec {
  /**
   * Returns JSON text.
   *
   * @throws IllegalArgumentException if the value has no JSON form
   */
  String encode(Object value);

  /**
   * Returns an instance of {@code type}, or null for JSON's null.
   *
   * @throws IllegalArgumentException if the text does not fit. Operators see its message, so that
   *     should not quote the text.
   */
  Object decode(String json, Type type);

  /** Returns the default codec: Jackson 2, with {@code java.time} as ISO 8601 text. */
  static JsonCodec jackson() {
    return Jackson2Codec.DEFAULT;
  }

  /**
   * Returns a codec with the modules and naming of this mapper. Whatever its settings are, a
   * fraction does not fit an integer, null does not fit a primitive, an untyped fraction is a
   * {@code BigDecimal}, and unknown fields are ignored. A primitive of a record may be missing only
   * if this mapper omits its default value too.
   */
  static JsonCodec jackson(ObjectMapper mapper) {
    return new Jackson2Codec(mapper);
  }
}
