package assent.spring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Attempt;
import java.io.File;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.springframework.core.task.SimpleAsyncTaskExecutor;

/** Each test has a JVM of its own, with two applications in two class loaders. */
@Timeout(120)
class AgentTest {
  @Test
  void itInstallsWithoutTheAttachApiAndReachesIdleWorkers() throws Exception {
    String output = outputOf("--limit-modules=java.se,jdk.management,jdk.jfr");
    assertEquals(2, output.split("pool: true, Spring: true", -1).length - 1, output);
  }

  @Test
  void whereAgentsAreForbiddenItNamesTheRemedy() throws Exception {
    String output = outputOf("-XX:-EnableDynamicAgentLoading");
    assertEquals(2, output.split("pool: false, Spring: true", -1).length - 1, output);
    assertTrue(output.contains("Start the JVM with -XX:+EnableDynamicAgentLoading"), output);
  }

  private static String outputOf(String flag) throws Exception {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                flag,
                "-cp",
                System.getProperty("java.class.path"),
                Application.class.getName())
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertEquals(0, process.waitFor(), output);
    return output;
  }

  public static final class Application {
    private Application() {}

    public static void main(String[] arguments) throws Exception {
      List<URL> path = new ArrayList<>();
      for (String entry : System.getProperty("java.class.path").split(File.pathSeparator)) {
        path.add(Path.of(entry).toUri().toURL());
      }
      for (int count = 0; count < 2; count++) {
        new URLClassLoader(path.toArray(URL[]::new), ClassLoader.getPlatformClassLoader())
            .loadClass(Application.class.getName())
            .getMethod("start")
            .invoke(null);
      }
    }

    public static void start() {
      ThreadPoolExecutor pool =
          new ThreadPoolExecutor(1, 1, 0, TimeUnit.SECONDS, new LinkedBlockingQueue<>()) {
            @Override
            protected void beforeExecute(Thread thread, Runnable task) {}
          };
      pool.prestartAllCoreThreads();
      SimpleAsyncTaskExecutor spring = new SimpleAsyncTaskExecutor();
      OtherThreads.decorate(spring);
      try {
        Agent.install(List.of("assent.spring"));
        System.out.println("pool: " + carries(pool) + ", Spring: " + carries(spring));
      } finally {
        pool.shutdown();
      }
    }

    private static boolean carries(Executor executor) {
      Attempt attempt = new Attempt(true);
      CompletableFuture<Attempt> seen = new CompletableFuture<>();
      return Attempt.with(
          attempt,
          () -> {
            executor.execute(() -> seen.complete(Attempt.current()));
            return seen.join() == attempt;
          });
    }
  }
}
