package assent;

import assent.internal.Attempt;
import assent.internal.Http;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntConsumer;

/** Sends a client's requests with their trace context. */
record Transport(HttpClient client, RequestObserver observer) {
  HttpResponse<String> send(
      String operation, HttpRequest.Builder request, Duration timeout, int bytesMax)
      throws Http.Lost {
    Map<String, String> trace =
        new HashMap<>(Attempt.isInCall() ? Attempt.current().traceHeaders : Map.of());
    IntConsumer end = observer.start(operation, trace);
    int status = 0;
    try {
      HttpHeaders given = request.build().headers();
      trace.keySet().removeIf(name -> given.firstValue(name).isPresent());
      trace.forEach(request::header);
      HttpResponse<String> response = Http.send(client, request.build(), timeout, bytesMax);
      status = response.statusCode();
      return response;
    } finally {
      end.accept(status);
    }
  }
}
