package assent.spring;

import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.web.context.request.RequestAttributes;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.HandlerMapping;
import org.springframework.web.servlet.handler.AbstractHandlerMapping;
import org.springframework.web.servlet.handler.ConversionServiceExposingInterceptor;
import org.springframework.web.servlet.handler.MappedInterceptor;
import org.springframework.web.servlet.resource.ResourceUrlProviderExposingInterceptor;
import org.springframework.web.util.ContentCachingResponseWrapper;

/**
 * Runs the interceptors of the application's controllers around one call. They can stop it, but
 * cannot respond: the cluster would take their 200 for a success, and their 409 for a refusal.
 */
final class Interceptors {
  private static final String VIEW_BEAN = "openEntityManagerInViewInterceptor";
  private static final String VIEW_CLASS =
      "org.springframework.orm.jpa.support.OpenEntityManagerInViewInterceptor";

  private final HttpServletRequest request;
  private final HttpServletResponse response;
  private final Deque<HandlerInterceptor> entered = new ArrayDeque<>();
  private final RequestAttributes outer = RequestContextHolder.getRequestAttributes();
  private final ServletRequestAttributes attributes;
  private HandlerMethod handler;
  private Object viewFactory;
  private boolean isViewShared;
  private Object suspendedView;

  Interceptors(HttpServletRequest request, HttpServletResponse response) {
    this.request = request;
    this.response = new HeadersOnly(response);
    attributes = new ServletRequestAttributes(request, this.response);
  }

  void preHandle(BeanFactory beans, HandlerMethod target) throws Exception {
    handler = target;
    viewFactory = viewFactoryOf(beans);
    // Login helpers often take the response from here, and not from their arguments.
    RequestContextHolder.setRequestAttributes(attributes);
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
    // Open-in-view would carry stale entities from one transaction of a handler into the next. It
    // stays only if an interceptor has run within it, and so may have set a tenant's filter.
    if (isViewOpen() && !isViewShared) {
      suspendedView = TransactionSynchronizationManager.unbindResource(viewFactory);
    }
  }

  /**
   * Returns the EntityManagerFactory of Spring Boot's own open-in-view, or null. JPA is optional.
   */
  private static Object viewFactoryOf(BeanFactory beans) {
    Object view = beans.containsBean(VIEW_BEAN) ? beans.getBean(VIEW_BEAN) : null;
    return view != null && view.getClass().getName().equals(VIEW_CLASS)
        ? new BeanWrapperImpl(view).getPropertyValue("entityManagerFactory")
        : null;
  }

  private boolean isViewOpen() {
    return viewFactory != null && TransactionSynchronizationManager.hasResource(viewFactory);
  }

  private void resumeView() {
    if (suspendedView != null && !isViewOpen()) {
      TransactionSynchronizationManager.bindResource(viewFactory, suspendedView);
    }
  }

  private void enter(HandlerInterceptor interceptor) throws Exception {
    // Spring MVC appends these two to every application's interceptors.
    boolean isBuiltIn =
        interceptor instanceof ConversionServiceExposingInterceptor
            || interceptor instanceof ResourceUrlProviderExposingInterceptor;
    isViewShared |= !isBuiltIn && isViewOpen();
    if (!interceptor.preHandle(request, response, handler)) {
      throw new IllegalStateException(
          "the interceptor %s has stopped the call. If it is not for handlers, exclude their paths"
              .formatted(interceptor.getClass().getName()));
    }
    entered.push(interceptor);
  }

  void postHandle() throws Exception {
    resumeView();
    for (HandlerInterceptor one : entered) {
      one.postHandle(request, response, handler, null);
    }
  }

  void afterCompletion(Exception error) {
    resumeView();
    for (HandlerInterceptor one : entered) {
      try {
        one.afterCompletion(request, response, handler, error);
      } catch (Throwable e) {
        System.getLogger("assent")
            .log(System.Logger.Level.ERROR, "an interceptor's afterCompletion has failed", e);
      }
    }
    RequestContextHolder.setRequestAttributes(outer);
    attributes.requestCompleted();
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

    // Servlet 6.1 adds these three.
    public void sendRedirect(String location, int status) {}

    public void sendRedirect(String location, boolean clearsBuffer) {}

    public void sendRedirect(String location, int status, boolean clearsBuffer) {}

    @Override
    public void reset() {}

    @Override
    protected void copyBodyToResponse(boolean isComplete) {}
  }
}
