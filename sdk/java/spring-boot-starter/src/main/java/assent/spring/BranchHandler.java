package assent.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Serves a branch with a method of any bean. The call's signature is verified, and the method runs
 * in one Spring transaction with the barrier's rows, which the {@code @Transactional} methods that
 * it calls join. A {@code @Transactional} on the method itself sets that transaction's manager,
 * isolation and timeout. Aspects that are ordered before Spring's transaction advisor run around
 * that transaction, also for a repeat.
 *
 * <p>The method returns to commit, and throws a {@link assent.RefusalException} to refuse. Any
 * other exception, checked or not, rolls it back, and the cluster retries. No
 * {@code @ControllerAdvice} sees exceptions or results. A result is stored, so that every repeat
 * gets it.
 *
 * <p>Its parameters are any of: the payload, which may be {@code @Valid}, an {@link ActionResult},
 * and the {@link assent.handler.Call}.
 */
@Documented
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
public @interface BranchHandler {
  /**
   * The whole path within the application, such as {@code /debit}. No {@code @RequestMapping} is
   * added.
   */
  String value();

  /**
   * False runs it for every call, without a transaction. That is only for what is safe to repeat.
   */
  boolean barrier() default true;

  /**
   * By default, a call succeeds only if the method itself returns. True also accepts what an aspect
   * returns in its place, such as a circuit breaker's fallback.
   */
  boolean acceptsFallback() default false;
}
