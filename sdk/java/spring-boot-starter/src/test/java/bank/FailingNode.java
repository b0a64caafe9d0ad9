package bank;

import static java.nio.charset.StandardCharsets.UTF_8;

import assent.AssentClient;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;

/** A proxy of the node, which has no leader for some routes. */
final class FailingNode implements AutoCloseable {
  /** The distinct requests that have failed. */
  final Set<String> failed = ConcurrentHashMap.newKeySet();

  final AssentClient client;
  private final HttpServer server;

  FailingNode(Predicate<String> failsPath) throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext(
        "/",
        exchange -> {
          String body = new String(exchange.getRequestBody().readAllBytes(), UTF_8);
          if (failsPath.test(exchange.getRequestURI().getPath())) {
            failed.add(body);
            respond(exchange, 503, "{\"code\":\"NO_LEADER\"}");
            return;
          }
          HttpRequest request =
              HttpRequest.newBuilder(URI.create(BankFixture.NODE.url() + exchange.getRequestURI()))
                  .header("Content-Type", "application/json")
                  .method(exchange.getRequestMethod(), HttpRequest.BodyPublishers.ofString(body))
                  .build();
          HttpResponse<String> response =
              BankFixture.HTTP.sendAsync(request, HttpResponse.BodyHandlers.ofString()).join();
          respond(exchange, response.statusCode(), response.body());
        });
    server.start();
    client =
        AssentClient.builder("http://127.0.0.1:" + server.getAddress().getPort())
            .totalTimeout(Duration.ofSeconds(3))
            .build();
  }

  private static void respond(HttpExchange exchange, int status, String body) throws IOException {
    try (exchange) {
      exchange.sendResponseHeaders(status, 0);
      exchange.getResponseBody().write(body.getBytes(UTF_8));
    }
  }

  @Override
  public void close() {
    server.stop(0);
  }
}
