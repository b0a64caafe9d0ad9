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

  static SpringTransactions transactionsOf(
      ConfigurableListableBeanFactory beans, Class<?> type, Method method) {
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
    boolean isQualified = StringUtils.hasText(attribute.getQualifier());
    PlatformTransactionManager manager =
        isQualified
            ? BeanFactoryAnnotationUtils.qualifiedBeanOfType(
                beans, PlatformTransactionManager.class, attribute.getQualifier())
            : beans.getBean(PlatformTransactionManager.class);
    return new SpringTransactions(manager, attribute);
  }

  static Barrier of(SpringTransactions transactions, AssentProperties.Table table) {
    Barrier barrier = Barrier.of(transactions).withTable(table.table());
    if (!transactions.qualifier.isBlank() && table.createTable()) {
      barrier.createTable();
    }
    return barrier;
  }
}
