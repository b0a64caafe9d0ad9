package assent.handler;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.internal.Attempt;
import assent.internal.StableIds;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StableIdsTest {
  private static final String PAYLOAD =
      "{\"id\":17,\"key\":\"ab1cd2ef-a3b4-4c5d-8e6f-a7b8c9d0e1f2\","
          + "\"order\":4711,\"user\":\"9b1deb4d-3b7d-4bad\",\"name\":\"\\u00e9815\"}";

  @ParameterizedTest
  @CsvSource({
    "daily-report, 200",
    "order4711, 200",
    "payout-9b1deb4d-3b7d-4bad, 200",
    "é815, 200",
    "t2027x101, 200",
    "t2027x1-01-action-99, 200",
    "t2027x1-100, 500",
    "order17, 200",
    "payoutEUR-17, 200",
    "order17item4711, 200",
    "v2-payout-17, 200",
    "payoutV12-17, 200",
    "order-4711-63, 200",
    "AB1CD2EFA3B44C5D8E6FA7B8C9D0E1F2-63, 200",
    "v123-payout-17, 500",
    "order-17-6, 200",
    "payout-ab1cd2ef, 200",
    "payout-6, 500",
    "inv63, 500",
    "v2-payout-63, 500",
    "order-17-63, 500",
    "order-4711-630, 500",
    "t2027x1-12:30:45, 500",
    "t2027x1-fe1dc2ba-a3b4-4c5d-8e6f-a7b8c9d0e1f2, 500",
    "t2027x1-fe1dc2baa3b44c5d8e6fa7b8c9d0e1f2, 500",
    "payout-7777, 500",
    "payout-47, 500",
    "order-4711-1798765432101, 500",
    "1b9d6bcd-bbfd-4b2d-9b5d-ab8dfbbd4bed, 500"
  })
  void theNumbersInAGidComeFromTheCall(String gid, int status) throws IOException {
    Response response =
        Handlers.unverified()
            .handleWithoutBarrier(
                call -> {
                  StableIds.checkGid(gid);
                  return null;
                })
            .serve(
                new Request(
                    "POST",
                    "/pay?gid=t2027x1&trans_type=saga&branch_id=01&op=action",
                    name -> null,
                    new ByteArrayInputStream(PAYLOAD.getBytes(UTF_8))));
    assertEquals(status, response.status(), response.body());
  }

  @Test
  void twoBranchesOfAGidSendDifferentSignals() {
    assertEquals(signalOf("01", "action"), signalOf("01", "action"));
    assertNotEquals(signalOf("01", "action"), signalOf("02", "action"));
    assertNotEquals(signalOf("01", "action"), signalOf("01", "compensate"));
  }

  @Test
  void aTransactionDoesNotStartWhileTheCommitIsOverdue() throws Exception {
    Attempt attempt = new Attempt(true, () -> 0, 1);
    attempt.ids = new StableIds("t", "01", "action", PAYLOAD.getBytes(UTF_8));
    attempt.run(() -> null);
    CompletableFuture.runAsync(
            () ->
                Attempt.with(
                    attempt,
                    () ->
                        assertThrows(
                            IllegalStateException.class, () -> StableIds.checkGid("7777"))))
        .join();
  }

  private static String signalOf(String branch, String op) {
    Attempt attempt = new Attempt(true);
    attempt.ids = new StableIds("t", branch, op, new byte[0]);
    return Attempt.with(attempt, () -> StableIds.ofSignal("cart", "add"));
  }
}
