package assent.spring;

import assent.internal.Attempt;
import java.lang.reflect.Modifier;
import java.sql.Connection;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import javax.sql.DataSource;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.Advisor;
import org.springframework.aop.RawTargetAccess;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AopConfigException;
import org.springframework.aop.framework.ProxyFactory;
import org.springframework.aop.scope.ScopedObject;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.DefaultPointcutAdvisor;
import org.springframework.beans.BeanWrapper;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.beans.factory.FactoryBean;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.core.InfrastructureProxy;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.core.task.support.TaskExecutorAdapter;
import org.springframework.jdbc.core.namedparam.NamedParameterJdbcTemplate;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.support.JdbcAccessor;
import org.springframework.scheduling.annotation.AsyncAnnotationAdvisor;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.util.Assert;

/**
 * Lets a {@link GuardedSession} see the connections that its work takes, its tasks, and its calls
 * of {@code Async} methods. It is not ordered, so that it comes after the processor of that
 * annotation.
 */
final class GuardingPostProcessor implements BeanPostProcessor {
  /** Spring would replace a target that is returned as an {@code Object} by its proxy. */
  public interface Target extends InfrastructureProxy, RawTargetAccess {
    @Override
    Object getWrappedObject();
  }

  private final Set<String> guarded = ConcurrentHashMap.newKeySet();

  /** Null while the application has no handler with a barrier. */
  private volatile List<String> exempt;

  /** Rejects every other DataSource that has no proxy, now or when it is created. */
  void requireProxies(ConfigurableListableBeanFactory beans, List<String> exemptNames) {
    exempt = exemptNames;
    for (String name : beans.getBeanNamesForType(DataSource.class, false, false)) {
      if (beans.containsSingleton(name)) {
        // A FactoryBean's object is processed only now.
        beans.getBean(name);
        checkGuarded(name);
      }
    }
  }

  private void checkGuarded(String name) {
    Assert.state(
        exempt == null || exempt.contains(name) || guarded.contains(name),
        "a handler's writes to the DataSource "
            + name
            + " could not be stopped, because its class or a public method is final, or it was"
            + " created before the post-processors. Let its @Bean method return new"
            + " DelegatingDataSource(source). If no handler uses it, list it in"
            + " assent.unguarded-data-sources");
  }

  @Override
  public Object postProcessBeforeInitialization(Object bean, String name) {
    if (bean instanceof ThreadPoolTaskExecutor
        || bean instanceof SimpleAsyncTaskExecutor
        || bean instanceof TaskExecutorAdapter) {
      OtherThreads.decorate(bean);
    }
    Object user =
        bean instanceof NamedParameterJdbcTemplate named ? named.getJdbcOperations() : bean;
    if (user instanceof JdbcAccessor
        || user instanceof PlatformTransactionManager
        || user instanceof FactoryBean
            && user.getClass().getName().startsWith("org.springframework.orm.")) {
      // Its DataSource may be no bean.
      BeanWrapper properties = new BeanWrapperImpl(user);
      if (properties.isReadableProperty("dataSource")
          && properties.isWritableProperty("dataSource")
          && properties.getPropertyValue("dataSource") instanceof DataSource source
          && !(source instanceof Advised || isView(source))) {
        properties.setPropertyValue("dataSource", proxyOf(source));
      }
    }
    return bean;
  }

  @Override
  public Object postProcessAfterInitialization(Object bean, String name) {
    if (bean instanceof Advised advised && !advised.isFrozen()) {
      for (Advisor advisor : advised.getAdvisors()) {
        if (advisor instanceof AsyncAnnotationAdvisor async) {
          advised.addAdvisor(
              0,
              new DefaultPointcutAdvisor(
                  async.getPointcut(), (MethodInterceptor) GuardingPostProcessor::callAsync));
        }
      }
    }
    if (!(bean instanceof DataSource)) {
      return bean;
    }
    Object proxy = isView(bean) ? bean : proxyOf(bean);
    if (isView(bean) || proxy != bean) {
      guarded.add(name);
    }
    checkGuarded(name);
    return proxy;
  }

  /** These two only pass on the connections of another DataSource. */
  private static boolean isView(Object source) {
    return source instanceof TransactionAwareDataSourceProxy || source instanceof ScopedObject;
  }

  /** The proxy is a subclass, and Spring binds the same transaction to it as to its target. */
  private static Object proxyOf(Object source) {
    // A final method would run on the proxy's empty fields.
    if (hasFinalMethod(source)) {
      return source;
    }
    try {
      ProxyFactory factory = new ProxyFactory(source);
      factory.setProxyTargetClass(!AopUtils.isJdkDynamicProxy(source));
      if (!(source instanceof InfrastructureProxy)) {
        factory.addInterface(Target.class);
      }
      factory.addAdvice((MethodInterceptor) GuardingPostProcessor::callSource);
      return factory.getProxy();
    } catch (AopConfigException e) {
      return source;
    }
  }

  private static boolean hasFinalMethod(Object source) {
    return Arrays.stream(AopUtils.getTargetClass(source).getMethods())
        .anyMatch(
            method ->
                method.getDeclaringClass() != Object.class
                    && (method.getModifiers() & (Modifier.FINAL | Modifier.STATIC))
                        == Modifier.FINAL);
  }

  private static Object callSource(MethodInvocation invocation) throws Throwable {
    if (invocation.getMethod().getName().equals("getWrappedObject")
        && !(invocation.getThis() instanceof InfrastructureProxy)) {
      return invocation.getThis();
    }
    // A pool's own tasks open connections for everybody, and waiting in its queue ends no task.
    Object result = Attempt.with(null, invocation::proceed);
    if (!(result instanceof Connection connection)) {
      return result;
    }
    GuardedSession session = GuardedSession.current();
    return session == null ? OtherThreads.guard(connection) : session.guard(connection);
  }

  private static Object callAsync(MethodInvocation invocation) throws Throwable {
    GuardedSession session = GuardedSession.current();
    if (session != null) {
      throw session.failOutside("the @Async method " + invocation.getMethod().getName());
    }
    return invocation.proceed();
  }
}
