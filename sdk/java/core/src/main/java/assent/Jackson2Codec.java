package assent;

import assent.internal.OwnJson;
import com.fasterxml.jackson.core.JsonGenerator;
import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.DeserializationFeature;
import com.fasterxml.jackson.databind.JsonMappingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.ObjectReader;
import com.fasterxml.jackson.databind.ObjectWriter;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.cfg.JsonNodeFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import java.lang.reflect.Type;

final class Jackson2Codec implements JsonCodec {
  static final JsonCodec DEFAULT =
      new Jackson2Codec(
          JsonMapper.builder()
              .addModule(new JavaTimeModule())
              .disable(
                  SerializationFeature.WRITE_DATES_AS_TIMESTAMPS,
                  SerializationFeature.WRITE_DURATIONS_AS_TIMESTAMPS)
              .build());

  private final ObjectReader reader;
  private final ObjectWriter writer;

  Jackson2Codec(ObjectMapper mapper) {
    reader =
        mapper
            .reader()
            .with(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS)
            .with(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
            .with(DeserializationFeature.FAIL_ON_TRAILING_TOKENS)
            .without(DeserializationFeature.ACCEPT_FLOAT_AS_INT)
            .without(DeserializationFeature.FAIL_ON_UNKNOWN_PROPERTIES)
            .without(JsonNodeFeature.STRIP_TRAILING_BIGDECIMAL_ZEROES);
    // A repeated submit must have the same bytes, and Map.of has another order in each JVM.
    writer =
        mapper
            .writer()
            .with(SerializationFeature.ORDER_MAP_ENTRIES_BY_KEYS)
            .with(JsonGenerator.Feature.WRITE_BIGDECIMAL_AS_PLAIN)
            .without(SerializationFeature.INDENT_OUTPUT);
  }

  @Override
  public String encode(Object value) {
    try {
      return writer.writeValueAsString(value);
    } catch (JsonProcessingException e) {
      throw new IllegalArgumentException(
          "the value cannot be written as JSON: " + e.getOriginalMessage(), e);
    }
  }

  @Override
  public Object decode(String json, Type type) {
    try {
      return reader.forType(type).readValue(json);
    } catch (JsonProcessingException e) {
      return OwnJson.read(json, () -> readWithDefaults(json, type), this::encode)
          .orElseThrow(() -> misfit(type, e));
    }
  }

  private Object readWithDefaults(String json, Type type) {
    try {
      return reader
          .without(DeserializationFeature.FAIL_ON_NULL_FOR_PRIMITIVES)
          .forType(type)
          .readValue(json);
    } catch (JsonProcessingException e) {
      throw misfit(type, e);
    }
  }

  private static IllegalArgumentException misfit(Type type, JsonProcessingException e) {
    String place =
        e instanceof JsonMappingException mapping && !mapping.getPath().isEmpty()
            ? " at " + mapping.getPathReference()
            : "";
    return new IllegalArgumentException("it does not fit " + type.getTypeName() + place, e);
  }
}
