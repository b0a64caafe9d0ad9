package shop;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.AssentClient;
import assent.Message;
import assent.Step;
import assent.handler.Barrier;
import assent.internal.Http;
import assent.junit.AssentNode;
import assent.junit.HandlerCheck;
import assent.junit.RouteCheck;
import com.zaxxer.hikari.HikariDataSource;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;
import org.springframework.cache.Cache;
import org.springframework.cache.CacheManager;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;

/** Fallbacks, caches, locks and backlogs in an application, and what the test kit finds of them. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(120)
class ShopTest {
  @RegisterExtension
  static final AssentNode NODE = new AssentNode("--transactions.requestTimeoutMs=60000");

  private static final HttpClient HTTP = Http.newClient();

  private ConfigurableApplicationContext context;
  private AssentClient assent;
  private JdbcTemplate jdbc;
  private String origin;
  private String gid;

  @BeforeAll
  void start() throws Exception {
    URI server = URI.create(System.getenv("ASSENT_TEST_POSTGRESQL"));
    String[] user = server.getUserInfo().split(":");
    String url = "jdbc:postgresql://127.0.0.1:" + server.getPort() + "/";
    try (HikariDataSource admin = new HikariDataSource()) {
      admin.setJdbcUrl(url + "postgres");
      admin.setUsername(user[0]);
      admin.setPassword(user[1]);
      new JdbcTemplate(admin).execute("DROP DATABASE IF EXISTS shop WITH (FORCE)");
      new JdbcTemplate(admin).execute("CREATE DATABASE shop");
    }
    int port;
    try (ServerSocket socket = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
      port = socket.getLocalPort();
    }
    origin = "http://127.0.0.1:" + port;
    context =
        SpringApplication.run(
            Shop.class,
            "--spring.config.name=host",
            "--spring.main.banner-mode=off",
            "--logging.level.root=off",
            "--server.port=" + port,
            "--spring.datasource.url=" + url + "shop",
            "--spring.datasource.username=" + user[0],
            "--spring.datasource.password=" + user[1],
            "--assent.endpoints=" + NODE.url(),
            "--assent.barrier.create-table=true",
            "--assent.without-receipts=" + origin + "/declared");
    assent = context.getBean(AssentClient.class);
    jdbc = context.getBean(JdbcTemplate.class);
    jdbc.execute("CREATE TABLE account (cents) AS VALUES (0::bigint); CREATE TABLE audit (n INT)");
    jdbc.execute("CREATE TABLE fails_at_commit (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)");
  }

  @AfterAll
  void stop() {
    context.close();
  }

  @BeforeEach
  void reset() {
    gid = UUID.randomUUID().toString();
    Shop.isBreakerOpen = false;
    Shop.MAILS.set(0);
    jdbc.update("UPDATE account SET cents = 0");
  }

  @ParameterizedTest
  @ValueSource(strings = {"/outer", "/inner", "/bare"})
  void aFallbackIsNoSuccessAndTheRetryRuns(String path) throws Exception {
    Shop.isBreakerOpen = true;
    HttpResponse<String> response = call(path, "action");
    assertEquals(500, response.statusCode());
    assertTrue(response.body().contains("acceptsFallback"), response.body());
    Shop.isBreakerOpen = false;
    assertEquals(List.of(200, 1L), List.of(call(path, "action").statusCode(), balance()));
  }

  @Test
  void anOpenBreakerStopsNeitherARepeatNorAnEmptyCompensation() throws Exception {
    call("/outer", "action");
    Shop.isBreakerOpen = true;
    assertEquals(200, call("/outer", "action").statusCode());
    gid += "-empty";
    assertEquals(List.of(200, 1L), List.of(call("/outer", "compensate").statusCode(), balance()));
  }

  @Test
  void aHandlerMayAcceptItsFallback() throws Exception {
    Shop.isBreakerOpen = true;
    assertEquals(List.of(200, 0L), List.of(call("/optional", "action").statusCode(), balance()));
  }

  @Test
  void aCacheDoesNotAnswerTheRetryOfAFailedCommit() throws Exception {
    Shop.failsAtCommit = true;
    assertEquals(500, call("/cached", "action").statusCode());
    Shop.failsAtCommit = false;
    assertEquals(List.of(200, 5L), List.of(call("/cached", "action").statusCode(), balance()));
  }

  @Test
  void aRepeatPutsNoOldResultIntoACacheButStillEvicts() throws Exception {
    Cache balances = context.getBean(CacheManager.class).getCache("balances");
    String first = gid;
    String response = call("/put", "action").body();
    gid += "-later";
    call("/put", "action");
    gid = first;
    assertEquals(response, call("/put", "action").body());
    assertEquals(10, balances.get("main", Shop.Balance.class).cents());
    call("/evict", "action");
    assertNull(balances.get("main"));
  }

  @Test
  void anEmptyCompensationNeedsNoResultForItsCache() throws Exception {
    assertEquals(List.of(200, 0L), List.of(call("/put", "compensate").statusCode(), balance()));
  }

  @Test
  void aCacheMayAnswerForAHandlerWithoutABarrier() throws Exception {
    call("/quote", "action");
    assertEquals("5", call("/quote", "action").body());
  }

  @Test
  void theKitReportsALockThatEndsBeforeTheCommit() {
    assertLostUpdate(() -> check().checkHandler(origin + "/lock-in-service"));
    assertLostUpdate(
        () -> check().checkHandler(origin + "/credit", origin + "/debit-with-lock-in-service"));
  }

  @Test
  void theKitAcceptsLocksThatLastUntilTheCommit() {
    check().checkHandler(origin + "/lock-on-handler");
    check().checkTcc(origin + "/credit", origin + "/outer", origin + "/debit");
    kit().lostUpdates(false).overHttp(NODE, "5").checkHandler(origin + "/lock-in-service");
  }

  @Test
  void theKitReportsAServiceThatWasNotDeclared() throws Exception {
    assent
        .saga(gid)
        .add(Step.of(origin + "/declared/mail", 1).withoutCompensation())
        .run(Duration.ofMinutes(1));
    NODE.afterEach(null);
    assent.message(gid + "-2").add(origin + "/mail", 1).submit();
    while (!assent.query(gid + "-2").orElseThrow().lastError().contains("receipt")) {
      Thread.sleep(20);
    }
    String message = assertThrows(AssertionError.class, () -> NODE.afterEach(null)).getMessage();
    assertTrue(message.matches(".*/mail .*Assent-Barrier.*without-receipts.*"), message);
  }

  /** With all connections in handlers, none could get its second, and the pool would deadlock. */
  @Test
  void anOrdinaryRouteAnswersWhileABacklogDrains() throws Exception {
    for (int batch = 0; batch < 20; batch++) {
      Message message =
          assent
              .message(gid + "-" + batch)
              .concurrent()
              .retryInterval(Duration.ofSeconds(1))
              .delay(Duration.ofHours(1));
      for (int step = 0; step < 50; step++) {
        message.add(origin + "/audited", 0);
      }
      message.submit();
    }
    // The skip returns only when the calls have ended.
    CompletableFuture<Void> skip =
        CompletableFuture.runAsync(() -> NODE.skipTime(Duration.ofHours(1)));
    Set<Integer> seen = new HashSet<>();
    while (!seen.contains(1_000)) {
      assertEquals(200, post("/balance").statusCode());
      seen.add(jdbc.queryForObject("SELECT count(*) FROM audit", Integer.class));
    }
    skip.join();
    assertTrue(seen.size() > 2, "the route has answered only before and after the backlog");
  }

  private static void assertLostUpdate(Runnable check) {
    String message = assertThrows(AssertionError.class, check::run).getMessage();
    assertTrue(message.startsWith("a lost update"), message);
  }

  private HandlerCheck kit() {
    return new HandlerCheck(context.getBean(Barrier.class), this::reset, this::balance);
  }

  private RouteCheck check() {
    return kit().overHttp(NODE, "5");
  }

  private long balance() {
    return context.getBean(Shop.Ledger.class).balance();
  }

  private HttpResponse<String> call(String path, String op) throws Exception {
    return post(path + "?gid=" + gid + "&trans_type=saga&branch_id=01&op=" + op);
  }

  private HttpResponse<String> post(String target) throws Exception {
    return HTTP.send(
        HttpRequest.newBuilder(URI.create(origin + target))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString("5"))
            .build(),
        HttpResponse.BodyHandlers.ofString());
  }
}
