package assent.junit;

import assent.AssentClient;
import assent.internal.Http;
import assent.internal.Json;
import assent.internal.Receipts;
import assent.signature.Keys;
import assent.signature.Verifier;
import com.fasterxml.jackson.databind.JsonNode;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jose4j.jwk.JsonWebKey;
import org.jose4j.jwk.JsonWebKeySet;
import org.jose4j.jwk.OctetKeyPairJsonWebKey;
import org.jose4j.jwk.OkpJwkGenerator;
import org.jose4j.lang.JoseException;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.TestWatcher;

/**
 * A cluster of one node that signs its calls, on free loopback ports and in a temporary folder. It
 * runs the program that {@code $ASSENT_NODE} names, or else {@code assent-node} from the path.
 *
 * <pre>{@code
 * @RegisterExtension static final AssentNode NODE = new AssentNode();
 * }</pre>
 *
 * <p>It starts at its first use, and ends with the test class. A later class that shares the field
 * gets an empty node with the same URL and keys, because Spring keeps both in its cached context. A
 * failed test prints the node's log. A test fails if it leaves a call that has succeeded without a
 * required receipt.
 */
public final class AssentNode
    implements BeforeAllCallback, AfterAllCallback, AfterEachCallback, TestWatcher, AutoCloseable {
  private static final Duration TIMEOUT = Duration.ofMinutes(1);
  private static final Duration CHECK_TIMEOUT = Duration.ofSeconds(5);
  private static final HttpClient HTTP = Http.newClient();
  private static final int STUCK_BYTES_MAX = 16 << 20;
  private static final int LOG_CHARS_MAX = 64 << 10;
  private static final Pattern GREETING = Pattern.compile("HTTP API +(\\S+)/api/dtmsvr$");

  private final List<String> flags;
  private final StringBuffer log = new StringBuffer();
  private final Set<String> runningClasses = new HashSet<>();
  private final Set<String> unprovenRoutes = new HashSet<>();
  private Path folder;
  private Process process;
  private Thread killer;
  private String url;
  private String signingKeys;
  private int lastPort;

  /** The flags go to {@code assent-node}, such as {@code --transactions.requestTimeoutMs=30000}. */
  public AssentNode(String... flags) {
    this.flags = List.of(flags);
  }

  /** Returns its endpoint, such as {@code http://127.0.0.1:40123}. */
  public synchronized String url() {
    if (url == null && lastPort != 0) {
      try {
        start(lastPort);
      } catch (IllegalStateException e) {
        // Another process may have taken the port. Only a test that has kept the URL needs it.
        System.err.println("assent-node has not started again on port " + lastPort + ":\n" + log);
      }
    }
    if (url == null) {
      start(0);
    }
    return url;
  }

  /** Returns the URL of the public keys with which a service verifies its calls. */
  public String keysUrl() {
    return url() + "/v1/signing-keys";
  }

  /** Returns a new client without further options. */
  public AssentClient client() {
    return AssentClient.builder(url()).build();
  }

  /** Returns a verifier of its calls to the service at this origin. */
  public Verifier verifier(String audience) {
    return Verifier.builder()
        .audience(audience)
        .clusterKeys(Keys.urls(List.of(keysUrl())))
        .anyCaller()
        .build();
  }

  /** Moves the node's time forward, so that retries, timeouts and check-backs come at once. */
  public void skipTime(Duration duration) {
    HttpRequest request =
        HttpRequest.newBuilder(URI.create(url() + "/v1/dev/time"))
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofString("{\"skipMs\":" + duration.toMillis() + "}"))
            .build();
    try {
      HttpResponse<String> response = Http.send(HTTP, request, TIMEOUT, LOG_CHARS_MAX);
      if (response.statusCode() != 200) {
        throw new IllegalStateException("time was not skipped: " + response.body());
      }
    } catch (Http.Lost e) {
      throw new IllegalStateException("time was not skipped", e);
    }
  }

  @Override
  public synchronized void beforeAll(ExtensionContext context) {
    runningClasses.add(context.getUniqueId());
    // A cached context does not ask for the URL again.
    if (lastPort != 0) {
      url();
    }
  }

  @Override
  public synchronized void afterEach(ExtensionContext context) {
    for (JsonNode group : stuckGroups()) {
      String route = group.path("target").asText() + group.path("route").asText();
      // The call stays listed, and must not fail the later tests too.
      if (group.path("errorKind").asText().equals("no_receipt") && unprovenRoutes.add(route)) {
        throw new AssertionError(route + " has succeeded without a receipt. " + Receipts.FIXES);
      }
    }
  }

  /** The test may have stopped the node, or demanded a token. */
  private Iterable<JsonNode> stuckGroups() {
    if (url == null) {
      return List.of();
    }
    HttpRequest request = HttpRequest.newBuilder(URI.create(url + "/v1/stuck")).build();
    try {
      return Json.parse(Http.send(HTTP, request, CHECK_TIMEOUT, STUCK_BYTES_MAX).body())
          .path("groups");
    } catch (Http.Lost e) {
      return List.of();
    }
  }

  /** The node outlasts nested classes, and those that run in parallel. */
  @Override
  public synchronized void afterAll(ExtensionContext context) {
    if (runningClasses.remove(context.getUniqueId()) && runningClasses.isEmpty()) {
      close();
    }
  }

  @Override
  public void testFailed(ExtensionContext context, Throwable cause) {
    System.err.println("The log of assent-node:\n" + log);
  }

  /** Stops the node and deletes its data. The next use starts an empty node at the same URL. */
  @Override
  public synchronized void close() {
    url = null;
    unprovenRoutes.clear();
    if (process != null) {
      kill(process);
      Runtime.getRuntime().removeShutdownHook(killer);
      process = null;
    }
    if (folder != null) {
      try (Stream<Path> paths = Files.walk(folder)) {
        paths.sorted(Comparator.reverseOrder()).forEach(path -> path.toFile().delete());
      } catch (IOException e) {
        throw new UncheckedIOException(e);
      }
      folder = null;
    }
  }

  private void start(int port) {
    try {
      folder = Files.createTempDirectory("assent-node-");
      Process started = new ProcessBuilder(command(port)).redirectErrorStream(true).start();
      process = started;
      killer = new Thread(() -> kill(started));
      Runtime.getRuntime().addShutdownHook(killer);
      CompletableFuture<String> ready = new CompletableFuture<>();
      Thread reader = new Thread(() -> readLog(started, ready), "assent-node-log");
      reader.setDaemon(true);
      reader.start();
      url = ready.orTimeout(TIMEOUT.toSeconds(), TimeUnit.SECONDS).join();
      lastPort = URI.create(url).getPort();
    } catch (IOException | JoseException | CompletionException e) {
      close();
      throw new IllegalStateException(
          "the node has not started. Put assent-node on the PATH, or set ASSENT_NODE to its path.\n"
              + log,
          e);
    }
  }

  synchronized String signingKeys() throws JoseException {
    if (signingKeys == null) {
      signingKeys = newSigningKeys();
    }
    return signingKeys;
  }

  private static String newSigningKeys() throws JoseException {
    OctetKeyPairJsonWebKey key =
        OkpJwkGenerator.generateJwk(OctetKeyPairJsonWebKey.SUBTYPE_ED25519);
    key.setKeyId(key.calculateBase64urlEncodedThumbprint("SHA-256"));
    return new JsonWebKeySet(key).toJson(JsonWebKey.OutputControlLevel.INCLUDE_PRIVATE);
  }

  private List<String> command(int port) throws IOException, JoseException {
    // Only its owner can read a temporary file.
    Path keys = Files.createTempFile(folder, "signing-keys-", ".json");
    Files.writeString(keys, signingKeys());
    String program = System.getenv().getOrDefault("ASSENT_NODE", "assent-node");
    List<String> command = new ArrayList<>(launcher(program, System.getProperty("os.name")));
    command.addAll(
        List.of(
            "--dev",
            "--time-skipping",
            "--node.dataDir=" + folder.resolve("data"),
            "--listen.httpPort=" + port,
            "--listen.grpcPort=0",
            "--listen.peerPort=0"));
    if (flags.stream().noneMatch(flag -> flag.startsWith("--participants.signingKeysFile"))) {
      command.add("--participants.signingKeysFile=" + keys);
    }
    command.addAll(flags);
    return command;
  }

  /** On Windows, npm installs a batch file, which Java finds only with its extension. */
  static List<String> launcher(String program, String system) {
    if (program.matches(".*\\.[cm]?js")) {
      return List.of("node", program);
    }
    boolean isBatch = system.startsWith("Windows") && program.endsWith("assent-node");
    return List.of(isBatch ? program + ".cmd" : program);
  }

  private void readLog(Process from, CompletableFuture<String> ready) {
    try (BufferedReader lines = from.inputReader(StandardCharsets.UTF_8)) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        log.append(line).append('\n').delete(0, Math.max(0, log.length() - LOG_CHARS_MAX));
        Matcher greeting = GREETING.matcher(line);
        if (greeting.find()) {
          ready.complete(greeting.group(1));
        }
      }
      ready.completeExceptionally(new IOException("the node has exited"));
    } catch (IOException e) {
      ready.completeExceptionally(e);
    }
  }

  private static void kill(Process process) {
    // The program may be a launcher.
    process.descendants().forEach(ProcessHandle::destroyForcibly);
    process.destroyForcibly().onExit().join();
  }
}
