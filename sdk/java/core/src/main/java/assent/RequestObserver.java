package assent;

import java.util.Map;
import java.util.function.IntConsumer;

/** Connects a client to tracing and metrics. It must be thread-safe. */
@FunctionalInterface
public interface RequestObserver {
  /**
   * Is called on the caller's thread, before each HTTP request.
   *
   * @param operation the cluster's route, such as {@code submit}, or {@code try} for a TCC try
   * @param headers takes the trace context. In a handler it begins with that of the call.
   * @return what receives the response's status, or 0 if none has arrived
   */
  IntConsumer start(String operation, Map<String, String> headers);
}
