package bank;

import java.lang.reflect.Method;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.Timer;
import java.util.TimerTask;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.springframework.core.task.SimpleAsyncTaskExecutor;
import org.springframework.stereotype.Component;
import org.springframework.util.ReflectionUtils;

/** A service with every way to run work on another thread. */
@Component
public class Background implements AutoCloseable {
  private final ExecutorService pool = Executors.newFixedThreadPool(2);
  private final ScheduledExecutorService scheduler = Executors.newScheduledThreadPool(1);
  private final Timer timer = new Timer();
  private final Map<String, Executor> ways = new HashMap<>();

  public Background() {
    Executor delayed = CompletableFuture.delayedExecutor(1, TimeUnit.MILLISECONDS, pool);
    ways.put("runAsync", CompletableFuture::runAsync);
    ways.put("supplyAsync", task -> CompletableFuture.supplyAsync(() -> ran(task), pool));
    ways.put("stage", task -> later().thenRun(task));
    ways.put("asyncStage", task -> later().thenCombineAsync(later(), (a, b) -> ran(task), pool));
    ways.put("stream", Background::inStream);
    ways.put("forkJoin", ForkJoinPool.commonPool());
    ways.put("execute", task -> pool.execute(task));
    ways.put("submit", pool::submit);
    ways.put("schedule", task -> scheduler.schedule(task, 1, TimeUnit.MILLISECONDS));
    ways.put("delayed", delayed);
    ways.put("timer", task -> timer.schedule(timerTask(task), 1));
    ways.put("thread", task -> new Thread(task).start());
    ways.put("subclass", task -> subclass(task).start());
    ways.put("noBean", new SimpleAsyncTaskExecutor());
    ways.put("nested", task -> pool.execute(() -> new Thread(() -> pool.submit(task)).start()));
    ways.put("daemon", Background::inDaemon);
    ways.put("wrapper", new Wrapper(pool));
    ways.put("constructor", Started::new);
    ways.put("afterResult", task -> pool.submit(() -> afterResult(task)));
    if (Runtime.version().feature() >= 21) {
      Method start = ReflectionUtils.findMethod(Thread.class, "startVirtualThread", Runnable.class);
      Method create =
          ReflectionUtils.findMethod(Executors.class, "newVirtualThreadPerTaskExecutor");
      ExecutorService virtual = (ExecutorService) ReflectionUtils.invokeMethod(create, null);
      ways.put("virtual", task -> invoke(start, task));
      ways.put("virtualExecute", virtual);
      ways.put("virtualSubmit", virtual::submit);
    }
  }

  public Set<String> ways() {
    return ways.keySet();
  }

  /** Waits for the work, and swallows its failure. */
  public void run(String way, Runnable work) {
    Job job = new Job(work, new CompletableFuture<>());
    ways.get(way).execute(job);
    job.done.join();
  }

  @Override
  public void close() {
    pool.shutdownNow();
    scheduler.shutdownNow();
    timer.cancel();
  }

  private record Job(Runnable work, CompletableFuture<Object> done) implements Runnable {
    @Override
    public void run() {
      try {
        done.complete(ran(work));
      } catch (RuntimeException e) {
        done.complete(e);
      }
    }
  }

  /** Like an executor that carries a logging context. */
  private record Wrapper(Executor pool) implements Executor {
    @Override
    public void execute(Runnable task) {
      pool.execute(() -> task.run());
    }
  }

  private record Started(Runnable task) {
    Started {
      new Thread(task).start();
    }
  }

  private static void inDaemon(Runnable task) {
    Thread thread = new Thread(task);
    thread.setDaemon(true);
    thread.start();
  }

  /** Like the JDK's HTTP client, a completion service waits in a BlockingQueue. */
  private static boolean afterResult(Runnable task) throws InterruptedException {
    ExecutorCompletionService<String> results = new ExecutorCompletionService<>(Runnable::run);
    results.submit(() -> "");
    results.take();
    return ran(task);
  }

  private static boolean ran(Runnable task) {
    task.run();
    return true;
  }

  /** A periodic task, which is nobody's, completes it once it has a stage. */
  private CompletableFuture<Object> later() {
    CompletableFuture<Object> future = new CompletableFuture<>();
    Thread caller = Thread.currentThread();
    timer.schedule(
        new TimerTask() {
          @Override
          public void run() {
            if (future.getNumberOfDependents() > 0 && caller.getState() == Thread.State.WAITING) {
              cancel();
              future.complete("");
            }
          }
        },
        0,
        1);
    return future;
  }

  /** The caller waits in its element, so that a worker takes the other. */
  private static void inStream(Runnable task) {
    Thread caller = Thread.currentThread();
    CompletableFuture<Object> taken = new CompletableFuture<>();
    IntStream.range(0, 2)
        .parallel()
        .forEach(
            one -> {
              if (Thread.currentThread() == caller) {
                taken.join();
              } else if (taken.complete("")) {
                task.run();
              }
            });
  }

  public static TimerTask timerTask(Runnable task) {
    return new TimerTask() {
      @Override
      public void run() {
        task.run();
      }
    };
  }

  private static Thread subclass(Runnable task) {
    return new Thread() {
      @Override
      public void run() {
        task.run();
      }
    };
  }

  private static void invoke(Method method, Runnable task) {
    try {
      method.invoke(null, task);
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(e);
    }
  }
}
