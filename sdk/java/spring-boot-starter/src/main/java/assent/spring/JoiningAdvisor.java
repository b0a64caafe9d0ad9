package assent.spring;

import java.lang.reflect.Method;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.aop.support.StaticMethodMatcherPointcutAdvisor;
import org.springframework.transaction.annotation.AnnotationTransactionAttributeSource;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttributeSource;
import org.springframework.transaction.interceptor.TransactionalProxy;

/**
 * Watches the {@link Transactional} methods that join a barrier's transaction. Spring would ignore
 * their isolation level, and a new target of a routing DataSource. It applies only to beans that
 * Spring proxies for their transactions.
 */
@SuppressWarnings("serial")
final class JoiningAdvisor extends StaticMethodMatcherPointcutAdvisor {
  static final TransactionAttributeSource ATTRIBUTES =
      new AnnotationTransactionAttributeSource(false);
  static final MethodInterceptor ADVICE = JoiningAdvisor::join;
  private static final Set<Method> WARNED = ConcurrentHashMap.newKeySet();

  JoiningAdvisor() {
    super(ADVICE);
    // The repositories of Spring Data have proxies of their own.
    setClassFilter(
        type ->
            !TransactionalProxy.class.isAssignableFrom(type) && ATTRIBUTES.isCandidateClass(type));
  }

  @Override
  public boolean matches(Method method, Class<?> type) {
    return ATTRIBUTES.getTransactionAttribute(method, type) != null;
  }

  private static Object join(MethodInvocation invocation) throws Throwable {
    SpringSession session = SpringSession.current();
    TransactionAttribute attribute =
        session == null || invocation.getThis() == null
            ? null
            : ATTRIBUTES.getTransactionAttribute(
                invocation.getMethod(), AopUtils.getTargetClass(invocation.getThis()));
    if (attribute == null
        || !SpringTransactions.joins(attribute)
        || !SpringTransactions.qualifierOf(attribute).equals(session.transactions.qualifier)) {
      return invocation.proceed();
    }
    if (!attribute.isReadOnly()) {
      session.checkRoute();
    }
    int isolation = attribute.getIsolationLevel();
    if (isolation != TransactionAttribute.ISOLATION_DEFAULT
        && isolation > session.connection().getTransactionIsolation()
        && WARNED.add(invocation.getMethod())) {
      System.getLogger("assent")
          .log(
              System.Logger.Level.WARNING,
              invocation.getMethod().getName()
                  + " needs a higher isolation level than the barrier's transaction has. Put the"
                  + " same @Transactional on the handler");
    }
    return invocation.proceed();
  }
}
