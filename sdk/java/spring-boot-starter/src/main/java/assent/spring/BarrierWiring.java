package assent.spring;

import assent.handler.Handlers;
import assent.handler.Passage;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import org.springframework.aop.interceptor.ExposeInvocationInterceptor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.Ordered;
import org.springframework.transaction.config.TransactionManagementConfigUtils;
import org.springframework.transaction.interceptor.TransactionInterceptor;

/** Begins a handler's barrier where Spring begins, or would begin, the method's transaction. */
final class BarrierWiring implements Handlers.Wiring {
  private static final String ADVISOR =
      TransactionManagementConfigUtils.TRANSACTION_ADVISOR_BEAN_NAME;

  private final BranchMethod handler;
  private final int transactionOrder;

  /** It falls when an aspect is seen to begin a transaction, which must join the barrier's. */
  private final AtomicInteger outerMax = new AtomicInteger(Integer.MAX_VALUE);

  BarrierWiring(BeanFactory beans, BranchMethod handler) {
    this.handler = handler;
    transactionOrder =
        beans.containsBean(ADVISOR) && beans.getBean(ADVISOR) instanceof Ordered advisor
            ? advisor.getOrder()
            : Ordered.LOWEST_PRECEDENCE;
  }

  /** Returns whether an interceptor is Spring's or the starter's own, and none of the host's. */
  static boolean isBookkeeping(Object interceptor) {
    return interceptor instanceof ExposeInvocationInterceptor
        || interceptor == JoiningAdvisor.ADVICE;
  }

  @Override
  public String serve(Passage passage) throws Exception {
    try (ProxyChain chain =
        handler.chainFor(
            passage.call(), TransactionInterceptor.class::isInstance, transactionOrder)) {
      chain.moveCacheOutside();
      while (true) {
        List<Object> joining =
            chain.outer.subList(Math.min(outerMax.get(), chain.outer.size()), chain.outer.size());
        chain.inner.addAll(0, joining);
        joining.clear();
        if (chain.outer.stream().allMatch(BarrierWiring::isBookkeeping)) {
          return passage.run(call -> handler.invoke(chain, call));
        }
        AspectCall call = new AspectCall(handler, chain, passage);
        try {
          return call.serve();
        } catch (Exception e) {
          outerMax.accumulateAndGet(call.transactionAspect().orElseThrow(() -> e), Math::min);
        }
      }
    }
  }
}
