package bank;

import assent.AssentClient;
import assent.RefusalException;
import assent.RepeatableSignal;
import assent.Saga;
import assent.Signal;
import assent.Workflow;
import assent.handler.Call;
import assent.spring.BranchHandler;
import assent.spring.OutsideBarrier;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.springframework.beans.factory.DisposableBean;
import org.springframework.beans.factory.annotation.Qualifier;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;
import org.springframework.stereotype.Component;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;

/** Handlers that hand work to other threads, and to other transactions. */
@Component
class Handoffs implements DisposableBean {
  static final Workflow<String, Void> CART = new Workflow<>("cart", String.class, Void.class);
  static final RepeatableSignal<String> ITEM = RepeatableSignal.of("add", String.class);

  @SuppressWarnings("deprecation")
  static final Signal<String> ADD = Signal.repeatable("add", String.class);

  private static final String DEBIT = "UPDATE account SET cents = cents - 1 WHERE id = ?";

  @Configuration
  static class Pools {
    final Set<Runnable> decorated = ConcurrentHashMap.newKeySet();

    @Bean(defaultCandidate = false)
    ThreadPoolTaskExecutor managed() {
      ThreadPoolTaskExecutor executor = new ThreadPoolTaskExecutor();
      executor.setTaskDecorator(
          task -> {
            decorated.add(task);
            return task;
          });
      return executor;
    }

    @Bean(defaultCandidate = false)
    JdbcTemplate reports(Environment settings) {
      return new JdbcTemplate(Elsewhere.unpooled(settings));
    }
  }

  final ExecutorService shared = Executors.newSingleThreadExecutor();
  final Semaphore entered = new Semaphore(0);
  final Semaphore gate = new Semaphore(0);
  final Semaphore idle = new Semaphore(0);
  final BlockingQueue<Runnable> queue = new LinkedBlockingQueue<>();
  volatile CompletableFuture<Object> signal;
  volatile Future<?> late;
  volatile ExecutorService born;

  private final JdbcTemplate jdbc;
  private final JdbcTemplate reports;
  private final JdbcTemplate unknown;
  private final ThreadPoolTaskExecutor managed;
  private final Bank.Ledger ledger;
  private final Bank.Accounts accounts;
  private final AssentClient assent;
  private final Background background;

  Handoffs(
      JdbcTemplate jdbc,
      @Qualifier("reports") JdbcTemplate reports,
      @Qualifier("managed") ThreadPoolTaskExecutor managed,
      Bank.Ledger ledger,
      Bank.Accounts accounts,
      AssentClient assent,
      Background background,
      Environment settings) {
    unknown = new JdbcTemplate(Elsewhere.unpooled(settings));
    this.jdbc = jdbc;
    this.reports = reports;
    this.managed = managed;
    this.ledger = ledger;
    this.accounts = accounts;
    this.assent = assent;
    this.background = background;
  }

  @Override
  public void destroy() {
    shared.shutdownNow();
  }

  /** The branch id names the way. It never commits. */
  @BranchHandler("/thread")
  void thread(Steps.Move move, Call call) throws Exception {
    String account = move.account();
    switch (call.branchId()) {
      case "managed" -> managed.submit(() -> debit(account)).get();
      case "shared" -> shared.submit(() -> debit(account)).get();
      case "transactional" -> shared.submit(() -> ledger.add(account, -1)).get();
      case "jpa" -> shared.submit(() -> accounts.deleteById(account)).get();
      case "function" -> shared.submit(() -> jdbc.queryForList("SELECT debit(?)", account)).get();
      case "no-bean" -> shared.submit(() -> reports.update(DEBIT, account)).get();
      case "private" -> shared.submit(() -> unknown.update(DEBIT, account)).get();
      case "read" -> {
        shared.submit(() -> unknown.queryForList("SELECT 1")).get();
        shared.submit(() -> accounts.findById(account)).get();
        managed.submit(() -> accounts.findById(account)).get();
        OutsideBarrier.run(() -> debit(account));
      }
      case "outside" -> OutsideBarrier.run(() -> shared.execute(() -> debit(account)));
      case "outside-managed" ->
          OutsideBarrier.get(() -> managed.submit(() -> debit(account))).get();
      case "outside-in-task" -> shared.submit(() -> OutsideBarrier.get(() -> debit(account))).get();
      default -> throw new UnsupportedOperationException(call.branchId());
    }
    shared.submit(() -> {}).get();
    throw new RefusalException("done");
  }

  /** The branch id names the way of a service. It refuses more than 50 cents. */
  @BranchHandler("/service")
  void service(Steps.Move move, Call call) {
    background.run(call.branchId(), () -> debit(move.account()));
    if (move.cents() > 50) {
      throw new RefusalException("over the limit");
    }
  }

  @BranchHandler(value = "/unguarded", barrier = false)
  void unguarded(Steps.Move move) throws Exception {
    shared.submit(() -> debit(move.account())).get();
  }

