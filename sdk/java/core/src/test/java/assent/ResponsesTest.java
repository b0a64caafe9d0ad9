package assent;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.handler.Handlers;
import assent.handler.Request;
import assent.handler.Transactions;
import assent.internal.BarrierGids;
import assent.internal.Json;
import assent.internal.Receipts;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What the client concludes from responses that a healthy node of this version does not give. */
class ResponsesTest {
  private static final String TRACE = "00-" + "a".repeat(32) + "-" + "b".repeat(16) + "-01";

  private final Map<String, String> responses = new ConcurrentHashMap<>();
  private volatile String trace;
  private volatile String request;
  private HttpServer node;
  private AssentClient client;

  @BeforeEach
  void start() throws IOException {
    node = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    node.createContext(
        "/",
        exchange -> {
          trace = exchange.getRequestHeaders().getFirst("traceparent");
          request = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
          String route = exchange.getRequestURI().getPath().replaceFirst(".*/", "");
          String body =
              responses.getOrDefault(route, "{'dtm_result':'SUCCESS'}").replace('\'', '"');
          exchange.sendResponseHeaders(body.contains("FAILURE") ? 409 : 200, body.length());
          exchange.getResponseBody().write(body.getBytes(UTF_8));
          exchange.close();
        });
    node.start();
    client = AssentClient.builder("http://127.0.0.1:" + node.getAddress().getPort()).build();
  }

  @AfterEach
  void stop() {
    node.stop(0);
  }

  @Test
  void aConflictHasNoEffectOnlyIfTheClusterSaysSo() {
    responses.put("submit", "{'dtm_result':'FAILURE','message':'new words'}");
    assertThrows(OutcomeUnknownException.class, saga()::submit);
    responses.put("submit", "{'dtm_result':'FAILURE','outcome':'none'}");
    assertThrows(RejectedException.class, saga()::submit);
  }

  @Test
  void aStartNamesAQueueOrACallback() {
    Workflow<String, Void> cart = new Workflow<>("cart", String.class, Void.class);
    responses.put("startWorkflow", "{'status':'prepared'}");
    client.workflow(cart, "g").queue("shop").start("ann");
    assertTrue(request.contains("\"query_prepared\":\"queue:shop\""), request);
    for (String name : List.of("8080", "shop?barrier=db", "")) {
      assertThrows(IllegalArgumentException.class, () -> client.workflow(cart, "g").queue(name));
    }
    assertThrows(
        IllegalArgumentException.class,
        () -> client.workflow(cart, "g").queue("shop").callback("http://127.0.0.1:1"));
  }

  @Test
  void aPrefixWithoutReceiptsNamesOneService() {
    var builder = AssentClient.builder("http://127.0.0.1:1");
    for (String prefix :
        List.of("", "http://", "HTTPS:", "/", "*", " http://a", "http://a,http://b")) {
      assertThrows(
          IllegalArgumentException.class, () -> builder.withoutReceipts(List.of(prefix)), prefix);
    }
    List<String> grpc = List.of("mail:9000/pkg.Mail/");
    assertEquals(grpc, builder.withoutReceipts(grpc).build().withoutReceipts);
  }

  @Test
  void theRulesTravelWithEachTransactionAndEachOptionOverridesThem() {
    AssentClient safe =
        AssentClient.builder("http://127.0.0.1:" + node.getAddress().getPort())
            .withoutReceipts(List.of("http://mail"))
            .build();
    safe.saga("g").add("http://a", "http://b", 1).submit();
    assertEquals("require_receipt without_receipts remember_rollback defaults", optionsSent());
    safe.saga("g")
        .add("http://a", "http://b", 1)
        .requireReceipt(false)
        .gidRetention(Duration.ofDays(1))
        .submit();
    assertEquals("without_receipts gid_retention_ms defaults", optionsSent());
    safe.message("g").add("http://a", 1).submit();
    assertEquals("require_receipt without_receipts defaults", optionsSent());

    responses.put("startWorkflow", "{'status':'prepared'}");
    var start = safe.workflow(new Workflow<>("w", String.class, Void.class), "g").queue("shop");
    start.timeout(Duration.ofDays(1)).start("ann");
    assertEquals("gid_retention_ms_min on_timeout defaults", optionsSent());
    assertTrue(Json.parse(request).path("all_or_nothing").asBoolean());
    start.allOrNothing(false).start("ann");
    assertEquals("gid_retention_ms_min defaults", optionsSent());
    assertTrue(Json.parse(request).path("all_or_nothing").isMissingNode());
  }

  private String optionsSent() {
    String options = Json.parse(request).path("branch_headers").path("Assent-Options").asText();
    return String.join(
        " ",
        () ->
            Json.parse(options).properties().stream()
                .<CharSequence>map(Map.Entry::getKey)
                .iterator());
  }

  @Test
  void aTryIsSentOnceIfRetriesAreOff() {
    AtomicInteger calls = new AtomicInteger();
    node.createContext(
        "/hold",
        exchange -> {
          exchange.getResponseHeaders().set("Assent-Barrier", "none");
          exchange.sendResponseHeaders(calls.incrementAndGet() == 1 ? 503 : 200, -1);
          exchange.close();
        });
    String url = "http://127.0.0.1:" + node.getAddress().getPort() + "/hold";
    Tcc tcc = client.tcc("g").retryTries(false);
    assertThrows(
        OutcomeUnknownException.class,
        () -> tcc.run(tries -> tries.call(new Tcc.Branch(url, url, url, 1), Void.class)));
    assertEquals(1, calls.get());
  }

