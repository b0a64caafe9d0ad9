package wiring;

import assent.AssentClient;
import assent.RefusalException;
import assent.handler.Call;
import assent.handler.Response;
import assent.spring.ActionResult;
import assent.spring.BranchHandler;
import assent.spring.TransactionalMessages;
import com.baomidou.dynamic.datasource.DynamicRoutingDataSource;
import com.baomidou.dynamic.datasource.annotation.DS;
import com.baomidou.dynamic.datasource.aop.DynamicDataSourceAnnotationAdvisor;
import com.baomidou.dynamic.datasource.aop.DynamicDataSourceAnnotationInterceptor;
import com.baomidou.dynamic.datasource.processor.DsSpelExpressionProcessor;
import com.zaxxer.hikari.HikariDataSource;
import jakarta.validation.Valid;
import jakarta.validation.constraints.AssertTrue;
import java.net.URI;
import java.util.List;
import java.util.Map;
import javax.sql.DataSource;
import org.springframework.aop.Advisor;
import org.springframework.aop.framework.AopContext;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.EnableAspectJAutoProxy;
import org.springframework.core.Ordered;
import org.springframework.http.ResponseEntity;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.validation.annotation.Validated;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestMapping;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.context.annotation.RequestScope;

/** Each function is a handler, and a controller calls it too. Each hotel has one connection. */
@SpringBootApplication
@EnableAspectJAutoProxy(exposeProxy = true)
class Hotel {
  static final List<String> HOTELS = List.of("main", "annex");

  /** {@code act} names what the function or an aspect does besides booking. */
  record Stay(String hotel, String guest, String act) {
    /** Stands for a date that passes. */
    static volatile boolean hasArrived;

    @AssertTrue
    boolean isAhead() {
      return !hasArrived;
    }
  }

  record Bill(String guest, long cents) {}

  record Booked(Stay stay, String gid) {}

  static HikariDataSource database(String name) {
    URI server = URI.create(System.getenv("ASSENT_TEST_POSTGRESQL"));
    String[] user = server.getUserInfo().split(":");
    HikariDataSource pool = new HikariDataSource();
    pool.setJdbcUrl("jdbc:postgresql://127.0.0.1:" + server.getPort() + "/" + name);
    pool.setUsername(user[0]);
    pool.setPassword(user[1]);
    pool.setMaximumPoolSize(1);
    return pool;
  }

  @Bean
  DataSource dataSource() {
    DynamicRoutingDataSource routing = new DynamicRoutingDataSource(List.of());
    routing.setPrimary("main");
    HOTELS.forEach(name -> routing.addDataSource(name, database(name)));
    return routing;
  }

  @Bean
  static Advisor chooseHotel() {
    var advisor =
        new DynamicDataSourceAnnotationAdvisor(
            new DynamicDataSourceAnnotationInterceptor(true, new DsSpelExpressionProcessor()),
            DS.class);
    advisor.setOrder(Ordered.HIGHEST_PRECEDENCE);
    return advisor;
  }

  @Service
  static class Books {
    @Autowired JdbcTemplate jdbc;
    @Autowired ApplicationEventPublisher events;
    @Autowired AssentClient assent;
    @Autowired TransactionalMessages messages;

    @Value("http://127.0.0.1:${server.port}")
    String origin;

    @Transactional
    public Bill book(Stay stay) {
      Aspects.note("book");
      jdbc.update("INSERT INTO booking VALUES (?)", stay.guest());
      events.publishEvent(stay);
      boolean isFirstTry = Aspects.HOOKS.stream().noneMatch(one -> one.startsWith("retry"));
      if (stay.act().equals("refuse")) {
        throw new RefusalException("sold out");
      }
      if (stay.act().matches("fail|translate") || stay.act().equals("retry") && isFirstTry) {
        throw new ArithmeticException(stay.act());
      }
      return new Bill(stay.guest(), 500);
    }

    public void cancel(String guest) {
      jdbc.update("DELETE FROM booking WHERE guest = ?", guest);
    }

