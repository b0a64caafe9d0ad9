package assent.spring;

import assent.handler.Endpoint;
import assent.handler.Request;
import assent.handler.Response;
import io.micrometer.observation.Observation;
import io.micrometer.observation.ObservationRegistry;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.util.function.Supplier;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.web.HttpRequestHandler;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.filter.ServerHttpObservationFilter;
import org.springframework.web.method.HandlerMethod;

/** Serves one endpoint within the application's interceptors and an observation. */
final class Route implements HttpRequestHandler {
  private static final String ERROR = Route.class.getName() + ".error";

  private final BeanFactory beans;
  private final String path;
  private final HandlerMethod target;
  private final Endpoint endpoint;
  private final Supplier<ObservationRegistry> registry;

  Route(BeanFactory beans, String path, HandlerMethod target, Endpoint endpoint) {
    this.beans = beans;
    this.path = path;
    this.target = target;
    this.endpoint = endpoint;
    registry = Observations.registryOf(beans);
  }

  static void recordError(Throwable error) {
    RequestAttributes request = RequestContextHolder.getRequestAttributes();
    if (request != null) {
      request.setAttribute(ERROR, error, RequestAttributes.SCOPE_REQUEST);
    }
  }

  /** Throws nothing, because an exception handler of the application could respond with 200. */
  @Override
  public void handleRequest(HttpServletRequest request, HttpServletResponse response) {
    response.setStatus(500);
    Interceptors interceptors = new Interceptors(request, response);
    Observation observation =
        Observation.createNotStarted("assent.handler", registry.get())
            .lowCardinalityKeyValue("path", path)
            .start();
    try {
      interceptors.preHandle(beans, target.createWithResolvedBean());
      send(observation.scopedChecked(() -> serve(request)), response);
      interceptors.postHandle();
    } catch (Throwable e) {
      request.setAttribute(ERROR, e);
      System.getLogger("assent")
          .log(
              System.Logger.Level.ERROR,
              "a call of " + path + " has failed outside its handler",
              e);
      if (!response.isCommitted()) {
        send(Response.ofError(e), response);
      }
    } finally {
      Throwable error = (Throwable) request.getAttribute(ERROR);
      interceptors.afterCompletion(error instanceof Exception exception ? exception : null);
      if (error != null) {
        observation.error(error);
        ServerHttpObservationFilter.findObservationContext(request)
            .ifPresent(context -> context.setError(error));
      }
      Observations.stop(observation, response.getStatus());
    }
  }

  private Response serve(HttpServletRequest request) throws IOException {
    String query = request.getQueryString() == null ? "" : "?" + request.getQueryString();
    return endpoint.serve(
        new Request(
            request.getMethod(),
            request.getRequestURI() + query,
            request::getHeader,
            request.getInputStream()));
  }

  private static void send(Response response, HttpServletResponse to) {
    byte[] body = response.bytes();
    to.resetBuffer();
    to.setStatus(response.status());
    response.headers().forEach(to::setHeader);
    to.setContentLength(body.length);
    try {
      to.getOutputStream().write(body);
    } catch (IOException | IllegalStateException e) {
      System.getLogger("assent").log(System.Logger.Level.WARNING, "a response was not sent", e);
    }
  }
}
