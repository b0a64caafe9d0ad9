package bank;

import assent.AssentClient;
import assent.RefusalException;
import assent.spring.TransactionalMessages;
import jakarta.persistence.Entity;
import jakarta.persistence.EntityManagerFactory;
import jakarta.persistence.GeneratedValue;
import jakarta.persistence.GenerationType;
import jakarta.persistence.Id;
import jakarta.persistence.LockModeType;
import jakarta.persistence.TableGenerator;
import jakarta.persistence.Version;
import java.util.Map;
import javax.sql.DataSource;
import org.apache.ibatis.annotations.Mapper;
import org.apache.ibatis.annotations.Param;
import org.apache.ibatis.annotations.Update;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Primary;
import org.springframework.data.jpa.repository.JpaRepository;
import org.springframework.data.jpa.repository.Lock;
import org.springframework.data.jpa.repository.config.EnableJpaRepositories;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.orm.jpa.JpaTransactionManager;
import org.springframework.stereotype.Service;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.web.bind.annotation.ExceptionHandler;
import org.springframework.web.bind.annotation.RestControllerAdvice;

/** An ordinary application. Each account begins with 100 cents. */
@SpringBootApplication
@EnableJpaRepositories(considerNestedRepositories = true)
class Bank {
  @Bean
  @Primary
  PlatformTransactionManager transactionManager(EntityManagerFactory factory) {
    return new JpaTransactionManager(factory);
  }

  @Bean
  PlatformTransactionManager plain(DataSource dataSource) {
    return new JdbcTransactionManager(dataSource);
  }

  @Entity(name = "account")
  static class Account {
    @Id String id;
    long cents;
    @Version long version;
  }

  @Entity(name = "receipt")
  static class Receipt {
    @Id
    @GeneratedValue(strategy = GenerationType.IDENTITY)
    public Long id;
  }

  /** Hibernate takes a second connection for its id. */
  @Entity(name = "ticket")
  static class Ticket {
    @Id
    @GeneratedValue(strategy = GenerationType.TABLE, generator = "tickets")
    @TableGenerator(
        name = "tickets",
        table = "ids",
        pkColumnName = "name",
        valueColumnName = "last_id")
    Long id;
  }

  interface Accounts extends JpaRepository<Account, String> {
    @Lock(LockModeType.PESSIMISTIC_WRITE)
    Account findLockedById(String id);
  }

  interface Receipts extends JpaRepository<Receipt, Long> {}

  @Mapper
  interface AccountMapper {
    @Update("UPDATE account SET cents = cents - #{cents} WHERE id = #{id}")
    int debit(@Param("id") String id, @Param("cents") long cents);
  }

  record Audited(String account) {}

  /** It would tell the cluster that every failed call was refused. */
  @RestControllerAdvice
  static class Advice {
    @ExceptionHandler
    ResponseEntity<Object> conflict(Exception e) {
      return ResponseEntity.status(409).body(Map.of("error", e.toString()));
    }
  }

  @Service
  static class Ledger {
    private final JdbcTemplate jdbc;
    private final AssentClient assent;
    private final TransactionalMessages messages;

    Ledger(JdbcTemplate jdbc, AssentClient assent, TransactionalMessages messages) {
      this.jdbc = jdbc;
      this.assent = assent;
      this.messages = messages;
    }

    @Transactional
    public void add(String account, long cents) {
      jdbc.update("UPDATE account SET cents = cents + ? WHERE id = ?", cents, account);
    }

    @Transactional
    public void debitAndRefuse(String account) {
      add(account, -1);
      throw new RefusalException("no funds");
    }

    @Transactional
    public void debitAndThrowChecked(String account) throws Exception {
      add(account, -1);
      throw new Exception("broken");
    }

    @Transactional(noRollbackFor = RefusalException.class)
    public void refuseHarmlessly() {
      throw new RefusalException("no funds");
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void debitAlone(String account) {
      add(account, -1);
    }

    @Transactional(isolation = Isolation.SERIALIZABLE)
    public void debitSerializably(String account) {
      add(account, -1);
    }

    @TransactionalEventListener
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void afterCommit(Audited event) {
      add(event.account(), -1);
    }

    /** {@code failure} may be null. */
    @Transactional
    public void pay(String gid, String url, String from, String to, Exception failure)
        throws Exception {
      add(from, -5);
      messages.sendOnCommit(
          assent.message(gid), message -> message.add(url, new Steps.Move(to, 5)));
      if (failure != null) {
        throw failure;
      }
    }
  }
}