  @Test
  void theRoutesThatWereUsedLastAreKnownToSendReceipts() {
    ReceiptRoutes routes = new ReceiptRoutes();
    for (int at = 0; at <= ReceiptRoutes.ROUTES_MAX; at++) {
      routes.add(URI.create("http://bank/" + at));
      assertTrue(routes.has(URI.create("http://bank/0")));
    }
    assertFalse(routes.has(URI.create("http://bank/1")));
    assertTrue(routes.has(URI.create("http://bank/2")));
    assertFalse(routes.has(URI.create("http://bank:81/2")));
    assertFalse(routes.has(URI.create("http://bank/2?service=other")));
  }

  @ParameterizedTest
  @CsvSource({
    "http://mail,true",
    "http://mail/a,true",
    "http://mail?a,true",
    "http://mailbox,false",
    "http://mail:81,false"
  })
  void aDeclaredPrefixEndsAtABoundary(String url, boolean isListed) {
    assertEquals(isListed, Receipts.isListed(List.of("http://mail"), url));
  }

  @Test
  void withoutAStatedOutcomeTheBranchesDecide() {
    String record =
        """
        {'transaction':{'status':'failed','trans_type':'saga'},'branches':[
        {'branch_id':'01','op':'compensate','status':'succeed','url':'%s'},
        {'branch_id':'01','op':'action','status':'succeed','url':'/debit'}]}
        """;
    responses.put("query", record.formatted("/refund"));
    assertThrows(RolledBackException.class, () -> saga().run(Duration.ofMinutes(1)));
    responses.put("query", record.formatted(""));
    assertThrows(EffectsRemainException.class, () -> saga().run(Duration.ofMinutes(1)));
  }

  @Test
  void aForcedStopLeavesTheStepsThatItHasNotCompensated() {
    responses.put(
        "query",
        """
        {'transaction':{'status':'failed','trans_type':'saga'},'branches':[
        {'branch_id':'01','op':'compensate','status':'prepared','url':'/refund'},
        {'branch_id':'01','op':'action','status':'prepared','url':'/debit'}]}
        """);
    assertThrows(EffectsRemainException.class, () -> saga().run(Duration.ofMinutes(1)));
  }

  @Test
  void anAbortedTccIsNoRefusalIfEffectsRemain() {
    responses.put("abort", "{'dtm_result':'FAILURE','outcome':'unknown'}");
    assertThrows(
        OutcomeUnknownException.class,
        () ->
            client
                .tcc("g")
                .run(
                    tries -> {
                      throw new RefusalException("no funds");
                    }));
  }

  @ParameterizedTest
  @CsvSource({
    "\"shop-\", false, false, every gid",
    "null, true, false, no quorum",
    "null, false, true, quarantine"
  })
  void pruningNeedsAClusterThatShowsEveryGid(
      String prefix, boolean isStale, boolean isQuarantined, String message) {
    responses.put("whoami", "{'gidPrefix':%s,'permissions':['txn:read']}".formatted(prefix));
    responses.put("members", "{'clusterId':'c'}");
    responses.put(
        "overview", "{'stale':%s,'cluster':{'quarantined':%s}}".formatted(isStale, isQuarantined));
    Pruning pruning = new Pruning(client.cluster, null, "c");
    assertTrue(
        assertThrows(IllegalStateException.class, pruning::run).getMessage().contains(message));
  }

  @ParameterizedTest
  @CsvSource({"true, failed, unknown, 0", "false, aborting, none, 0", "true, failed, none, 1"})
  void pruningKeepsAGidUntilItIsSettledAndExpired(
      boolean isExpired, String status, String outcome, long deletedRows) {
    responses.put(
        "query",
        "{'transaction':{'expired':%s,'status':'%s','outcome':'%s'}}"
            .formatted(isExpired, status, outcome));
    assertEquals(deletedRows, pruningOfOneOldRow(() -> {}).run().deletedRows());
  }

  @Test
  void pruningStopsIfTheClusterIsRestoredMeanwhile() {
    responses.put("query", "{'transaction':null}");
    Pruning pruning = pruningOfOneOldRow(() -> responses.put("members", "{'clusterId':'d'}"));
    assertThrows(IllegalStateException.class, pruning::run);
  }

  @Test
  void pruningKeepsTheLastDay() {
    Pruning pruning = new Pruning(client.cluster, null, "c");
    assertThrows(IllegalArgumentException.class, () -> pruning.olderThan(Duration.ofHours(23)));
  }

  @Test
  void aHandlersRequestsCarryItsTraceWithoutATracer() throws IOException {
    Handlers.unverified()
        .handleWithoutBarrier(
            call -> {
              saga().submit();
              return null;
            })
        .serve(
            new Request(
                "POST",
                "/?gid=g&trans_type=saga&branch_id=01&op=action",
                Map.of("traceparent", TRACE)::get,
                InputStream.nullInputStream()));
    assertEquals(TRACE, trace);
  }

  @Test
  void aStoppedNodeIsUnavailable() {
    assertTrue(client.isAvailable());
    node.stop(0);
    assertFalse(client.isAvailable());
  }

  private Pruning pruningOfOneOldRow(Runnable onStatement) {
    responses.put("whoami", "{'gidPrefix':null,'permissions':['txn:read']}");
    responses.put("members", "{'clusterId':'c'}");
    responses.put("overview", "{'stale':false,'cluster':{'quarantined':false}}");
    var readThenDelete = List.of(List.of(new BarrierGids.Gid("g", true, List.of())), 1).iterator();
    Transactions database =
        new Transactions() {
          @Override
          @SuppressWarnings("unchecked")
          public <T> T run(Work<T> work) {
            onStatement.run();
            return (T) readThenDelete.next();
          }
        };
    return new Pruning(client.cluster, new BarrierGids(database, "barrier"), "c");
  }

  private Saga saga() {
    return client.saga("g").add("/debit", "/refund", 1);
  }
}
