package assent.spring;

import java.util.List;
import java.util.function.Predicate;
import org.aopalliance.intercept.MethodInterceptor;

/**
 * Carries a result past Spring's cache, which acts on a return but not on an exception. A call that
 * the barrier has skipped has an old result, or no result, and a cache must take neither.
 */
final class CacheBypass {
  private static final class Bypass extends RuntimeException {
    private static final long serialVersionUID = 1;

    final transient Object result;

    Bypass(Object result) {
      super(null, null, false, false);
      this.result = result;
    }
  }

  private CacheBypass() {}

  /** Returns the interceptors that replace {@code cache}. */
  static List<Object> around(Object cache, Predicate<Object> isBypassed) {
    MethodInterceptor outside =
        next -> {
          try {
            return next.proceed();
          } catch (Bypass bypass) {
            return bypass.result;
          }
        };
    MethodInterceptor inside =
        next -> {
          Object result = next.proceed();
          if (isBypassed.test(result)) {
            throw new Bypass(result);
          }
          return result;
        };
    return List.of(outside, cache, inside);
  }
}