  /** A listener starts its task just before a commit that fails. */
  @BranchHandler("/committing")
  void committing(Steps.Move move) {
    TransactionSynchronizationManager.registerSynchronization(
        new TransactionSynchronization() {
          @Override
          public void beforeCommit(boolean readOnly) {
            late = shared.submit(() -> debit(move.account()));
            throw new IllegalStateException("broken");
          }
        });
  }

  /** It uses every way, completes a future of the test, waits for the test, and refuses. */
  @BranchHandler("/crowded")
  void crowded() {
    background.ways().forEach(way -> background.run(way, () -> {}));
    signal.complete("");
    entered.release();
    gate.acquireUninterruptibly();
    throw new RefusalException("done");
  }

  /** Its task writes only when the test lets it. It refuses more than 50 cents. */
  @BranchHandler("/late")
  void late(Steps.Move move, Call call) {
    if (call.branchId().equals("idle")) {
      entered.release();
      CompletableFuture.runAsync(idle::acquireUninterruptibly).join();
      throw new RefusalException("idle");
    }
    FutureTask<Integer> task =
        new FutureTask<>(
            () -> {
              gate.acquire();
              return debit(move.account());
            });
    late = task;
    if (call.branchId().equals("managed")) {
      managed.execute(task);
    } else if (call.branchId().equals("shared")) {
      shared.execute(task);
    } else {
      new Thread(task).start();
    }
    if (move.cents() > 50) {
      throw new RefusalException("over the limit");
    }
  }

  /** It waits for another thread until the test lets it go on. */
  @BranchHandler("/busy")
  void busy(Steps.Move move) throws Exception {
    born = Executors.newSingleThreadExecutor();
    born.submit(wrapped(() -> 0)).get();
    if (move.cents() == 0) {
      debitLater(move.account()).join();
    }
    startWorker();
    inPlace(
        () -> {
          entered.release();
          return CompletableFuture.runAsync(gate::acquireUninterruptibly, managed).join();
        });
    debit(move.account());
  }

  /** The branch id names the gid. It fails after the start if it gets more than 50 cents. */
  @BranchHandler("/start")
  void start(Start start, Call call) {
    String gid =
        switch (call.branchId()) {
          case "call" -> call.gid() + "-" + call.branchId() + "-" + call.op() + "-1";
          case "payload" -> "payout-" + start.account();
          case "declared" -> "payout-" + start.account().hashCode();
          case "time" -> call.gid() + "-" + System.nanoTime();
          default -> UUID.randomUUID().toString();
        };
    Steps.Move move = new Steps.Move(start.account(), 5);
    Saga saga = assent.saga(gid).add(start.url(), start.url(), move);
    switch (call.branchId()) {
      case "message" -> assent.message(gid).add(start.url(), move).submit();
      case "tcc" -> assent.tcc(gid).run(tries -> null);
      case "workflow" -> assent.workflow(CART, gid).callback(start.url()).start("ann");
      case "signal" -> {
        assent.workflow(CART, call.gid()).callback(start.url()).signalWithStart("ann", ADD, "lamp");
        assent.handle(CART, call.gid()).signal(ADD, "lamp");
      }
      case "random-item" -> assent.handle(CART, gid).signal(ITEM, "lamp", gid);
      case "random-first-item" ->
          assent
              .workflow(CART, call.gid())
              .callback(start.url())
              .signalWithStart("ann", ITEM, "lamp", gid);
      case "items" -> addUnsentItems(call, start);
      case "swallowed" -> managed.submitCompletable(saga::submit).exceptionally(e -> null).join();
      case "declared" -> saga.stableGid().run(Duration.ofMinutes(1));
      default -> saga.run(Duration.ofMinutes(1));
    }
    if (start.cents() > 50) {
      throw new IllegalStateException("broken");
    }
  }

  /** The failing attempt sends the first two rows, and its retry the last two. */
  private void addUnsentItems(Call call, Start start) {
    for (String row : start.cents() > 50 ? List.of("7701", "7702") : List.of("7702", "7703")) {
      assent
          .workflow(CART, call.gid())
          .callback(start.url())
          .signalWithStart("ann", ITEM.stableIds(), "lamp", row);
    }
  }

  record Start(String account, long cents, String url) {}

  int debitElsewhere(String account) {
    return reports.update(DEBIT, account);
  }

  int debit(String account) {
    return jdbc.update(DEBIT, account);
  }

  /** Like a wrapper that carries a logging context. */
  static <T> Callable<T> wrapped(Supplier<T> work) {
    return () -> work.get();
  }

  /** Its lambda runs on the caller's thread. */
  void inPlace(Supplier<?> work) {
    List.of(1).forEach(one -> work.get());
  }

  CompletableFuture<Integer> debitLater(String account) {
    return CompletableFuture.supplyAsync(() -> debit(account), shared);
  }

  /** Like a worker that is started on first use, and serves everybody. */
  private void startWorker() {
    new Thread(
            new FutureTask<>(
                () -> {
                  queue.take().run();
                  return null;
                }))
        .start();
  }
}
