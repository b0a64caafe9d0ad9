package assent.handler;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Attempt;
import assent.internal.Json;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Proxy;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.logging.Logger;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class HandlersTest {
  @ParameterizedTest
  @CsvSource({"action, true", "compensate, false"})
  void aFailureSaysHowToDeclineWhereThatIsPossible(String op, boolean canDecline)
      throws IOException {
    String advice = "only a RefusalException declines";
    List<String> logged = new ArrayList<>();
    Logger log = Logger.getLogger("assent");
    log.setFilter(entry -> !logged.add(entry.getMessage()));
    try {
      Response response =
          Handlers.unverified()
              .handleWithoutBarrier(call -> Optional.empty().orElseThrow())
              .serve(
                  new Request(
                      "POST",
                      "/debit?gid=g&trans_type=saga&branch_id=01&op=" + op,
                      name -> null,
                      InputStream.nullInputStream()));
      assertEquals(500, response.status());
      assertEquals(canDecline, response.body().contains(advice));
      assertEquals(canDecline, logged.get(0).contains(advice));
      assertTrue(response.body().contains("NoSuchElementException"));
    } finally {
      log.setFilter(null);
    }
  }

  @Test
  void aDerivedGidIsThatOfEverySdk() throws IOException {
    assertEquals(
        "order-1-24900af8c08195ef0fabcf8aedccb58e",
        resultOf("order-1", call -> call.deriveGid("fee")));
    assertTrue(
        resultOf("a" + "😀".repeat(20), call -> call.deriveGid("fee"))
            .matches("a😀{15}-[0-9a-f]{32}"));
  }

  @Test
  void aTaskOfTheCallsExecutorBelongsToTheCall() throws IOException {
    assertEquals(
        "true",
        resultOf(
            "g",
            call ->
                CompletableFuture.supplyAsync(
                        Attempt::isInCall, call.executor(task -> new Thread(task).start()))
                    .join()));
  }

  record Price(long cents) {
    Price {
      cents *= 100;
    }
  }

  @Test
  void aCompensationGetsNoResultThatIsConvertedAgain() throws IOException {
    Class<?>[] types = {Connection.class};
    Object connection =
        Proxy.newProxyInstance(
            getClass().getClassLoader(), types, (proxy, method, arguments) -> null);
    String message =
        resultOf(
            "g",
            call -> {
              call.enter((Connection) connection, () -> "{\"cents\":1200}");
              return assertThrows(
                      IllegalArgumentException.class, () -> call.actionResult(Price.class))
                  .getMessage();
            });
    assertTrue(message.startsWith("result.cents changes whenever it is read"), message);
  }

  private static String resultOf(String gid, Handlers.ResultHandler handler) throws IOException {
    String target = "/?trans_type=saga&branch_id=01&op=action&gid=" + gid;
    Request request = new Request("POST", target, name -> null, InputStream.nullInputStream());
    return Json.parse(Handlers.unverified().handleWithoutBarrier(handler).serve(request).body())
        .asText();
  }
}
