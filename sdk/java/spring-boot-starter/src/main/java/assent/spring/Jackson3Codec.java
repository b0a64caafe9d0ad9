package assent.spring;

import assent.JsonCodec;
import assent.internal.OwnJson;
import java.lang.reflect.Type;
import org.springframework.beans.factory.BeanFactory;
import tools.jackson.core.JacksonException;
import tools.jackson.core.StreamWriteFeature;
import tools.jackson.databind.DeserializationFeature;
import tools.jackson.databind.ObjectReader;
import tools.jackson.databind.ObjectWriter;
import tools.jackson.databind.SerializationFeature;
import tools.jackson.databind.cfg.JsonNodeFeature;
import tools.jackson.databind.json.JsonMapper;

/** The mapper of Spring Boot 4, with the rules of {@link JsonCodec#jackson}. */
final class Jackson3Codec implements JsonCodec {
  private final ObjectReader reader;
  private final ObjectWriter writer;

  private Jackson3Codec(JsonMapper mapper) {
    reader =
        mapper
            .reader()
            .with(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
            .with(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .with(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
            .without(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
            .without(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .without(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES);
    writer =
        mapper
            .writer()
            .with(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS)
            .with(StreamWriteFeature.WRITE_BIGDECIMAL_AS_PLAIN)
            .without(SerializationFeature.INDENT_OUTPUT);
  }

  /** Returns null if the application has no such mapper. */
  static JsonCodec of(BeanFactory beans) {
    JsonMapper mapper = beans.getBeanProvider(JsonMapper.class).getIfAvailable();
    return mapper == null ? null : new Jackson3Codec(mapper);
  }

  @Override
  public String encode(Object value) {
    try {
      return writer.writeValueAsString(value);
    } catch (JacksonException e) {
      throw new IllegalArgumentException(
          "the value cannot be written as JSON: " + e.getOriginalMessage(), e);
    }
  }

  @Override
  public Object decode(String json, Type type) {
    ObjectReader typed = reader.forType(reader.typeFactory().constructType(type));
    try {
      return typed.readValue(json);
    } catch (JacksonException e) {
      ObjectReader lenient = typed.without(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES);
      return OwnJson.read(json, () -> lenient.readValue(json), this::encode)
          .orElseThrow(
              () ->
                  new IllegalArgumentException(
                      "it does not fit "
                          + type.getTypeName()
                          + (e.getPath().isEmpty() ? "" : " at " + e.getPathReference()),
                      e));
    }
  }
}
