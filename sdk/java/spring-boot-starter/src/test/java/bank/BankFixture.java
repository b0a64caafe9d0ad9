package bank;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.AssentClient;
import assent.State;
import assent.junit.AssentNode;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.time.Duration;
import java.util.Base64;
import java.util.UUID;
import org.flywaydb.core.Flyway;
import org.jose4j.jwk.JsonWebKey;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwk.OctetKeyPairJsonWebKey;
import org.jose4j.jwk.OkpJwkGenerator;
import org.jose4j.jws.JsonWebSignature;
import org.jose4j.jwt.JwtClaims;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.springframework.boot.SpringApplication;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.jdbc.core.JdbcTemplate;

/**
 * Runs {@link Bank} on a real database and a real node. {@code npm run test:java-sdk} starts the
 * databases.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@Timeout(120)
abstract class BankFixture {
  @RegisterExtension
  static final AssentNode NODE = new AssentNode("--transactions.requestTimeoutMs=30000");

  static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
  static final Duration WAIT = Duration.ofMinutes(1);

  final String scheme;
  private OctetKeyPairJsonWebKey key;
  ConfigurableApplicationContext context;
  private String origin;
  JdbcTemplate jdbc;
  AssentClient assent;
  Bank.Ledger ledger;

  /** It is also the id of an account. */
  String gid;

  BankFixture(String scheme) {
    this.scheme = scheme;
  }

  @BeforeAll
  void start(@TempDir Path folder) throws Exception {
    key = OkpJwkGenerator.generateJwk(OctetKeyPairJsonWebKey.SUBTYPE_ED25519);
    key.setKeyId("test");
    key.setOtherParameter("sub", "orders");
    JsonWebKeySet keys = new JsonWebKeySet(key);
    URI database = URI.create(System.getenv("ASSENT_TEST_" + scheme.toUpperCase()));
    int port = freePort();
    origin = "http://127.0.0.1:" + port;
    context =
        SpringApplication.run(
            Bank.class,
            "--server.address=127.0.0.1",
            "--server.port=" + port,
            "--server.servlet.context-path=/bank",
            "--spring.main.banner-mode=off",
            "--spring.flyway.enabled=false",
            "--logging.level.root=off",
            "--spring.jackson.property-naming-strategy=SNAKE_CASE",
            "--spring.datasource.url=jdbc:"
                + scheme
                + "://127.0.0.1:"
                + database.getPort()
                + database.getPath(),
            "--spring.datasource.username=" + database.getUserInfo().split(":")[0],
            "--spring.datasource.password=" + database.getUserInfo().split(":")[1],
            "--assent.endpoints=" + NODE.url(),
            "--assent.signing-keys-file="
                + Files.writeString(
                    folder.resolve("private.json"),
                    keys.toJson(JsonWebKey.OutputControlLevel.INCLUDE_PRIVATE)),
            "--assent.check-back-url=" + url("/assent/check-back"),
            "--assent.barrier.create-table=true",
            "--assent.signature.audience=" + origin,
            "--assent.signature.keys-urls=" + NODE.keysUrl(),
            "--assent.signature.worker-keys-files.orders="
                + Files.writeString(folder.resolve("public.json"), keys.toJson()),
            "--assent.signature.any-caller=true");
    jdbc = context.getBean(JdbcTemplate.class);
    assent = context.getBean(AssentClient.class);
    ledger = context.getBean(Bank.Ledger.class);
    jdbc.execute(
        "CREATE TABLE IF NOT EXISTS account (id VARCHAR(64) PRIMARY KEY, cents BIGINT CHECK (cents"
            + " >= 0), version BIGINT)");
    jdbc.execute("CREATE TABLE IF NOT EXISTS receipt (id SERIAL PRIMARY KEY)");
    jdbc.execute("CREATE TABLE IF NOT EXISTS ticket (id BIGINT PRIMARY KEY)");
    jdbc.execute("CREATE TABLE IF NOT EXISTS ids (name VARCHAR(64) PRIMARY KEY, last_id BIGINT)");
    jdbc.execute("DROP TABLE dtm_barrier.barrier");
    Flyway.configure()
        .dataSource(jdbc.getDataSource())
        .table("history_" + port)
        .baselineOnMigrate(true)
        .locations("classpath:assent/flyway/" + scheme)
        .load()
        .migrate();
  }

  @AfterAll
  void stop() {
    context.close();
  }

  @BeforeEach
  void openAccounts() {
    gid = UUID.randomUUID().toString();
    jdbc.update("INSERT INTO account VALUES (?, 100, 0), (?, 100, 0)", gid, gid + "-to");
  }

  State end() throws InterruptedException {
    return end(gid);
  }

  State end(String id) throws InterruptedException {
    while (!assent.query(id).orElseThrow().state().isFinal()) {
      Thread.sleep(20);
    }
    return assent.query(id).orElseThrow().state();
  }

  String url(String path) {
    return origin + "/bank" + path;
  }

  String move(long cents) {
    return "{\"account\":\"" + gid + "\",\"cents\":" + cents + "}";
  }

  long balance() {
    return balance(gid);
  }

  long balance(String account) {
    return jdbc.queryForObject("SELECT cents FROM account WHERE id = ?", Long.class, account);
  }

  HttpResponse<String> call(String path, String branch, String op, String body) throws Exception {
    return HTTP.send(request(path, branch, op, body), HttpResponse.BodyHandlers.ofString());
  }

  HttpRequest request(String path, String branch, String op, String body) throws Exception {
    String target =
        "/bank" + path + "?gid=" + gid + "&trans_type=saga&branch_id=" + branch + "&op=" + op;
    byte[] digest = MessageDigest.getInstance("SHA-256").digest(body.getBytes(UTF_8));
    JwtClaims claims =
        JwtClaims.parse(
            "{\"sub\":\"orders\",\"aud\":\"%s\",\"method\":\"POST\",\"path\":\"%s\",\"gid\":\"%s\",\"trans_type\":\"saga\",\"branch_id\":\"%s\",\"op\":\"%s\",\"body_sha256\":\"%s\"}"
                .formatted(
                    origin,
                    target,
                    gid,
                    branch,
                    op,
                    Base64.getUrlEncoder().withoutPadding().encodeToString(digest)));
    claims.setIssuedAtToNow();
    claims.setExpirationTimeMinutesInTheFuture(5);
    JsonWebSignature token = new JsonWebSignature();
    token.setAlgorithmHeaderValue("EdDSA");
    token.setKeyIdHeaderValue(key.getKeyId());
    token.setHeader("typ", "JWT");
    token.setKey(key.getPrivateKey());
    token.setPayload(claims.toJson());
    return HttpRequest.newBuilder(URI.create(origin + target))
        .header("Assent-Signature", token.getCompactSerialization())
        .header("Content-Type", "application/json")
        .POST(HttpRequest.BodyPublishers.ofString(body))
        .build();
  }

  static void expect(int status, String text, HttpResponse<String> response) {
    assertEquals(status, response.statusCode(), response.body());
    assertTrue(response.body().contains(text), response.body());
  }

  private static int freePort() throws IOException {
    try (ServerSocket socket = new ServerSocket(0, 0, InetAddress.getLoopbackAddress())) {
      return socket.getLocalPort();
    }
  }
}
