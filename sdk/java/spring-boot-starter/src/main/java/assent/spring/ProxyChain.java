package assent.spring;

import java.lang.reflect.Method;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;
import org.aopalliance.intercept.MethodInterceptor;
import org.springframework.aop.Advisor;
import org.springframework.aop.TargetSource;
import org.springframework.aop.framework.Advised;
import org.springframework.aop.framework.AdvisedSupport;
import org.springframework.aop.framework.AopContext;
import org.springframework.aop.framework.DefaultAdvisorChainFactory;
import org.springframework.aop.framework.ReflectiveMethodInvocation;
import org.springframework.aop.support.AopUtils;
import org.springframework.cache.interceptor.CacheEvictOperation;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.cache.interceptor.CacheOperation;
import org.springframework.core.Ordered;
import org.springframework.util.ReflectionUtils;
import org.springframework.validation.beanvalidation.MethodValidationInterceptor;

/**
 * A copy of the interceptors that a bean's proxies have for one method, in their order. Calling the
 * copy leaves room for the barrier between them, and changes neither the bean nor its proxies.
 */
final class ProxyChain implements AutoCloseable {
  private static final DefaultAdvisorChainFactory CHAINS = new DefaultAdvisorChainFactory();
  private static final Method EXPOSE =
      ReflectionUtils.findMethod(AopContext.class, "setCurrentProxy", Object.class);

  static {
    ReflectionUtils.makeAccessible(EXPOSE);
  }

  /** The interceptors before the transaction advisor's position, and the rest. */
  final List<Object> outer = new ArrayList<>();

  final List<Object> inner = new ArrayList<>();

  private final List<Loan> loans = new ArrayList<>();
  private final AtomicBoolean hasReturned = new AtomicBoolean();
  private final MethodInterceptor noteReturn =
      next -> {
        Object result = next.proceed();
        hasReturned.set(true);
        return result;
      };
  private final Method method;
  private Object target;
  private Object proxy;
  private Object exposed;

  private record Loan(TargetSource source, Object target) {}

  /**
   * Reads the proxies of {@code bean}, which may wrap each other.
   *
   * @param transactionOrder places the barrier if the method has no transaction interceptor
   * @param validates false leaves out the validation of a {@code @Validated} class
   */
  ProxyChain(
      Object bean,
      Method declared,
      Predicate<Object> isTransaction,
      int transactionOrder,
      boolean validates)
      throws Exception {
    method = AopUtils.selectInvocableMethod(declared, bean.getClass());
    List<Object> all = new ArrayList<>();
    int position = 0;
    target = bean;
    while (AopUtils.isAopProxy(target) && target instanceof Advised advised) {
      proxy = target;
      exposed = advised.isExposeProxy() ? proxy : exposed;
      target = advised.getTargetSource().getTarget();
      loans.add(new Loan(advised.getTargetSource(), target));
      int before = countBefore(advised, transactionOrder);
      position = before > 0 ? all.size() + before : position;
      all.addAll(interceptorsOf(advised));
    }
    position = all.stream().filter(isTransaction).findFirst().map(all::indexOf).orElse(position);
    for (int at = 0; at < all.size(); at++) {
      Object one = all.get(at);
      // A repeat is not validated either, because a date in its payload may have passed.
      boolean isValidation = one instanceof MethodValidationInterceptor;
      if (validates || !isValidation) {
        (at < position && !isValidation ? outer : inner).add(one);
      }
    }
    inner.add(noteReturn);
  }

  /** A cache that is filled before the commit would answer the retry of a failed commit. */
  void moveCacheOutside() {
    inner.stream().filter(CacheInterceptor.class::isInstance).forEach(outer::add);
    inner.removeIf(CacheInterceptor.class::isInstance);
  }

  /** Counts a cache hit as a return of the method, which is right only without a barrier. */
  void acceptCachedResult() {
    for (List<Object> part : List.of(outer, inner)) {
      part.stream()
          .filter(CacheInterceptor.class::isInstance)
          .findFirst()
          .ifPresent(cache -> part.add(part.indexOf(cache), noteReturn));
    }
  }

  boolean onlyEvicts(CacheInterceptor cache) {
    Collection<CacheOperation> operations =
        cache.getCacheOperationSource().getCacheOperations(method, AopUtils.getTargetClass(target));
    return operations == null
        || operations.stream().allMatch(CacheEvictOperation.class::isInstance);
  }

  /** Returns whether the method itself has returned since the last call. */
  boolean takeReturn() {
    return hasReturned.getAndSet(false);
  }

  private List<Object> interceptorsOf(Advised advised) {
    return CHAINS.getInterceptorsAndDynamicInterceptionAdvice(
        advised, method, target == null ? null : target.getClass());
  }

  /** Counts the interceptors up to the last advisor that is ordered before the transaction. */
  private int countBefore(Advised advised, int transactionOrder) {
    Advisor[] advisors = advised.getAdvisors();
    int end = advisors.length;
    while (end > 0
        && !(advisors[end - 1] instanceof Ordered ordered
            && ordered.getOrder() < transactionOrder)) {
      end--;
    }
    AdvisedSupport first = new AdvisedSupport();
    first.setPreFiltered(advised.isPreFiltered());
    first.addAdvisors(Arrays.copyOf(advisors, end));
    return interceptorsOf(first).size();
  }

  Object invoke(Object[] arguments) throws Exception {
    List<Object> all = new ArrayList<>(outer);
    all.addAll(inner);
    return invoke(all, arguments);
  }

  Object invoke(List<Object> interceptors, Object[] arguments) throws Exception {
    Object before = exposed == null ? null : ReflectionUtils.invokeMethod(EXPOSE, null, exposed);
    try {
      Class<?> type = target == null ? null : target.getClass();
      return new ReflectiveMethodInvocation(
          proxy, target, method, arguments, type, interceptors) {}.proceed();
    } catch (Throwable e) {
      ReflectionUtils.rethrowException(e);
      throw new IllegalStateException(e);
    } finally {
      if (exposed != null) {
        ReflectionUtils.invokeMethod(EXPOSE, null, before);
      }
    }
  }

  @Override
  public void close() throws Exception {
    for (Loan loan : loans) {
      if (!loan.source().isStatic() && loan.target() != null) {
        loan.source().releaseTarget(loan.target());
      }
    }
  }
}
