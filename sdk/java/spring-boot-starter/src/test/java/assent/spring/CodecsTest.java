package assent.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.JsonCodec;
import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonInclude.Include;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.databind.PropertyNamingStrategies;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.json.JsonMapper;
import com.fasterxml.jackson.datatype.jsr310.JavaTimeModule;
import java.math.BigDecimal;
import java.time.LocalDate;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Named;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.beans.factory.support.StaticListableBeanFactory;
import org.springframework.util.ClassUtils;

/** What a codec has written under a mapper's common options, it reads back. */
class CodecsTest {
  private static final List<Include> INCLUSIONS =
      List.of(Include.ALWAYS, Include.NON_NULL, Include.NON_EMPTY, Include.NON_DEFAULT);
  private static final int VALUES = 100;

  record Line(String itemName, int unitCount) {}

  @JsonInclude(Include.NON_DEFAULT)
  record Fee(long feeCents, boolean waived) {}

  record Payment(
      @JsonAlias("amount") long totalCents,
      @JsonProperty("tip") int tipCents,
      double taxRate,
      boolean captured,
      BigDecimal exchangeRate,
      String couponCode,
      LocalDate arrivalDay,
      Fee fee,
      Set<Line> lines) {}

  record Amount(long cents) {}

  static List<Named<JsonCodec>> codecs() {
    List<Named<JsonCodec>> codecs = new ArrayList<>();
    for (Include inclusion : INCLUSIONS) {
      for (var naming :
          List.of(
              PropertyNamingStrategies.LOWER_CAMEL_CASE,
              PropertyNamingStrategies.SNAKE_CASE,
              PropertyNamingStrategies.KEBAB_CASE)) {
        for (boolean hasTimestamps : List.of(false, true)) {
          JsonMapper mapper =
              JsonMapper.builder()
                  .addModule(new JavaTimeModule())
                  .defaultPropertyInclusion(JsonInclude.Value.construct(inclusion, inclusion))
                  .propertyNamingStrategy(naming)
                  .configure(SerializationFeature.WRITE_DATES_AS_TIMESTAMPS, hasTimestamps)
                  .build();
          String name = inclusion + " " + naming.getClass().getSimpleName() + " " + hasTimestamps;
          codecs.add(Named.of(name, JsonCodec.jackson(mapper)));
        }
      }
      if (ClassUtils.isPresent("tools.jackson.databind.json.JsonMapper", null)) {
        codecs.add(Named.of(inclusion + " of Jackson 3", OfJackson3.codec(inclusion)));
      }
    }
    return codecs;
  }

  /** Spring Boot 3 lacks its classes. */
  private static final class OfJackson3 {
    static JsonCodec codec(Include inclusion) {
      StaticListableBeanFactory beans = new StaticListableBeanFactory();
      beans.addBean(
          "mapper",
          tools.jackson.databind.json.JsonMapper.builder()
              .changeDefaultPropertyInclusion(given -> given.withValueInclusion(inclusion))
              .propertyNamingStrategy(tools.jackson.databind.PropertyNamingStrategies.SNAKE_CASE)
              .build());
      return Jackson3Codec.of(beans);
    }
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void aValueIsReadAsItWasWritten(JsonCodec codec) {
    Random random = new Random(1);
    for (int at = 0; at < VALUES; at++) {
      Payment payment = paymentOf(random);
      assertEquals(payment, codec.decode(codec.encode(payment), Payment.class));
    }
    assertNull(codec.decode(codec.encode(null), Payment.class));
  }

  @ParameterizedTest
  @MethodSource("codecs")
  void noAmountIsMadeUpThatTheMapperWouldHaveWritten(JsonCodec codec) {
    assertThrows(
        IllegalArgumentException.class, () -> codec.decode("{\"cents\":null}", Amount.class));
    if (!codec.encode(new Amount(0)).equals("{}")) {
      assertThrows(IllegalArgumentException.class, () -> codec.decode("{}", Amount.class));
      assertThrows(
          IllegalArgumentException.class, () -> codec.decode("[{\"cents\":1},{}]", Amount[].class));
    }
  }

  private static Payment paymentOf(Random random) {
    return new Payment(
        random.nextBoolean() ? 0 : random.nextLong(),
        random.nextInt(2),
        random.nextInt(2) * 0.19,
        random.nextBoolean(),
        BigDecimal.valueOf(1 + random.nextInt(2_000), 2),
        random.nextBoolean() ? null : "é😀",
        LocalDate.ofEpochDay(1 + random.nextInt(30_000)),
        random.nextBoolean() ? null : new Fee(random.nextInt(2), random.nextBoolean()),
        Stream.generate(() -> new Line("item " + random.nextInt(9), random.nextInt(2)))
            .limit(1 + random.nextInt(3))
            .collect(Collectors.toSet()));
  }
}
