package assent.spring.agent;

import java.lang.StackWalker.StackFrame;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Recognizes work that a call only happens to start, and that may serve everybody from then on. It
 * can deny a task its owner, but never gives it one.
 */
public final class Callers {
  /** The application's packages, each with a final dot. */
  public static final Set<String> PACKAGES = ConcurrentHashMap.newKeySet();

  private static final StackWalker WALKER =
      StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE);
  private static final Pattern PASSES_ON =
      Pattern.compile(
          "java\\.|jdk\\.(proxy|internal\\.(misc|vm)\\.)|assent\\.spring\\.agent\\."
              + "|org\\.springframework\\.(aop|core\\.task|(scheduling|security)\\.concurrent)\\.");

  private Callers() {}

  /** Returns false within an initializer, and within the JDK's management of threads. */
  public static boolean mayOwnTask() {
    return WALKER.walk(frames -> ofThisTask(frames).noneMatch(Callers::isShared));
  }

  /**
   * A thread or a bare Runnable is also how a library, a constructor or a custom executor starts
   * its loop, so the application must have handed it over directly.
   */
  static boolean mayOwnRunnable() {
    List<StackFrame> frames = WALKER.walk(all -> ofThisTask(all).toList());
    return frames.stream().noneMatch(one -> isShared(one) || one.getMethodName().equals("<init>"))
        && frames.stream()
            .map(StackFrame::getDeclaringClass)
            .filter(type -> !PASSES_ON.matcher(type.getName()).lookingAt())
            .filter(type -> !ThreadPoolExecutor.class.isAssignableFrom(type))
            .limit(1)
            .allMatch(
                type ->
                    !Executor.class.isAssignableFrom(type)
                        && PACKAGES.stream().anyMatch((type.getPackageName() + ".")::startsWith));
  }

  private static Stream<StackFrame> ofThisTask(Stream<StackFrame> frames) {
    return frames.takeWhile(
        frame ->
            !frame.getClassName().equals("assent.internal.Attempt")
                && !(frame.getClassName().equals("java.util.concurrent.ForkJoinTask")
                    && frame.getMethodName().equals("doExec")));
  }

  private static boolean isShared(StackFrame frame) {
    String method = frame.getMethodName();
    return switch (frame.getClassName()) {
      case "org.springframework.beans.factory.support.DefaultSingletonBeanRegistry" -> true;
      case "java.lang.VirtualThread" -> !method.equals("run") && !method.equals("start");
      case "java.util.concurrent.ThreadPoolExecutor" -> method.equals("addWorker");
      case "java.util.concurrent.ForkJoinPool" ->
          method.equals("createWorker") || method.equals("startDelayScheduler");
      default -> method.equals("<clinit>");
    };
  }
}
