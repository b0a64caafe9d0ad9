package host;

import assent.AssentClient;
import assent.RefusalException;
import assent.spring.BranchHandler;
import com.zaxxer.hikari.HikariDataSource;
import io.micrometer.tracing.Tracer;
import io.sentry.NoOpTransportFactory;
import io.sentry.Sentry;
import jakarta.servlet.Filter;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import java.io.IOException;
import java.net.URI;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.cache.annotation.Cacheable;
import org.springframework.cache.annotation.EnableCaching;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.annotation.Bean;
import org.springframework.context.event.EventListener;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.jdbc.datasource.lookup.AbstractRoutingDataSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.scheduling.annotation.Async;
import org.springframework.scheduling.annotation.EnableAsync;
import org.springframework.stereotype.Service;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.transaction.event.TransactionPhase;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.web.bind.annotation.GetMapping;
import org.springframework.web.bind.annotation.RequestHeader;
import org.springframework.web.bind.annotation.RestController;
import org.springframework.web.context.request.RequestContextHolder;
import org.springframework.web.context.request.ServletRequestAttributes;
import org.springframework.web.method.HandlerMethod;
import org.springframework.web.server.ResponseStatusException;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.config.annotation.InterceptorRegistry;
import org.springframework.web.servlet.config.annotation.WebMvcConfigurer;
import org.springframework.web.util.ContentCachingResponseWrapper;

/** An ordinary service with tenants, a cache, a job queue, an audit database, Sentry and traces. */
@SpringBootApplication
@EnableAsync
@EnableCaching
class Host implements WebMvcConfigurer {
  private static final ThreadLocal<String> TENANT = new ThreadLocal<>();

  record Move(String account, long cents) {}

  public static void main(String[] args) {
    Sentry.init(
        options -> {
          options.setDsn("http://key@127.0.0.1/1");
          options.setTransportFactory(NoOpTransportFactory.getInstance());
        });
    SpringApplication.run(Host.class, args);
  }

  static DataSource database(String name) {
    URI server = URI.create(System.getenv("ASSENT_TEST_POSTGRESQL"));
    String[] user = server.getUserInfo().split(":");
    HikariDataSource pool = new HikariDataSource();
    pool.setJdbcUrl("jdbc:postgresql://127.0.0.1:" + server.getPort() + "/" + name);
    pool.setUsername(user[0]);
    pool.setPassword(user[1]);
    pool.setMinimumIdle(0);
    return pool;
  }

  @Bean
  DataSource dataSource() {
    AbstractRoutingDataSource routing =
        new AbstractRoutingDataSource() {
          @Override
          protected Object determineCurrentLookupKey() {
            return TENANT.get();
          }
        };
    routing.setTargetDataSources(Map.of("north", database("north")));
    routing.setDefaultTargetDataSource(database("south"));
    return routing;
  }

  @Bean(defaultCandidate = false)
  JdbcTransactionManager audit() {
    return new JdbcTransactionManager(database("audit"));
  }

  @Override
  public void addInterceptors(InterceptorRegistry registry) {
    registry.addInterceptor(new Tenants()).excludePathPatterns("/open");
  }

  /** Loses the first response to each call of the cluster. */
  @Bean
  Filter lossy() {
    Set<List<String>> seen = ConcurrentHashMap.newKeySet();
    return (request, response, chain) -> {
      // The rest of the query differs between the attempts of a call.
      List<String> call = Stream.of("gid", "branch_id", "op").map(request::getParameter).toList();
      if (((HttpServletRequest) request).getHeader("X-Lossy") != null && seen.add(call)) {
        chain.doFilter(request, new ContentCachingResponseWrapper((HttpServletResponse) response));
        ((HttpServletResponse) response).setStatus(502);
      } else {
        chain.doFilter(request, response);
      }
    };
  }

