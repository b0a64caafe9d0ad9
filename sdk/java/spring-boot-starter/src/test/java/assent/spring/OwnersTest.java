package assent.spring;

import static java.util.concurrent.TimeUnit.MILLISECONDS;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Attempt;
import bank.Background;
import java.lang.ref.WeakReference;
import java.sql.Connection;
import java.util.ArrayList;
import java.util.List;
import java.util.Timer;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.PriorityBlockingQueue;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import javax.sql.DataSource;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.context.support.GenericApplicationContext;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.scheduling.concurrent.ThreadPoolTaskExecutor;

/** A task carries the attempt of whoever has created it, and no other. */
@Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class OwnersTest {
  private static final String NOBODY = "nobody";
  private static final BlockingQueue<Object> SEEN = new LinkedBlockingQueue<>();
  private static final Runnable LOOK =
      () -> SEEN.add(Attempt.current() == null ? NOBODY : Attempt.current());

  private final AtomicLong seconds = new AtomicLong();
  private final Semaphore gate = new Semaphore(0);
  private final List<Runnable> stops = new ArrayList<>();

  @BeforeAll
  static void install() {
    Agent.install(List.of("assent.spring", "bank"));
  }

  @AfterEach
  void stop() {
    stops.forEach(Runnable::run);
    assertEquals(List.of(), List.copyOf(SEEN));
  }

  @Test
  void everyHandOverCarriesTheAttemptAndLeavesNoneBehind() throws Exception {
    try (Background background = new Background()) {
      for (String way : background.ways()) {
        assertSame(handle(() -> background.run(way, LOOK)), SEEN.take(), way);
        background.run(way, LOOK);
        assertSame(NOBODY, SEEN.take(), way);
        handle(() -> OutsideBarrier.run(() -> background.run(way, LOOK)));
        assertSame(NOBODY, SEEN.take(), way);
      }
    }
  }

  @Test
  void aStageIsNotTheirsWhoCompletesItsFuture() throws Exception {
    CompletableFuture<Object> future = new CompletableFuture<>();
    future.thenRun(LOOK).thenRunAsync(LOOK).thenRunAsync(LOOK, pool(new LinkedBlockingQueue<>()));
    handle(() -> future.completeAsync(() -> ""));
    expect(NOBODY, NOBODY, NOBODY);
    CompletableFuture<Object> direct = new CompletableFuture<>();
    direct.thenRun(LOOK);
    Attempt attempt =
        handle(
            () -> {
              direct.complete("");
              LOOK.run();
            });
    expect(NOBODY, attempt);
  }

  @Test
  void aTaskIsNotTheirsWhoHelpsToRunIt() throws Exception {
    ForkJoinPool pool = new ForkJoinPool(1);
    stops.add(pool::shutdown);
    ForkJoinTask<?> foreign = ForkJoinTask.adapt(LOOK);
    Runnable help =
        () -> {
          foreign.fork().join();
          LOOK.run();
        };
    expect(NOBODY, handle(() -> pool.submit(help)));
  }

  @Test
  void aSharedRunnableHasAsManyOwnedRunsAsTheHandlerHasQueued() throws Exception {
    ThreadPoolExecutor pool = blocked(new LinkedBlockingQueue<>());
    Attempt attempt = handle(() -> pool.execute(LOOK));
    pool.execute(LOOK);
    gate.release();
    expect(attempt, NOBODY);
  }

  @Test
  void aRunnableThatNeverRanLeavesNoOwner() throws Exception {
    ThreadPoolExecutor pool = blocked(new ArrayBlockingQueue<>(1));
    handle(() -> pool.execute(LOOK));
    pool.getQueue().clear();
    handle(
        () -> {
          pool.execute(LOOK);
          assertTrue(pool.remove(LOOK));
        });
    pool.execute(LOOK);
    handle(() -> assertThrows(RejectedExecutionException.class, () -> pool.execute(LOOK)));
    gate.release();
    expect(NOBODY);
  }

  @Test
  void aPoolSeesTheRunnableItself() throws Exception {
    record Ranked(int rank) implements Runnable, Comparable<Ranked> {
      @Override
      public void run() {
        LOOK.run();
      }

      @Override
      public int compareTo(Ranked other) {
        return rank - other.rank;
      }
    }

    ThreadPoolExecutor pool = blocked(new PriorityBlockingQueue<>());
    pool.execute(new Ranked(2));
    Attempt attempt = handle(() -> pool.execute(new Ranked(1)));
    gate.release();
    expect(attempt, NOBODY);
    ThreadPoolExecutor stopped = blocked(new LinkedBlockingQueue<>());
    handle(() -> stopped.execute(LOOK));
    assertEquals(List.of(LOOK), stopped.shutdownNow());
    gate.release();
  }

  @Test
  void anInitializerWorksForEverybody() throws Exception {
    class Lazy {
      static {
        CompletableFuture.runAsync(LOOK);
        new Thread(LOOK).start();
      }
    }

    handle(Lazy::new);
    expect(NOBODY, NOBODY);
    try (GenericApplicationContext context = new GenericApplicationContext()) {
      context.registerBean(
          Future.class, () -> CompletableFuture.runAsync(LOOK), bean -> bean.setLazyInit(true));
      context.refresh();
      handle(() -> context.getBean(Future.class));
      expect(NOBODY);
    }
  }

  @Test
  void aPeriodicTaskWorksForEverybody() throws Exception {
    ScheduledExecutorService scheduler = Executors.newScheduledThreadPool(1);
    Timer timer = new Timer();
    stops.addAll(List.of(scheduler::shutdownNow, timer::cancel));
    handle(() -> scheduler.scheduleAtFixedRate(LOOK, 0, 600_000, MILLISECONDS));
    handle(() -> timer.schedule(Background.timerTask(LOOK), 0, 600_000));
    expect(NOBODY, NOBODY);
    if (ForkJoinPool.commonPool() instanceof ScheduledExecutorService common) {
      handle(
          () -> {
            Future<?> ticks = common.scheduleWithFixedDelay(LOOK, 0, 600_000, MILLISECONDS);
            stops.add(() -> ticks.cancel(false));
          });
      expect(NOBODY);
    }
  }

  @Test
  void aLoopThatStartsOnFirstUseWorksForEverybody() throws Exception {
    BlockingQueue<Runnable> queue = new LinkedBlockingQueue<>(List.of(LOOK, LOOK));
    handle(() -> new Thread(() -> serve(queue)).start());
    handle(() -> pool(new LinkedBlockingQueue<>()).submit(() -> serve(queue)));
    expect(NOBODY, NOBODY);
    // JUnit stands for a library that starts a thread.
    handle(() -> assertDoesNotThrow(new Thread(LOOK)::start));
    expect(NOBODY);
  }

  @Test
  void anyOtherLoopIsFreeAMinuteAfterItsCall() throws Exception {
    Runnable loop =
        () -> {
          for (int turn = 0; turn < 3; turn++) {
            gate.acquireUninterruptibly();
            LOOK.run();
          }
        };
    Attempt attempt = handleOnClock(() -> new Thread(loop).start());
    seconds.set(1000);
    gate.release();
    expect(attempt);
    attempt.end(false);
    seconds.set(1059);
    attempt.end(false);
    gate.release();
    expect(attempt);
    seconds.set(1060);
    gate.release();
    expect(NOBODY);
  }

  @Test
  void aTaskThatStartsLateHasItsMinuteButPassesNothingOn() throws Exception {
    ThreadPoolExecutor pool = blocked(new LinkedBlockingQueue<>());
    ThreadPoolTaskExecutor spring = new ThreadPoolTaskExecutor();
    OtherThreads.decorate(spring);
    spring.initialize();
    stops.add(spring::shutdown);
    Runnable late =
        () -> {
          LOOK.run();
          spring.submitCompletable(LOOK).join();
          seconds.addAndGet(60);
          LOOK.run();
        };
    Attempt attempt =
        handleOnClock(
            () -> {
              pool.execute(late);
              pool.submit(late);
            });
    attempt.end(false);
    seconds.set(3600);
    gate.release();
    expect(attempt, NOBODY, NOBODY, attempt, NOBODY, NOBODY);
  }

  @Test
  void aTimerRunsAPeriodicTaskForEverybodyAfterThatOfAHandler() throws Exception {
    Timer timer = new Timer();
    stops.add(timer::cancel);
    expect(handle(() -> timer.schedule(Background.timerTask(LOOK), 0)));
    timer.schedule(Background.timerTask(LOOK), 0, 600_000);
    expect(NOBODY);
  }

  @Test
  void aRejectedRunLeavesTheOwnerOfAQueuedOne() throws Exception {
    ThreadPoolExecutor pool = blocked(new ArrayBlockingQueue<>(1));
    Attempt attempt = handle(() -> pool.execute(LOOK));
    assertThrows(RejectedExecutionException.class, () -> pool.execute(LOOK));
    gate.release();
    expect(attempt);
  }

  @Test
  void theTasksOfAConnectionPoolWorkForEverybody() throws Exception {
    class Pool extends DelegatingDataSource {
      @Override
      public Connection getConnection() {
        CompletableFuture.runAsync(LOOK);
        return null;
      }
    }

    DataSource source =
        (DataSource) new GuardingPostProcessor().postProcessAfterInitialization(new Pool(), "pool");
    handle(() -> assertDoesNotThrow(() -> source.getConnection()));
    expect(NOBODY);
  }

  @Test
  void theHandlerKeepsItsAttemptWhileItWaitsForAQueue() throws Exception {
    BlockingQueue<Runnable> queue = new LinkedBlockingQueue<>(List.of(LOOK));
    expect(handle(() -> serve(queue)));
    assertNull(Attempt.current());
  }

  @Test
  void neitherAnIdleThreadNorAFinishedTaskHoldsTheAttempt() throws Exception {
    List<Future<?>> kept = new ArrayList<>();
    ThreadPoolExecutor pool = pool(new LinkedBlockingQueue<>());
    try (Background background = new Background()) {
      WeakReference<Attempt> attempt =
          new WeakReference<>(
              handle(
                  () -> {
                    kept.add(pool.submit(() -> {}));
                    kept.add(ForkJoinPool.commonPool().submit(() -> {}));
                    background.ways().forEach(way -> background.run(way, () -> {}));
                  }));
      while (!attempt.refersTo(null)) {
        System.gc();
        // The next call removes the entries of collected tasks.
        handle(() -> pool.submit(() -> {}));
      }
    }
    assertTrue(kept.stream().allMatch(Future::isDone));
  }

  private Attempt handleOnClock(Runnable handler) {
    return handle(new Attempt(true, () -> TimeUnit.SECONDS.toNanos(seconds.get()), 0), handler);
  }

  private static Attempt handle(Runnable handler) {
    return handle(new Attempt(true), handler);
  }

  private static Attempt handle(Attempt attempt, Runnable handler) {
    return Attempt.with(
        attempt,
        () -> {
          handler.run();
          return attempt;
        });
  }

  private static void expect(Object... owners) throws InterruptedException {
    for (Object owner : owners) {
      assertSame(owner, SEEN.take());
    }
  }

  private static void serve(BlockingQueue<Runnable> queue) {
    try {
      queue.take().run();
    } catch (InterruptedException e) {
      throw new IllegalStateException(e);
    }
  }

  private ThreadPoolExecutor pool(BlockingQueue<Runnable> queue) {
    ThreadPoolExecutor pool = new ThreadPoolExecutor(1, 1, 0, MILLISECONDS, queue);
    stops.add(pool::shutdown);
    return pool;
  }

  /** Its only worker waits at the gate. */
  private ThreadPoolExecutor blocked(BlockingQueue<Runnable> queue) {
    ThreadPoolExecutor pool = pool(queue);
    pool.execute(gate::acquireUninterruptibly);
    return pool;
  }
}
