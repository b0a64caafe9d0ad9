package assent.spring;

import assent.handler.OpenTransaction;
import assent.handler.Transactions;
import java.lang.reflect.Method;
import java.sql.Connection;
import java.util.Objects;
import java.util.Optional;
import javax.sql.DataSource;
import org.springframework.aop.framework.AopProxyUtils;
import org.springframework.beans.BeanWrapper;
import org.springframework.beans.BeanWrapperImpl;
import org.springframework.jdbc.datasource.ConnectionHolder;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.interceptor.TransactionAttribute;
import org.springframework.transaction.support.DefaultTransactionDefinition;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/** Runs a barrier in the transactions of the application's own manager. */
final class SpringTransactions implements Transactions {
  private static final int PROXIES_MAX = 16;
  private static final Method ROUTE =
      ReflectionUtils.findMethod(AbstractRoutingDataSource.class, "determineTargetDataSource");

  static {
    ReflectionUtils.makeAccessible(ROUTE);
  }

  final PlatformTransactionManager manager;
  final String qualifier;
  final DataSource dataSource;
  private final DefaultTransactionDefinition definition;

  SpringTransactions(PlatformTransactionManager manager, TransactionDefinition given) {
    this.manager = manager;
    qualifier = qualifierOf(given);
    definition = new DefaultTransactionDefinition(given);
    definition.setPropagationBehavior(TransactionDefinition.PROPAGATION_REQUIRES_NEW);
    // The managers of JDBC, JPA and Hibernate have this property, but no common type.
    BeanWrapper properties = new BeanWrapperImpl(manager);
    if (!properties.isReadableProperty("dataSource")
        || !(properties.getPropertyValue("dataSource") instanceof DataSource found)) {
      throw new IllegalStateException(
          "the barrier needs a transaction manager with a DataSource, as for JDBC or JPA, and not "
              + manager.getClass().getName());
    }
    dataSource = found;
  }

  /** Returns the name of the manager that it asks for, which is empty for the primary one. */
  static String qualifierOf(TransactionDefinition given) {
    return given instanceof TransactionAttribute named
        ? Objects.toString(named.getQualifier(), "")
        : "";
  }

  static boolean joins(TransactionDefinition given) {
    int propagation = given.getPropagationBehavior();
    return propagation != TransactionDefinition.PROPAGATION_REQUIRES_NEW
        && propagation != TransactionDefinition.PROPAGATION_NOT_SUPPORTED
        && propagation != TransactionDefinition.PROPAGATION_NEVER;
  }

  /** Returns the connection of the current transaction. Any other would commit on its own. */
  Connection connection() {
    return holder().getConnection();
  }

  ConnectionHolder holder() {
    if (TransactionSynchronizationManager.getResource(dataSource)
        instanceof ConnectionHolder holder) {
      return holder;
    }
    throw new IllegalStateException(
        "the transaction manager does not expose its JDBC connection. With JPA, it needs a"
            + " JpaDialect such as Hibernate's");
  }

  /** Returns the DataSource on which a transaction would begin now. */
  Object route() {
    Object source = dataSource;
    for (int depth = 0; depth < PROXIES_MAX; depth++) {
      Object target = AopProxyUtils.getSingletonTarget(source);
      if (target != null) {
        source = target;
      } else if (source instanceof DelegatingDataSource delegating) {
        source = delegating.getTargetDataSource();
      } else if (source instanceof AbstractRoutingDataSource) {
        source = ReflectionUtils.invokeMethod(ROUTE, source);
      } else {
        break;
      }
    }
    return source;
  }

  @Override
  public boolean isActive() {
    return TransactionSynchronizationManager.isActualTransactionActive();
  }

  @Override
  public Optional<OpenTransaction> current() {
    return isActive() ? Optional.of(new JoinedTransaction(this)) : Optional.empty();
  }

  @Override
  public <T> T run(Work<T> work) throws Exception {
    return SpringSession.run(this, manager.getTransaction(definition), work);
  }
}
