package assent.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.HandlerMapping;
import org.springframework.web.servlet.handler.AbstractHandlerMapping;
import org.springframework.web.servlet.handler.MappedInterceptor;
import org.springframework.web.util.ContentCachingResponseWrapper;

/**
 * Runs the interceptors of the application's controllers around one call. They can stop it, but
 * cannot respond: the cluster would take their 200 for a success, and their 409 for a refusal.
 */
final class Interceptors {
  private final HttpServletRequest request;
  private final HttpServletResponse response;
  private final Deque<HandlerInterceptor> entered = new ArrayDeque<>();
  private HandlerMethod handler;

  Interceptors(HttpServletRequest request, HttpServletResponse response) {
    this.request = request;
    this.response = new HeadersOnly(response);
  }

  void preHandle(BeanFactory beans, HandlerMethod target) throws Exception {
    handler = target;
    HandlerInterceptor[] all =
        beans
            .getBean("requestMappingHandlerMapping", AbstractHandlerMapping.class)
            .getAdaptedInterceptors();
    // A controller's request always has this attribute.
    request.setAttribute(HandlerMapping.URI_TEMPLATE_VARIABLES_ATTRIBUTE, Map.of());
    for (HandlerInterceptor one : all == null ? new HandlerInterceptor[0] : all) {
      if (!(one instanceof MappedInterceptor mapped)) {
        enter(one);
      } else if (mapped.matches(request)) {
        enter(mapped.getInterceptor());
      }
    }
  }

  private void enter(HandlerInterceptor interceptor) throws Exception {
    if (!interceptor.preHandle(request, response, handler)) {
      throw new IllegalStateException(
          "the interceptor %s has stopped the call. If it is not for handlers, exclude their paths"
              .formatted(interceptor.getClass().getName()));
    }
    entered.push(interceptor);
  }

  void postHandle() throws Exception {
    for (HandlerInterceptor one : entered) {
      one.postHandle(request, response, handler, null);
    }
  }

  void afterCompletion(Exception error) {
    for (HandlerInterceptor one : entered) {
      try {
        one.afterCompletion(request, response, handler, error);
      } catch (Throwable e) {
        System.getLogger("assent")
            .log(System.Logger.Level.ERROR, "an interceptor's afterCompletion has failed", e);
      }
    }
  }

  /** Its body is never sent. */
  private static final class HeadersOnly extends ContentCachingResponseWrapper {
    HeadersOnly(HttpServletResponse response) {
      super(response);
    }

    @Override
    public void setStatus(int status) {}

    @Override
    public void sendError(int status) {}

    @Override
    public void sendError(int status, String message) {}

    @Override
    public void sendRedirect(String location) {}

    @Override
    public void reset() {}

    @Override
    protected void copyBodyToResponse(boolean isComplete) {}
  }
}
