package assent.conformance;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetSocketAddress;
import java.util.Collections;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executors;

/**
 * The test service of test/sdk/conformance, whose README describes it. It uses only the public API.
 */
public final class Main {
  static final ObjectMapper JSON = new ObjectMapper();
  private static final Map<String, App> APPS = new ConcurrentHashMap<>();

  private Main() {}

  public static void main(String[] arguments) throws IOException {
    HttpServer server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.setExecutor(Executors.newCachedThreadPool());
    server.createContext("/commands/", Main::command);
    server.createContext(
        "/apps/",
        exchange -> {
          String[] path = exchange.getRequestURI().getPath().split("/");
          APPS.get(path[2]).route(path[3]).toHttpHandler().handle(exchange);
        });
    server.start();
    System.out.println("listening " + server.getAddress().getPort());
    System.in.transferTo(OutputStream.nullOutputStream());
    System.exit(0);
  }

  private static void command(HttpExchange exchange) throws IOException {
    try (exchange) {
      String[] path = exchange.getRequestURI().getPath().split("/");
      Map<String, Object> response;
      try {
        response =
            Collections.singletonMap(
                "value", execute(path[2], path[3], JSON.readTree(exchange.getRequestBody())));
      } catch (Exception e) {
        response = Map.of("problem", Problems.of(e));
      }
      byte[] body = JSON.writeValueAsBytes(response);
      exchange.sendResponseHeaders(200, body.length);
      exchange.getResponseBody().write(body);
    }
  }

  private static Object execute(String id, String command, JsonNode given) throws Exception {
    switch (command) {
      case "deploy" -> APPS.put(id, new App(given));
      case "close" -> APPS.remove(id);
      default -> {
        return APPS.get(id).execute(command, given);
      }
    }
    return null;
  }
}
