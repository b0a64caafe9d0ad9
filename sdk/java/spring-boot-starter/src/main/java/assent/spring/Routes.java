package assent.spring;

import assent.handler.Barrier;
import assent.handler.Endpoint;
import assent.handler.Handlers;
import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import org.springframework.aop.framework.autoproxy.AutoProxyUtils;
import org.springframework.aop.scope.ScopedProxyUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.MethodIntrospector;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotationUtils;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;
import org.springframework.web.HttpRequestHandler;
import org.springframework.web.method.HandlerMethod;

/**
 * Finds the {@link BranchHandler} methods. They bypass the converters and the exception handlers of
 * Spring MVC, whose 409 the cluster would take for a refusal, and whose 200 for a success.
 */
final class Routes {
  private final ConfigurableListableBeanFactory beans;
  private final AssentProperties properties;
  private final Admission admission = new Admission();
  private final Map<String, HttpRequestHandler> routes = new HashMap<>();

  Routes(ConfigurableListableBeanFactory beans, AssentProperties properties) {
    this.beans = beans;
    this.properties = properties;
  }

  Map<String, HttpRequestHandler> find() {
    for (String name : beans.getBeanNamesForType(Object.class, true, false)) {
      Class<?> found =
          ScopedProxyUtils.isScopedTarget(name)
              ? null
              : AutoProxyUtils.determineTargetClass(beans, name);
      if (found != null
          && !found.getName().startsWith("org.springframework.")
          && AnnotationUtils.isCandidateClass(found, BranchHandler.class)) {
        Class<?> type = ClassUtils.getUserClass(found);
        MethodIntrospector.MetadataLookup<BranchHandler> lookup =
            method -> AnnotatedElementUtils.findMergedAnnotation(method, BranchHandler.class);
        MethodIntrospector.selectMethods(type, lookup)
            .forEach((method, annotation) -> add(name, type, method, annotation));
      }
    }
    if (properties.checkBackUrl() != null) {
      Barrier barrier = beans.getBean("assentBarrier", Barrier.class);
      add(
          AssentAutoConfiguration.CHECK_BACK_PATH,
          new HandlerMethod(
              barrier, ClassUtils.getMethod(Barrier.class, "checkBack", String.class)),
          handlers().checkBack(barrier));
    }
    return routes;
  }

  private void add(String bean, Class<?> type, Method method, BranchHandler annotation) {
    BranchMethod handler =
        new BranchMethod(beans, bean, type, method, annotation.acceptsFallback());
    Handlers handlers = handlers();
    HandlerMethod target = new HandlerMethod(bean, beans, method);
    String path = beans.resolveEmbeddedValue(annotation.value());
    if (!annotation.barrier()) {
      add(path, target, handlers.handleWithoutBarrier(handler::invoke));
      return;
    }
    SpringTransactions transactions = HandlerBarriers.transactionsOf(beans, type, method);
    Barrier barrier = HandlerBarriers.of(transactions, properties.barrier());
    Handlers.Wiring wiring =
        admission.limit(transactions.dataSource, new BarrierWiring(beans, handler));
    add(path, target, handlers.handleWithin(barrier, handler.hasResult(), wiring));
  }

  private void add(String path, HandlerMethod target, Endpoint endpoint) {
    Assert.state(
        path != null && path.matches("/[^*?{}]*"),
        "the path of a @BranchHandler must be like /debit, without a pattern, but is " + path);
    Assert.state(
        routes.put(path, new Route(beans, path, target, endpoint)) == null,
        "two @BranchHandler methods have the path " + path);
  }

  private Handlers handlers() {
    return beans.getBean(Handlers.class).onError(Route::recordError);
  }
}
