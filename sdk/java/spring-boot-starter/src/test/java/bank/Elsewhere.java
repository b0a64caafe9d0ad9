package bank;

import assent.RefusalException;
import assent.handler.Call;
import assent.spring.BranchHandler;
import com.zaxxer.hikari.HikariDataSource;
import jakarta.persistence.EntityManager;
import java.sql.Connection;
import java.util.Map;
import java.util.concurrent.Executor;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.dao.DataAccessException;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.DriverManagerDataSource;
import org.springframework.jdbc.datasource.LazyConnectionDataSourceProxy;
import org.springframework.jdbc.datasource.TransactionAwareDataSourceProxy;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.stereotype.Component;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.support.TransactionTemplate;

/** Handlers that use other connections than the barrier's. All lead to the same accounts. */
@Component
class Elsewhere {
  private static final String DEBIT = "UPDATE account SET cents = cents - 1 WHERE id = ?";
  private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

  record Spoiled(String account) {}

  @Configuration
  @EnableAsync
  static class Sources {
    @Bean(defaultCandidate = false)
    HikariDataSource second(Environment settings) {
      HikariDataSource pool = new HikariDataSource();
      pool.setDataSource(unpooled(settings));
      // So every test gets the connection that the last one has returned.
      pool.setMaximumPoolSize(1);
      return pool;
    }

    @Bean(defaultCandidate = false)
    DataSource lazy(DataSource first, @Qualifier("second") HikariDataSource second) {
      AbstractRoutingDataSource routing =
          new AbstractRoutingDataSource() {
            @Override
            protected Object determineCurrentLookupKey() {
              return TENANT.get();
            }
          };
      routing.setTargetDataSources(Map.of("other", second));
      routing.setDefaultTargetDataSource(first);
      routing.afterPropertiesSet();
      return new LazyConnectionDataSourceProxy(routing);
    }

    @Bean(defaultCandidate = false)
    DataSource aware(DataSource first) {
      return new TransactionAwareDataSourceProxy(first);
    }

    @Bean
    PlatformTransactionManager routed(@Qualifier("lazy") DataSource lazy) {
      return new JdbcTransactionManager(lazy);
    }

    /** So no test has to wait for another thread. */
    @Bean
    Executor taskExecutor() {
      return Runnable::run;
    }
  }

  @Component
  static class Services {
    private final JdbcTemplate jdbc;
    private final JdbcTemplate lazy;

    Services(JdbcTemplate jdbc, @Qualifier("lazy") DataSource lazy) {
      this.jdbc = jdbc;
      this.lazy = new JdbcTemplate(lazy);
    }

    @Async
    public void debitLater(String account) {
      jdbc.update(DEBIT, account);
    }

    @Transactional("routed")
    public void debitRouted(String account) {
      lazy.update(DEBIT, account);
    }

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void swallowSqlError(Spoiled event) {
      try {
        jdbc.update("UPDATE account SET cents = -1 WHERE id = ?", event.account());
      } catch (DataAccessException e) {
        System.getLogger("bank").log(System.Logger.Level.DEBUG, "ignored", e);
      }
    }
  }

  private final Map<String, DataSource> sources;
  private final Services services;
  private final EntityManager entities;
  private final ApplicationEventPublisher events;

  Elsewhere(
      DataSource first,
      @Qualifier("second") DataSource second,
      @Qualifier("lazy") DataSource lazy,
      @Qualifier("aware") DataSource aware,
      Environment settings,
      Services services,
      EntityManager entities,
      ApplicationEventPublisher events) {
    sources =
        Map.of(
            "first",
            first,
            "second",
            second,
            "lazy",
            lazy,
            "aware",
            aware,
            "no-bean",
            unpooled(settings));
    this.services = services;
    this.entities = entities;
    this.events = events;
  }

  /** The branch id is like {@code second.update}. It refuses more than 50 cents at its end. */
  @BranchHandler("/elsewhere")
  void elsewhere(Steps.Move move, Call call) throws Exception {
    String[] words = call.branchId().split("\\.");
    DataSource source = sources.get(words[0]);
    JdbcTemplate jdbc = new JdbcTemplate(source);
    String account = move.account();
    switch (words[1]) {
      case "update" -> jdbc.update(DEBIT, account);
      case "connection" -> {
        try (Connection connection = source.getConnection()) {
          connection.createStatement().execute(DEBIT.replace("?", "'" + account + "'"));
        }
      }
      case "read" -> {
        jdbc.queryForObject(
            "/* why */ select cents FROM account WHERE id = ?", Long.class, account);
        new JdbcTemplate(sources.get("first")).update(DEBIT, account);
      }
      case "tenant" -> {
        TENANT.set("other");
        try {
          services.debitRouted(account);
        } finally {
          TENANT.remove();
        }
      }
      case "manager" ->
          new TransactionTemplate(new JdbcTransactionManager(source))
              .executeWithoutResult(status -> jdbc.update(DEBIT, account));
      case "async" -> services.debitLater(account);
      case "table-id" -> entities.persist(new Bank.Ticket());
      case "listener" -> {
        jdbc.update(DEBIT, account);
        events.publishEvent(new Spoiled(account));
      }
      default -> throw new UnsupportedOperationException(words[1]);
    }
    if (move.cents() > 50) {
      throw new RefusalException("over the limit");
    }
  }

  /** The branch id names the tenant. */
  @BranchHandler("/routed")
  @Transactional("routed")
  void routed(Steps.Move move, Call call) {
    TENANT.set(call.branchId());
    try {
      services.debitRouted(move.account());
    } finally {
      TENANT.remove();
    }
  }

  static DataSource unpooled(Environment settings) {
    return new DriverManagerDataSource(
        settings.getProperty("spring.datasource.url"),
        settings.getProperty("spring.datasource.username"),
        settings.getProperty("spring.datasource.password"));
  }
}
