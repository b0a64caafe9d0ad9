package wiring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import assent.AssentClient;
import assent.JsonCodec;
import assent.OutcomeUnknownException;
import assent.State;
import assent.Step;
import assent.Tcc;
import assent.handler.Barrier;
import assent.internal.Http;
import assent.junit.AssentNode;
import assent.junit.HandlerCheck;
import bank.Attempts;
import com.zaxxer.hikari.HikariDataSource;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.transaction.support.TransactionTemplate;
import wiring.Hotel.Stay;

/** A handler is an ordinary route with a barrier. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(60)
class WiringTest {
  /** Only a skip of time brings a check-back. */
  @RegisterExtension
  static final AssentNode NODE =
      new AssentNode(
          "--transactions.requestTimeoutMs=30000", "--transactions.timeoutToFailMs=600000");

  private static final HttpClient HTTP = Http.newClient();

  private final Map<String, JdbcTemplate> databases = new TreeMap<>();
  private ConfigurableApplicationContext context;
  private AssentClient assent;
  private String origin;
  private String gid;

  private record Seen(int status, String result, List<String> hooks, List<String> rows) {}

  @BeforeAll
  void start() throws Exception {
    try (HikariDataSource server = Hotel.database("postgres")) {
      for (String name : Hotel.HOTELS) {
        new JdbcTemplate(server).execute("DROP DATABASE IF EXISTS " + name + " WITH (FORCE)");
        new JdbcTemplate(server).execute("CREATE DATABASE " + name);
        JdbcTemplate jdbc = new JdbcTemplate(Hotel.database(name));
        Barrier.of(jdbc.getDataSource()).createTable();
        jdbc.execute("CREATE TABLE booking (guest TEXT)");
        databases.put(name, jdbc);
      }
    }
    int port;
    try (ServerSocket socket = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
      port = socket.getLocalPort();
    }
    origin = "http://127.0.0.1:" + port;
    context =
        SpringApplication.run(
            Hotel.class,
            "--spring.config.name=host",
            "--spring.main.banner-mode=off",
            "--logging.level.root=off",
            "--server.port=" + port,
            "--assent.endpoints=" + NODE.url(),
            "--assent.check-back-url=" + origin + "/assent/check-back");
    assent = context.getBean(AssentClient.class);
  }

  @AfterAll
  void stop() {
    context.close();
    databases.values().forEach(jdbc -> ((HikariDataSource) jdbc.getDataSource()).close());
  }

  @BeforeEach
  void reset() {
    gid = UUID.randomUUID().toString();
    Stay.hasArrived = false;
    databases.values().forEach(jdbc -> jdbc.update("DELETE FROM booking"));
  }

  static Stream<Arguments> functionsAndActs() {
    return Stream.of("locked", "routed", "unannotated", "scoped", "templated")
        .flatMap(
            function ->
                Stream.of("book", "refuse", "fail", "retry", "translate", "veto", "discount")
                    .map(act -> Arguments.of(function, act)));
  }

  @ParameterizedTest
  @MethodSource("functionsAndActs")
  void aHandlerHasTheRowsTheHooksAndTheResponseOfARoute(String function, String act)
      throws Exception {
    // The first call finds out that an aspect begins the transaction.
    call(function, "action", new Stay("annex", "ann", "fail"));
    Stay stay = new Stay("annex", "ann", act);
    Seen route = post("/route/" + function, stay);
    reset();
    Seen handler = call(function, "action", stay);
    assertEquals(route, handler);

    Seen repeat = call(function, "action", stay);
    assertEquals(new Seen(route.status(), route.result(), repeat.hooks(), route.rows()), repeat);
  }

  @ParameterizedTest
  @ValueSource(strings = {"refuse", "translate", "veto"})
  void aRefusalIsStoredInTheDatabaseThatAnAspectHasChosen(String act) throws Exception {
    assertEquals(409, call("routed", "action", new Stay("annex", "ann", act)).status());
    Seen delayed = call("routed", "action", new Stay("annex", "ann", "book"));
    assertEquals(List.of(409, List.of()), List.of(delayed.status(), delayed.rows()));
  }

  @Test
  void anAspectCannotRefuseTheRepeatOfACallThatHasCommitted() throws Exception {
    Seen first = call("routed", "action", new Stay("annex", "ann", "book"));
    assertEquals(
        first.result(), call("routed", "action", new Stay("annex", "ann", "veto")).result());
  }

  @ParameterizedTest
  @ValueSource(strings = {"routed", "unannotated"})
  void anAspectThatSwallowsAnExceptionMakesNoSuccess(String function) throws Exception {
    Seen seen = call(function, "action", new Stay("annex", "ann", "swallow"));
    assertEquals(List.of(500, List.of()), List.of(seen.status(), seen.rows()));
  }

  @Test
  void anAspectThatSwallowsTheExceptionOfAnotherMakesNoSuccess() throws Exception {
    assertEquals(500, call("routed", "action", new Stay("annex", "ann", "busy")).status());
    Seen retry = call("routed", "action", new Stay("annex", "ann", "book"));
    assertEquals(List.of("annex ann"), retry.rows());
  }

  @Test
  void aRepeatAndACompensationAreNotValidatedAgain() throws Exception {
    Stay stay = new Stay("annex", "ann", "book");
    assertEquals(List.of("annex ann"), call("routed", "action", stay).rows());
    Stay.hasArrived = true;
    assertEquals(200, call("routed", "action", stay).status());
    Seen undone = call("cancel", "compensate", stay);
    assertEquals(new Seen(200, undone.result(), List.of("lock 500"), List.of()), undone);
    gid += "-later";
    assertEquals(400, call("routed", "action", stay).status());
  }

  @Test
  void anEmptyCompensationNeedsNoResultForItsAspects() throws Exception {
    Stay stay = new Stay("annex", "ann", "book");
    assertEquals(200, call("cancel", "compensate", stay).status());
    assertEquals(List.of(), call("routed", "action", stay).rows());
  }

  @Test
  void aSavepointTakesOnlyItsOwnMessageBack() throws Exception {
    Hotel.Books books = context.getBean(Hotel.Books.class);
    context
        .getBean(TransactionTemplate.class)
        .executeWithoutResult(
            status -> {
              books.mail(gid, booking());
              try {
                books.mail(gid + "-skipped", new Stay("main", "bob", "skip"));
              } catch (ArithmeticException e) {
                books.book(booking());
              }
            });
    assertEquals(List.of("main ann"), rows());
    assertEquals(State.SUCCEEDED, end(Attempts.of(NODE, gid).get(0)));
    NODE.skipTime(Duration.ofHours(1));
    assertEquals(State.FAILED, end(Attempts.of(NODE, gid + "-skipped").get(0)));
  }

  @Test
  void aMessageOfAListenerIsSubmittedWithTheCommit() throws Exception {
    context
        .getBean(TransactionTemplate.class)
        .executeWithoutResult(status -> context.publishEvent(new Hotel.Booked(booking(), gid)));
    String attempt = Attempts.of(NODE, gid).get(0);
    assertNotEquals(State.PREPARED, assent.query(attempt).orElseThrow().state());
    assertEquals(State.SUCCEEDED, end(attempt));
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void aRetrySendsItsMessageAfterARollbackAndIsCompensated(boolean isCheckedBack) throws Exception {
    for (int fault = 0; fault < 2; fault++) {
      assertEquals(500, call("notify", "action", new Stay("main", "ann", "fail")).status());
      if (isCheckedBack) {
        NODE.skipTime(Duration.ofHours(1));
        assertEquals(State.FAILED, end(lastMessage("rollback", fault + 1)));
      }
    }
    Seen retry = call("notify", "action", booking());
    assertEquals(List.of(200, List.of("main ann")), List.of(retry.status(), retry.rows()));
    assertEquals(State.SUCCEEDED, end(lastMessage("msg", 1)));
    assertEquals(List.of(), call("unbook", "compensate", booking()).rows());
  }

  @Test
  void anAspectThatSkipsItsHandlerFailsTheCall() throws Exception {
    Seen seen = call("locked", "action", new Stay("annex", "ann", "cached"));
    assertEquals(new Seen(500, "", List.of("lock", "unlock"), List.of()), seen);
  }

  @Test
  void anEnvelopeIsNoSuccessUnlessItsStepSaysSo() throws Exception {
    Step envelope = Step.of(origin + "/envelope", booking());
    assent.message(gid).add(envelope).submit();
    assent
        .message(gid + "-checked")
        .add(origin + "/mail", booking())
        .checkBack(origin + "/envelope")
        .prepare();
    NODE.skipTime(Duration.ofHours(1));
    assent.message(gid + "-exempt").add(envelope.requireReceipt(false)).submit();
    assertEquals(State.SUCCEEDED, end(gid + "-exempt"));
    for (String id : List.of(gid, gid + "-checked")) {
      while (!assent.query(id).orElseThrow().lastError().contains("receipt")) {
        assertNotEquals(State.SUCCEEDED, assent.query(id).orElseThrow().state());
        Thread.sleep(20);
      }
    }
    assertThrows(AssertionError.class, () -> NODE.afterEach(null));
  }

  @Test
  void aTryNeedsAReceiptWhichAnyRouteCanSend() {
    assertThrows(OutcomeUnknownException.class, () -> attempt(gid, "/envelope"));
    assertEquals("done", attempt(gid + "-2", "/by-hand"));
  }

  private Object attempt(String id, String path) {
    Tcc.Branch branch = new Tcc.Branch(origin + path, origin + "/by-hand", origin + "/by-hand", "");
    return assent.tcc(id).run(tries -> tries.call(branch, Map.class)).get("code");
  }

  @Test
  void theTestKitRunsTheAspects() {
    new HandlerCheck(context.getBean(Barrier.class), this::reset, this::rows)
        .restoring()
        .overHttp(NODE, JsonCodec.jackson().encode(new Stay("annex", "ann", "book")))
        .checkHandler(origin + "/routed", origin + "/cancel");
  }

  private static Stay booking() {
    return new Stay("main", "ann", "book");
  }

  /** Waits until the barrier has this many rows of the handler's messages. */
  private String lastMessage(String reason, int count) throws InterruptedException {
    String sql =
        "SELECT gid FROM dtm_barrier.barrier WHERE gid LIKE ? AND op = 'msg' AND reason = ? ORDER"
            + " BY id";
    List<String> gids;
    do {
      Thread.sleep(20);
      gids = databases.get("main").queryForList(sql, String.class, gid + "-%", reason);
    } while (gids.size() < count);
    assertEquals(count, gids.size());
    return gids.get(count - 1);
  }

  private State end(String id) throws InterruptedException {
    while (!assent.query(id).orElseThrow().state().isFinal()) {
      Thread.sleep(20);
    }
    return assent.query(id).orElseThrow().state();
  }

  private Seen call(String function, String op, Stay stay) throws Exception {
    return post("/" + function + "?gid=" + gid + "&trans_type=saga&branch_id=01&op=" + op, stay);
  }

  private Seen post(String target, Stay stay) throws Exception {
    Aspects.HOOKS.clear();
    HttpResponse<String> response =
        HTTP.send(
            HttpRequest.newBuilder(URI.create(origin + target))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(JsonCodec.jackson().encode(stay)))
                .build(),
            HttpResponse.BodyHandlers.ofString());
    int status = response.statusCode();
    return new Seen(
        status, status == 200 ? response.body() : "", List.copyOf(Aspects.HOOKS), rows());
  }

  private List<String> rows() {
    List<String> rows = new ArrayList<>();
    databases.forEach(
        (name, jdbc) ->
            jdbc.queryForList("SELECT guest FROM booking", String.class)
                .forEach(guest -> rows.add(name + " " + guest)));
    return rows;
  }
}
