package assent;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Values;
import com.fasterxml.jackson.annotation.JsonCreator;
import com.fasterxml.jackson.annotation.JsonIgnore;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.annotation.JsonValue;
import java.math.BigDecimal;
import java.time.OffsetDateTime;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;

class ChangedValuesTest {
  private static final JsonCodec CODEC = JsonCodec.jackson();
  private static final String HANDLER = "http://127.0.0.1:1/pay";
  private static final String FOREIGN = "http://127.0.0.1:2/pay";
  private static final AssentClient CLIENT =
      AssentClient.builder("http://127.0.0.1:1")
          .withoutReceipts(List.of("http://127.0.0.1:2"))
          .build();

  static class Line {
    public long cents = 500;
  }

  static class Deduction extends Line {}

  record Slip(List<Line> lines) {}

  record Sheet(Line[] lines) {}

  record Feed(@JsonIgnore Stream<String> source) {
    public List<String> getItems() {
      return source.toList();
    }
  }

  @JsonTypeInfo(use = JsonTypeInfo.Id.CLASS)
  static class Tagged {
    public long cents = 500;
  }

  static class TaggedDeduction extends Tagged {}

  record Price(long cents) {
    Price {
      cents *= 100;
    }
  }

  record Secret(String text) {
    @JsonCreator(mode = JsonCreator.Mode.DELEGATING)
    Secret {}

    @JsonValue
    String masked() {
      return "***";
    }
  }

  record Account(String comment, Secret iban) {}

  record Ordinary(
      String name, Set<String> tags, BigDecimal rate, OffsetDateTime at, Object any, Tagged line) {
    Ordinary {
      name = name.trim();
    }

    public String getNonce() {
      return UUID.randomUUID().toString();
    }
  }

  private static void add(String url, Object payload) {
    CLIENT.saga("g").add(Step.of(url, payload).withoutCompensation());
  }

  private static void assertStops(String text, Executable code) {
    String message = assertThrows(IllegalArgumentException.class, code).getMessage();
    assertTrue(message.contains(text), message);
  }

  @Test
  void aSubclassDoesNotBecomeItsBaseClass() {
    Slip slip = new Slip(List.of(new Line(), new Deduction()));
    assertStops(
        "payload.lines[] would come back as Line instead of Deduction", () -> add(HANDLER, slip));
    assertDoesNotThrow(() -> add(FOREIGN, slip));
  }

  @Test
  void aPriceIsNotConvertedTwice() {
    Price price = new Price(12);
    assertStops("payload.price.cents changes", () -> add(HANDLER, Map.of("price", price)));
    assertStops(
        "result.cents changes", () -> Values.checkStored(CODEC, CODEC.encode(price), Price.class));
    assertDoesNotThrow(() -> Values.checkStored(CODEC, CODEC.encode(price), Line.class));
    assertDoesNotThrow(() -> add(FOREIGN, price));
    Step keyed =
        Step.of(HANDLER, price)
            .withoutCompensation()
            .idempotency(Idempotency.key())
            .outcome(OutcomeRule.create().successOnAny2xx());
    assertDoesNotThrow(() -> CLIENT.saga("g").add(keyed));
  }

  @Test
  void aMaskIsNotTakenForItsSecret() {
    Account account = new Account("***", new Secret("DE02"));
    Workflow<Account, Void> pay = new Workflow<>("pay", Account.class, Void.class);
    assertStops("payload.iban is a secret", () -> add(FOREIGN, account));
    assertStops(
        "input.iban is a secret", () -> CLIENT.workflow(pay, "g").queue("q").start(account));
    assertStops(
        "result.iban is a secret",
        () -> Values.checkStored(CODEC, CODEC.encode(account), Account.class));
  }

  @Test
  void ordinaryValuesPass() {
    OffsetDateTime at = OffsetDateTime.parse("2030-01-01T10:00+02:00");
    Ordinary value =
        new Ordinary(
            "***", Set.of("a", "b"), new BigDecimal("1.50"), at, new Line(), new TaggedDeduction());
    assertDoesNotThrow(() -> add(HANDLER, value));
    assertDoesNotThrow(() -> add(HANDLER, new Slip(List.of(new Line() {}))));
    assertDoesNotThrow(() -> Values.checkStored(CODEC, CODEC.encode(value), Ordinary.class));
  }

  @Test
  void aValueThatCanBeWrittenOnlyOncePasses() {
    assertDoesNotThrow(() -> add(HANDLER, new Feed(Stream.of("a"))));
  }

  @Test
  void aSubclassIsFoundInAnArrayToo() {
    assertStops(
        "payload.lines[] would come back as Line",
        () -> add(HANDLER, new Sheet(new Line[] {new Deduction()})));
  }

  @Test
  void aMapIsSortedByKey() {
    Map<String, Integer> claims = new LinkedHashMap<>();
    claims.put("tax", 1);
    claims.put("bank", 2);
    assertEquals("{\"bank\":2,\"tax\":1}", CODEC.encode(claims));
  }
}
