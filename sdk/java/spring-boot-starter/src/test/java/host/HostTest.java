package host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.AssentClient;
import assent.handler.Barrier;
import assent.internal.Http;
import assent.junit.AssentNode;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.core.JdbcTemplate;

/** Correct code runs: {@link Host} in a process of its own, under a kill and repeated calls. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(240)
class HostTest {
  private static final HttpClient HTTP = Http.newClient();
  private static final String TRACE = "4bf92f3577b34da6a3ce929d0e0e4736";
  private static final String CALL = "?gid=g&trans_type=saga&branch_id=01&op=action";
  private static final int TRANSFERS = 6;

  private final Map<String, JdbcTemplate> databases = new HashMap<>();
  private HttpServer collector;
  private AssentNode node;
  private Process process;
  private Path log;
  private int port;

  @BeforeAll
  void deploy(@TempDir Path folder) throws Exception {
    log = folder.resolve("host.log");
    JdbcTemplate server = new JdbcTemplate(Host.database("postgres"));
    for (String name : List.of("north", "south", "audit")) {
      server.execute("DROP DATABASE IF EXISTS " + name);
      server.execute("CREATE DATABASE " + name);
      JdbcTemplate jdbc = new JdbcTemplate(Host.database(name));
      Barrier.of(jdbc.getDataSource()).createTable();
      jdbc.execute("CREATE TABLE log (what TEXT)");
      jdbc.execute("CREATE TABLE account (id, cents) AS VALUES ('alice', 100), ('bob', 0)");
      databases.put(name, jdbc);
    }
    collector = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    collector.start();
    node =
        new AssentNode(
            "--tracing.endpoint=http://127.0.0.1:" + collector.getAddress().getPort(),
            "--transactions.requestTimeoutMs=30000");
    try (ServerSocket socket = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
      port = socket.getLocalPort();
    }
    start();
  }

  @AfterAll
  void stop() {
    Optional.ofNullable(process).ifPresent(one -> one.destroyForcibly().onExit().join());
    node.close();
    collector.stop(0);
  }

  @Test
  void transfersAreExactAndInOneTrace() throws Exception {
    for (int at = 0; at < TRANSFERS; at++) {
      String query =
          "?gid=t%d&to=%s&cents=%d".formatted(at, at % 2 == 0 ? "bob" : "nobody", 1 << at);
      expect(200, "", get("/transfer" + query, "north"));
      if (at == TRANSFERS / 2) {
        until(() -> count("north", "outbox") > 0);
        process.destroyForcibly().waitFor();
        start();
      }
    }
    AssentClient client = node.client();
    until(
        () -> {
          node.skipTime(Duration.ofSeconds(5));
          return IntStream.range(0, TRANSFERS)
              .allMatch(at -> client.query("t" + at).orElseThrow().state().isFinal());
        });
    assertEquals(List.of(79, 21), balances("north"));
    assertEquals(List.of(100, 0), balances("south"));
    assertEquals(2 * TRANSFERS, count("north", "outbox"));
    assertEquals(TRANSFERS, count("audit", "request"));
    until(() -> count("audit", "mail") > 0);
    assertEquals(
        List.of("trace " + TRACE),
        databases
            .get("audit")
            .queryForList("SELECT DISTINCT what FROM log WHERE what LIKE 'trace%'", String.class));
    expect(200, "submit", get("/actuator/metrics/assent.client", "north"));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"closed", "refused", "locked", "silent", "redirected", "anonymous", "expired"})
  void anInterceptorStopsACallWithoutDecidingIt(String tenant) throws Exception {
    HttpResponse<String> response = get("/debit" + CALL, tenant);
    expect(
        500,
        tenant.matches("closed|refused") ? "failure" : "Tenants has stopped the call",
        response);
    assertFalse(response.body().contains("FAILURE"));
  }

  @Test
  void metersHaveTheErrorOfAHandler() throws Exception {
    expect(500, "broken", get("/open" + CALL, "locked"));
    for (String meter : List.of("assent.handler", "http.server.requests")) {
      until(
          () -> get("/actuator/metrics/" + meter, "north").body().contains("ArithmeticException"));
    }
  }

  @Test
  void theClusterIsPartOfHealthButNotOfLiveness() throws Exception {
    until(() -> get("/actuator/health/assent", "north").body().contains("UP"));
    expect(200, "UP", get("/actuator/health/liveness", "north"));
    expect(404, "", get("/actuator/health/liveness/assent", "north"));
  }

  private void start() throws Exception {
    process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-cp",
                System.getProperty("java.class.path"),
                Host.class.getName(),
                "--spring.config.name=host",
                "--server.port=" + port,
                "--assent.endpoints=" + node.url())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile())
            .start();
    until(() -> Files.readString(log).contains("Started Host"));
  }

  private void until(Callable<Boolean> holds) throws Exception {
    while (!holds.call()) {
      assertTrue(process.isAlive(), Files.readString(log));
      Thread.sleep(100);
    }
  }

  private HttpResponse<String> get(String target, String tenant) throws Exception {
    return HTTP.send(
        HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + target))
            .header("X-Tenant", tenant)
            .header("traceparent", "00-" + TRACE + "-00f067aa0ba902b7-01")
            .build(),
        HttpResponse.BodyHandlers.ofString());
  }

  private List<Integer> balances(String tenant) {
    return databases
        .get(tenant)
        .queryForList("SELECT cents FROM account ORDER BY id", Integer.class);
  }

  private int count(String database, String what) {
    return databases
        .get(database)
        .queryForObject("SELECT count(*) FROM log WHERE what = ?", Integer.class, what);
  }

  private void expect(int status, String text, HttpResponse<String> response) throws IOException {
    assertEquals(status, response.statusCode(), Files.readString(log));
    assertTrue(response.body().contains(text), response.body());
  }
}