    @Transactional(propagation = Propagation.NESTED)
    public void mail(String gid, Stay stay) {
      messages.sendOnCommit(assent.message(gid), message -> message.add(origin + "/mail", stay));
      if (stay.act().equals("skip")) {
        throw new ArithmeticException("skip");
      }
    }

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void outbox(Booked event) {
      messages.sendOnCommit(
          assent.message(event.gid()), message -> message.add(origin + "/mail", event.stay()));
    }

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void beforeCommit(Stay stay) {
      Aspects.note("before commit");
    }

    @TransactionalEventListener
    public void afterCommit(Stay stay) {
      Aspects.note("after commit");
    }

    @TransactionalEventListener(phase = TransactionPhase.AFTER_ROLLBACK)
    public void afterRollback(Stay stay) {
      Aspects.note("after rollback");
    }
  }

  @Service
  @Validated
  static class Rooms {
    @Autowired Books books;

    @BranchHandler("/locked")
    @Aspects.Locked
    @Aspects.Audited
    @Transactional
    public Bill locked(@Valid Stay stay) {
      return ((Rooms) AopContext.currentProxy()).book(stay);
    }

    @BranchHandler("/routed")
    @DS("#stay.hotel")
    @Aspects.Locked
    @Transactional
    public Bill routed(@Valid Stay stay) {
      return books.book(stay);
    }

    @BranchHandler("/unannotated")
    @DS("#stay.hotel")
    @Aspects.Locked
    public Bill unannotated(Stay stay) {
      return books.book(stay);
    }

    @BranchHandler("/templated")
    @Aspects.Locked
    @Aspects.InTemplate
    public Bill templated(Stay stay) {
      return books.book(stay);
    }

    @BranchHandler("/cancel")
    @DS("#stay.hotel")
    @Aspects.LockedByBill
    @Transactional
    public void cancel(@Valid Stay stay, @ActionResult Bill bill) {
      books.cancel(bill.guest());
    }

    /** A call with the act {@code fail} fails after its message is prepared. */
    @BranchHandler("/notify")
    public void bookAndMail(Stay stay, Call call) {
      books.mail(call.deriveGid("mail"), stay);
      books.book(stay);
    }

    @BranchHandler("/unbook")
    public void unbook(Stay stay) {
      books.cancel(stay.guest());
    }

    @BranchHandler("/mail")
    public void mail(Stay stay) {
      Aspects.note("mail");
    }

    public Bill book(Stay stay) {
      return books.book(stay);
    }
  }

  /** A proxy of a proxy. */
  @Service
  @RequestScope
  static class Suites {
    @Autowired Books books;

    @BranchHandler("/scoped")
    @DS("#stay.hotel")
    @Aspects.Locked
    @Aspects.Audited
    @Transactional
    public Bill scoped(Stay stay) {
      return books.book(stay);
    }
  }

  @RestController
  static class Desk {
    @Autowired Rooms rooms;
    @Autowired Suites suites;

    @PostMapping("/route/{function}")
    ResponseEntity<Object> route(@PathVariable String function, @RequestBody Stay stay) {
      try {
        return ResponseEntity.ok(
            switch (function) {
              case "locked" -> rooms.locked(stay);
              case "routed" -> rooms.routed(stay);
              case "unannotated" -> rooms.unannotated(stay);
              case "templated" -> rooms.templated(stay);
              default -> suites.scoped(stay);
            });
      } catch (RuntimeException e) {
        return ResponseEntity.status(e instanceof RefusalException ? 409 : 500).body(Map.of());
      }
    }

    /** Like the envelope of an instance that lacks a handler. */
    @RequestMapping("/envelope")
    Map<String, Object> envelope() {
      return Map.of("code", 500);
    }

    @PostMapping("/by-hand")
    ResponseEntity<Object> byHand() {
      return ResponseEntity.ok()
          .header(Response.RECEIPT, Response.NO_BARRIER)
          .body(Map.of("code", "done"));
    }
  }
}
