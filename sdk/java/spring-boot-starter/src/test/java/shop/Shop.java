package shop;

import assent.spring.BranchHandler;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.concurrent.atomic.AtomicInteger;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.CacheEvict;
import org.springframework.cache.annotation.CachePut;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.core.annotation.Order;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;

/** An application with the default pools of Tomcat and HikariCP. */
@SpringBootApplication
@EnableCaching
class Shop {
  static final AtomicInteger MAILS = new AtomicInteger();
  static volatile boolean isBreakerOpen;
  static volatile boolean failsAtCommit;

  record Balance(String account, long cents) {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface Locked {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface Breaker {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface InnerBreaker {}

  @Aspect
  @Component
  @Order(0)
  static class Outer {
    @Around("@annotation(shop.Shop.Locked)")
    synchronized Object lock(ProceedingJoinPoint point) throws Throwable {
      return point.proceed();
    }

    @Around("@annotation(shop.Shop.Breaker)")
    Object guard(ProceedingJoinPoint point) throws Throwable {
      return isBreakerOpen ? null : point.proceed();
    }
  }

  @Aspect
  @Component
  static class Inner {
    @Around("@annotation(shop.Shop.InnerBreaker)")
    Object guard(ProceedingJoinPoint point) throws Throwable {
      return isBreakerOpen ? null : point.proceed();
    }
  }

  @Service
  static class Ledger {
    @Autowired JdbcTemplate jdbc;

    public long balance() {
      return jdbc.queryForObject("SELECT cents FROM account", Long.class);
    }

    public void add(long cents) {
      jdbc.update("UPDATE account SET cents = cents + ?", cents);
    }

    @Locked
    @Transactional
    public void readAndAdd(long cents) {
      jdbc.update("UPDATE account SET cents = ?", balance() + cents);
    }

    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public void audit() {
      jdbc.update("INSERT INTO audit VALUES (1)");
    }
  }

  @Service
  static class Steps {
    @Autowired Ledger ledger;
    @Autowired JdbcTemplate jdbc;

    @BranchHandler("/outer")
    @Breaker
    public void outer() {
      ledger.add(1);
    }

    @BranchHandler("/inner")
    @InnerBreaker
    public void inner() {
      ledger.add(1);
    }

    @BranchHandler(value = "/bare", barrier = false)
    @Breaker
    public void bare() {
      ledger.add(1);
    }

    @BranchHandler(value = "/optional", acceptsFallback = true)
    @Breaker
    public void optional() {
      ledger.add(1);
    }

    @BranchHandler("/cached")
    @Cacheable("fees")
    public long cached(long cents) {
      ledger.add(cents);
      if (failsAtCommit) {
        jdbc.update("INSERT INTO fails_at_commit VALUES (1), (1)");
      }
      return cents;
    }

    @BranchHandler("/put")
    @CachePut(cacheNames = "balances", key = "#result.account()")
    public Balance put(long cents) {
      ledger.add(cents);
      return new Balance("main", ledger.balance());
    }

    @BranchHandler("/evict")
    @CacheEvict(cacheNames = "balances", key = "'main'")
    public void evict() {}

    @BranchHandler(value = "/quote", barrier = false)
    @Cacheable("quotes")
    public long quote(long cents) {
      return cents;
    }

    @BranchHandler("/credit")
    public void credit(long cents) {
      ledger.add(cents);
    }

    @BranchHandler("/lock-in-service")
    public void lockInService(long cents) {
      ledger.readAndAdd(cents);
    }

    @BranchHandler("/debit-with-lock-in-service")
    public void debitWithLockInService(long cents) {
      ledger.readAndAdd(-cents);
    }

    @BranchHandler("/lock-on-handler")
    @Locked
    public void lockOnHandler(long cents) {
      ledger.readAndAdd(cents);
    }

    @BranchHandler("/debit")
    public void debit(long cents) {
      ledger.add(-cents);
    }

    @BranchHandler("/audited")
    public void audited() {
      jdbc.execute("SELECT pg_sleep(0.005)");
      ledger.audit();
    }
  }

  @RestController
  static class Pages {
    @Autowired Ledger ledger;

    @RequestMapping("/balance")
    long balance() {
      return ledger.balance();
    }

    @RequestMapping({"/mail", "/declared/mail"})
    int mail() {
      return MAILS.incrementAndGet();
    }
  }
}
