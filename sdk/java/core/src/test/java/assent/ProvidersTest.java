package assent;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;

class ProvidersTest {
  private static final OutcomeRule ANY_2XX = OutcomeRule.create().successOnAny2xx();
  private static final OutcomeRule PAID =
      OutcomeRule.create().field("/status", List.of("paid"), List.of());

  private static Step charge() {
    return Step.of("http://127.0.0.1:1/charges", Map.of()).idempotency(Idempotency.key());
  }

  private static Step refundable() {
    return charge().compensate("http://127.0.0.1:1/refunds");
  }

  private static ObjectNode wire(Step step) {
    return step.addTo(Json.object(), JsonCodec.jackson(), true);
  }

  private static void assertNeeds(String method, Step step) {
    ObjectNode transaction = Json.object();
    String message =
        assertThrows(
                IllegalArgumentException.class,
                () -> step.addTo(transaction, JsonCodec.jackson(), true))
            .getMessage();
    assertTrue(message.contains("Add " + method + "("), message);
    assertTrue(transaction.isEmpty());
  }

  @Test
  void aCallWithAKeyMustSayWhatItsSuccessLooksLike() {
    assertNeeds("outcome", charge());
    assertNeeds("outcome", charge().outcome(OutcomeRule.create().ignoreWords()));
    assertNeeds("outcome", refundable().compensateOutcome(PAID));
    assertNeeds("compensateOutcome", refundable().outcome(PAID));
    assertEquals(PAID.json(), wire(charge().withoutCompensation().outcome(PAID)).get("outcome"));
  }

  @Test
  void any2xxStaysOffTheWire() {
    Step step = refundable().outcome(ANY_2XX).compensateOutcome(ANY_2XX);
    ObjectNode sent = wire(step);
    assertFalse(sent.has("outcome") || sent.has("compensate_outcome"));
    assertEquals(sent, wire(step));
  }

  @Test
  void aStatusShowsAPaymentThatIsPendingAtItsProvider() {
    ObjectNode view = Json.object();
    view.putArray("pending").addObject().put("kind", "provider").put("name", "charge");
    assertEquals(
        List.of(new WorkflowStatus.Pending("provider", "charge", "", Optional.empty(), 0, "")),
        WorkflowStatus.of(State.PREPARED, view).pending());
  }
}
