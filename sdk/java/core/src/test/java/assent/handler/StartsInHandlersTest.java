package assent.handler;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.AssentClient;
import assent.OutcomeUnknownException;
import assent.Step;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import java.util.function.Function;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StartsInHandlersTest {
  private static final Step STEP = Step.of("http://127.0.0.1:1/pay", 1);

  private final List<Boolean> remembered = new CopyOnWriteArrayList<>();
  private volatile String deniedRoute = "none";
  private HttpServer node;
  private AssentClient client;

  @BeforeEach
  void start() throws IOException {
    node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    node.createContext(
        "/",
        exchange -> {
          String request = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
          boolean asks = request.contains("gid_retention_ms_min");
          remembered.add(asks);
          boolean denies = exchange.getRequestURI().getPath().endsWith(deniedRoute);
          String response = "{\"dtm_result\":\"SUCCESS\"}";
          exchange.sendResponseHeaders(denies ? 401 : 200, response.length());
          exchange.getResponseBody().write(response.getBytes(UTF_8));
          exchange.close();
        });
    node.start();
    String url = "http://127.0.0.1:" + node.getAddress().getPort();
    client = AssentClient.builder(List.of(url)).build();
  }

  @AfterEach
  void stop() {
    node.stop(0);
  }

  @Test
  void onlyAHandlerAsksForTheDefaultRetention() throws IOException {
    serve(() -> client.message("payout").add(STEP).submit());
    serve(() -> client.message("own").gidRetention(Duration.ofHours(1)).add(STEP).submit());
    client.message("outside").add(STEP).submit();
    assertEquals(List.of(true, false, false), remembered);
  }

  @Test
  void aGidThatNamesARunningCallIsRememberedOnAnyThread() throws IOException {
    for (String gid : List.of("g-01", "g-01-action", "g-012", "g-refund")) {
      serveOnAnotherThread(() -> client.message(gid).add(STEP).submit());
    }
    client.message("g-01-later").add(STEP).submit();
    assertEquals(List.of(true, true, false, false, false), remembered);
  }

  @Test
  void aDerivedGidIsRememberedOnAnyThread() throws IOException {
    serve(
        call ->
            CompletableFuture.runAsync(
                    () -> client.message(call.deriveGid("fee")).add(STEP).submit())
                .join());
    assertEquals(List.of(true), remembered);
  }

  @ParameterizedTest
  @ValueSource(strings = {"prepare", "abort"})
  void aHandlerCannotRuleOutThatItsRetryPays(String route) throws IOException {
    deniedRoute = route;
    Function<String, Executable> pay =
        gid ->
            () ->
                client
                    .tcc(gid)
                    .run(
                        tries -> {
                          throw new IllegalStateException("no funds");
                        });
    serve(() -> assertThrows(OutcomeUnknownException.class, pay.apply("payout")));
    serveOnAnotherThread(() -> assertThrows(OutcomeUnknownException.class, pay.apply("g-01-pay")));
    assertFalse(
        assertThrows(RuntimeException.class, pay.apply("payout"))
            instanceof OutcomeUnknownException);
  }

  private static void serveOnAnotherThread(Runnable work) throws IOException {
    serve(() -> CompletableFuture.runAsync(work).join());
  }

  private static void serve(Runnable work) throws IOException {
    serve(call -> work.run());
  }

  private static void serve(Consumer<Call> work) throws IOException {
    Response response =
        Handlers.unverified()
            .handleWithoutBarrier(
                call -> {
                  work.accept(call);
                  return null;
                })
            .serve(
                new Request(
                    "POST",
                    "/pay?gid=g&trans_type=saga&branch_id=01&op=action",
                    name -> null,
                    new ByteArrayInputStream("{}".getBytes(UTF_8))));
    assertEquals(200, response.status(), response.body());
  }
}
