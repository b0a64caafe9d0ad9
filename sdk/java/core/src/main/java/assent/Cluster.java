package assent;

import assent.RejectedException.Reason;
import assent.internal.Attempt;
import assent.internal.Deadline;
import assent.internal.Http;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Supplier;
import java.util.stream.IntStream;

/** Sends requests to the nodes, and fails over between them. */
final class Cluster {
  private static final int RESPONSE_BYTES_MAX = 256 << 20;
  private static final long BACKOFF_MS = 100;
  private static final long BACKOFF_MS_MAX = 2_000;
  private static final long OVERLOAD_PAUSE_MS = 1_000;
  private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(1);

  /** No attempt starts with less time left: being cut off would only make the outcome unknown. */
  private static final Duration LAST_ATTEMPT_MIN = Duration.ofMillis(200);

  private final List<String> endpoints;
  private final Transport http;
  private final Supplier<String> token;
  private final Duration attemptTimeout;
  private final Duration totalTimeout;
  private final AtomicInteger current;
  private final RetryBudget budget;

  Cluster(
      List<String> endpoints,
      Transport http,
      Supplier<String> token,
      Duration attemptTimeout,
      Duration totalTimeout) {
    this.endpoints = endpoints;
    this.http = http;
    this.token = token;
    this.attemptTimeout = attemptTimeout;
    this.totalTimeout = totalTimeout;
    current = new AtomicInteger();
    budget = new RetryBudget();
  }

  private Cluster(Cluster shared, Duration timeout) {
    endpoints = shared.endpoints;
    http = shared.http;
    token = shared.token;
    totalTimeout = Deadline.min(shared.totalTimeout, timeout);
    // A node that hangs must leave time for another.
    attemptTimeout =
        Deadline.min(shared.attemptTimeout, endpoints.size() == 1 ? timeout : timeout.dividedBy(2));
    current = shared.current;
    budget = shared.budget;
  }

  /** Returns a view whose requests, with their retries, take at most {@code timeout}. */
  Cluster within(Duration timeout) {
    return new Cluster(this, timeout);
  }

  Duration totalTimeout() {
    return totalTimeout;
  }

  String currentEndpoint() {
    return endpoints.get(current.get());
  }

  boolean isAvailable() {
    int first = current.get();
    return IntStream.range(first, first + endpoints.size())
        .anyMatch(at -> isReady(endpoints.get(at % endpoints.size())));
  }

  private boolean isReady(String endpoint) {
    HttpRequest probe = HttpRequest.newBuilder(URI.create(endpoint).resolve("../readyz")).build();
    try {
      return Http.send(http.client(), probe, PROBE_TIMEOUT, RESPONSE_BYTES_MAX).statusCode() == 200;
    } catch (Http.Lost e) {
      return false;
    }
  }

  JsonNode post(String route, JsonNode body) throws ClusterError {
    try {
      return send(route, route, body, totalTimeout);
    } catch (ClusterError e) {
      // A retry of the handler may get through, so this attempt must not pay in another way.
      boolean isTransient = e.reason == Reason.UNAVAILABLE || e.status == 401 || e.status == 403;
      throw isTransient && Attempt.mayRepeat(body.path("gid").asText()) ? e.withUnknown(true) : e;
    }
  }

  JsonNode get(String route) throws ClusterError {
    return send(route, route, null, totalTimeout);
  }

  /** A retry takes {@code retryRoute}, which does not wait: a node could hold it for too long. */
  JsonNode poll(String route, String retryRoute, Deadline deadline) throws ClusterError {
    return send(route, retryRoute, null, Deadline.min(totalTimeout, deadline.left()));
  }

  /** Once an attempt may have taken effect, no later one can prove that the request has not. */
  private JsonNode send(String route, String retryRoute, JsonNode body, Duration timeout)
      throws ClusterError {
    AskedGid gid = AskedGid.of(route, body);
    String text = body == null ? null : body.toString();
    Deadline deadline = Deadline.after(timeout);
    Map<String, String> misses = new TreeMap<>();
    long[] responseNanos = new long[endpoints.size()];
    boolean isUnknown = false;
    boolean wasShed = false;
    for (int tried = 1; ; tried++) {
      int at = current.get();
      long asked = System.nanoTime();
      try {
        JsonNode response =
            attempt(
                endpoints.get(at) + "/" + (tried == 1 ? route : retryRoute), gid, text, deadline);
        budget.succeeded(wasShed);
        return response;
      } catch (ClusterError e) {
        isUnknown |= e.isUnknown;
        if (e.reason != Reason.UNAVAILABLE) {
          throw e.withUnknown(isUnknown);
        }
        misses.put(endpoints.get(at), e.getMessage());
        responseNanos[at] = e.status == 0 ? 0 : System.nanoTime() - asked;
        // Concurrent failures at one endpoint advance only once.
        current.compareAndSet(at, (at + 1) % endpoints.size());
        wasShed = e.code.equals("OVERLOADED");
        // A node without a leader waits for one, so a shorter attempt would be cut off.
        long needed = Math.max(LAST_ATTEMPT_MIN.toNanos(), responseNanos[current.get()]);
        if (!awaitRetry(tried, wasShed, new Deadline(deadline.nanos() - needed))) {
          throw new ClusterError(
              e.status,
              e.code,
              Reason.UNAVAILABLE,
              isUnknown,
              "no node has served the request in " + tried + " attempts: " + misses);
        }
      }
    }
  }

  /** After an overload it waits even before the next endpoint, which has the same leader. */
  private boolean awaitRetry(int tried, boolean wasShed, Deadline latest) {
    if (!wasShed) {
      int rounds = Math.min(tried / endpoints.size(), 16);
      long full =
          tried % endpoints.size() == 0 ? Math.min(BACKOFF_MS_MAX, BACKOFF_MS << (rounds - 1)) : 0;
      return latest.pause(full / 2 + ThreadLocalRandom.current().nextLong(full / 2 + 1));
    }
    while (latest.pause(
        OVERLOAD_PAUSE_MS / 2 + ThreadLocalRandom.current().nextLong(OVERLOAD_PAUSE_MS))) {
      if (budget.tryTake()) {
        return true;
      }
    }
    return false;
  }

  private JsonNode attempt(String url, AskedGid gid, String body, Deadline deadline)
      throws ClusterError {
    URI target = URI.create(url).normalize();
    HttpRequest.Builder request =
        HttpRequest.newBuilder(target).header("Accept", "application/json");
    gid.addTo(request);
    if (body != null) {
      request
          .header("Content-Type", "application/json")
          .POST(HttpRequest.BodyPublishers.ofString(body));
    }
    if (token != null) {
      request.header("Authorization", "Bearer " + token.get());
    }
    HttpResponse<String> response;
    try {
      response =
          http.send(
              target.getPath().replaceFirst(".*/", ""),
              request,
              Deadline.min(attemptTimeout, deadline.left()),
              RESPONSE_BYTES_MAX);
    } catch (Http.Lost e) {
      throw new ClusterError(0, "", Reason.UNAVAILABLE, e.mayHaveArrived(), e.getMessage());
    }
    gid.checkEcho(response.headers());
    if (response.statusCode() != 200) {
      throw ClusterError.of(
          response.statusCode(),
          response.headers().firstValue("Assent-Code").orElse(""),
          response.body());
    }
    JsonNode json = Json.parse(response.body());
    if (!json.isObject()) {
      throw ClusterError.malformed(response.body());
    }
    gid.checkRecord(json);
    response
        .headers()
        .firstValue("Assent-Outcome")
        .ifPresent(outcome -> ((ObjectNode) json).put("outcome", outcome));
    return json;
  }
}
