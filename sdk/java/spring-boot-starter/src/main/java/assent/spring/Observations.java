package assent.spring;

import assent.RequestObserver;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import io.micrometer.observation.transport.Kind;
import io.micrometer.observation.transport.SenderContext;
import java.util.Map;
import java.util.function.Supplier;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.util.function.SingletonSupplier;

/** Reports to Micrometer, whose tracing also writes the headers of a client's requests. */
final class Observations {
  private Observations() {}

  static Supplier<ObservationRegistry> registryOf(BeanFactory beans) {
    return SingletonSupplier.of(
        () ->
            beans
                .getBeanProvider(ObservationRegistry.class)
                .getIfUnique(() -> ObservationRegistry.NOOP));
  }

  static RequestObserver ofClient(BeanFactory beans) {
    Supplier<ObservationRegistry> registry = registryOf(beans);
    return (operation, headers) -> {
      SenderContext<Map<String, String>> context = new SenderContext<>(Map::put, Kind.CLIENT);
      context.setCarrier(headers);
      Observation observation =
          Observation.createNotStarted("assent.client", () -> context, registry.get())
              .contextualName("assent " + operation)
              .lowCardinalityKeyValue("operation", operation)
              .start();
      return status -> stop(observation, status);
    };
  }

  static void stop(Observation observation, int status) {
    observation.lowCardinalityKeyValue("status", String.valueOf(status)).stop();
  }
}
