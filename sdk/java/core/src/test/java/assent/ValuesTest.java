package assent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.internal.CanonicalJson;
import java.math.BigDecimal;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class ValuesTest {
  private static final JsonCodec CODEC = JsonCodec.jackson();

  record Amount(long cents) {}

  @Test
  void anInputHasTheCanonicalFormOfTheProtocol() {
    String json =
        CODEC.encode(
            Map.of("b", 1.0, "10", "<é>", "9", 1e21, "a", List.of(2e23, 1e-7, 0.00001, -0.0)));
    assertEquals(
        "{\"9\":1e+21,\"10\":\"<é>\",\"a\":[2e+23,1e-7,0.00001,0],\"b\":1}",
        CanonicalJson.ofInput(json));
  }

  @Test
  void anInputKeepsTheDigitsOfLongsAndDecimals() {
    String json =
        CODEC.encode(List.of(9007199254740993L, new BigDecimal("10.50"), new BigDecimal("1E+3")));
    assertEquals("[9007199254740993,10.50,1000]", CanonicalJson.ofInput(json));
  }

  @ParameterizedTest
  @ValueSource(strings = {"9007199254740993", "0.12345678901234567890123", "1e400"})
  void aSignalRejectsWhatTheClusterWouldRound(String number) {
    assertThrows(
        IllegalArgumentException.class, () -> CanonicalJson.ofSignal("{\"a\":[" + number + "]}"));
  }

  @Test
  void aSignalTakesWhatADoubleHolds() {
    assertEquals("[10.5,9007199254740991]", CanonicalJson.ofSignal("[10.50,9007199254740991]"));
  }

  @ParameterizedTest
  @ValueSource(strings = {"{\"cents\":1.5}", "{\"cents\":null}", "{}", "{\"cents\":1} {}"})
  void noAmountIsMadeUp(String json) {
    assertThrows(IllegalArgumentException.class, () -> CODEC.decode(json, Amount.class));
  }

  @Test
  void aSignalNeedsNoData() {
    Signal<Void> paid = Signal.once("paid", Void.class);
    assertEquals("null", paid.toJson(CODEC.encode(null), null).get("data").asText());
  }

  /** The encoded names are those of TypeScript's stepName. */
  @ParameterizedTest
  @CsvSource({
    "Ann:1, approval:Ann:1",
    "ann@example.com, approval:ann_example.com:e0946dfa70c9e73a6838668f1541ee00",
    "Zoë 😀 with a very long family name,"
        + " approval:Zo_____with_a_very_long_f:1b7746fd121c39b6b41503d67bf0b036"
  })
  void anyTextIsTheKeyOfASignal(String key, String name) {
    assertEquals(name, Signal.once("approval", Void.class).withKey(key).name());
  }

  @Test
  void aTimeIsText() {
    assertEquals("\"1970-01-01T00:00:00Z\"", CODEC.encode(Instant.EPOCH));
  }
}