  static class Tenants implements HandlerInterceptor {
    @Override
    public boolean preHandle(
        HttpServletRequest request, HttpServletResponse response, Object handler)
        throws IOException {
      String tenant = handler instanceof HandlerMethod ? request.getHeader("X-Tenant") : "";
      switch (String.valueOf(tenant)) {
        case "closed" -> throw new ResponseStatusException(HttpStatus.CONFLICT, "FAILURE");
        case "locked" -> response.sendError(409);
        case "refused" -> throw new RefusalException("FAILURE");
        case "silent" -> response.flushBuffer();
        case "redirected" -> response.sendRedirect("/actuator/health");
        case "anonymous" -> askForLogin(response);
        case "expired" ->
            askForLogin(
                ((ServletRequestAttributes) RequestContextHolder.currentRequestAttributes())
                    .getResponse());
        default -> TENANT.set(tenant);
      }
      return Objects.equals(tenant, TENANT.get());
    }

    private static void askForLogin(HttpServletResponse response) throws IOException {
      response.setStatus(200);
      response.getWriter().append("Please log in").close();
      response.flushBuffer();
    }

    @Override
    public void afterCompletion(
        HttpServletRequest request, HttpServletResponse response, Object handler, Exception e) {
      TENANT.remove();
    }
  }

  @Service
  static class Shared {
    private final JdbcTemplate jdbc;
    private final JdbcTemplate audit;

    Shared(JdbcTemplate jdbc, @Qualifier("audit") JdbcTransactionManager audit) {
      this.jdbc = jdbc;
      this.audit = new JdbcTemplate(audit.getDataSource());
    }

    @Transactional("audit")
    public void audit(String what) {
      audit.update("INSERT INTO log VALUES (?)", what);
    }

    @Async
    public CompletableFuture<Integer> enqueue(String what) {
      return CompletableFuture.completedFuture(audit.update("INSERT INTO log VALUES (?)", what));
    }

    @Cacheable(value = "rates", sync = true)
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    public int rate() {
      return jdbc.update("INSERT INTO log VALUES ('rate')");
    }

    @Transactional(readOnly = true)
    public void discount() throws IOException {
      throw new IOException("none");
    }

    @Async
    @EventListener
    public void mail(Move move) {
      audit.update("INSERT INTO log VALUES ('mail')");
    }

    @TransactionalEventListener(phase = TransactionPhase.BEFORE_COMMIT)
    public void outbox(Move move) {
      jdbc.update("INSERT INTO log VALUES ('outbox')");
    }
  }

  @RestController
  static class Accounts {
    @Autowired JdbcTemplate jdbc;
    @Autowired Shared shared;
    @Autowired ApplicationEventPublisher events;
    @Autowired AssentClient assent;
    @Autowired Tracer tracer;

    @BranchHandler("/debit")
    void debit(Move move) {
      credit(new Move(move.account(), -move.cents()));
    }

    @BranchHandler("/credit")
    void credit(Move move) {
      shared.audit("trace " + tracer.currentSpan().context().traceId());
      try {
        shared.discount();
      } catch (IOException e) {
        Sentry.captureException(e);
      }
      long cents = move.cents() * shared.rate();
      events.publishEvent(move);
      if (jdbc.update("UPDATE account SET cents = cents + ? WHERE id = ?", cents, move.account())
          == 0) {
        RefusalException refusal = new RefusalException("no such account");
        Sentry.captureException(refusal);
        throw refusal;
      }
    }

    @BranchHandler("/open")
    void open() {
      throw new ArithmeticException("broken");
    }

    @GetMapping("/transfer")
    void transfer(String gid, String to, long cents, @RequestHeader String host) {
      String steps = "http://" + host;
      assent
          .saga(gid)
          .header("X-Tenant", TENANT.get())
          .header("X-Lossy", "1")
          .add(steps + "/debit", steps + "/credit", new Move("alice", cents * shared.rate()))
          .add(steps + "/credit", steps + "/debit", new Move(to, cents))
          .submit();
      shared.enqueue("request").join();
    }
  }
}
