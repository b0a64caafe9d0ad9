package assent.spring;

import assent.handler.Barrier;
import java.lang.reflect.Method;
import org.springframework.beans.factory.annotation.BeanFactoryAnnotationUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.interceptor.DefaultTransactionAttribute;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.util.Assert;
import org.springframework.util.StringUtils;

/** Gives a handler's barrier the settings of the handler's own {@code @Transactional}. */
final class HandlerBarriers {
  private HandlerBarriers() {}

  static Barrier of(
      ConfigurableListableBeanFactory beans,
      AssentProperties properties,
      Class<?> type,
      Method method) {
    TransactionAttribute attribute =
        JoiningAdvisor.ATTRIBUTES.getTransactionAttribute(method, type);
    if (attribute == null) {
      attribute = new DefaultTransactionAttribute();
    }
    Assert.state(
        SpringTransactions.joins(attribute),
        method + " must join the barrier's transaction, which its propagation forbids");
    Assert.state(
        !attribute.isReadOnly(),
        method + " is read-only, but its barrier writes. If it only reads, set barrier = false");
    AssentProperties.Table table = properties.barrier();
    boolean isQualified = StringUtils.hasText(attribute.getQualifier());
    PlatformTransactionManager manager =
        isQualified
            ? BeanFactoryAnnotationUtils.qualifiedBeanOfType(
                beans, PlatformTransactionManager.class, attribute.getQualifier())
            : beans.getBean(PlatformTransactionManager.class);
    Barrier barrier =
        Barrier.of(new SpringTransactions(manager, attribute)).withTable(table.table());
    if (isQualified && table.createTable()) {
      barrier.createTable();
    }
    return barrier;
  }
}
