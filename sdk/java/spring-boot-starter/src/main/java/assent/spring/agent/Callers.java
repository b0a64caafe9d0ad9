package assent.spring.agent;

import java.lang.StackWalker.StackFrame;
import java.util.Set;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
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
          "java\\.|jdk\\.(proxy|internal\\.(misc|vm)\\.)"
              + "|org\\.springframework\\.(aop|core\\.task|(scheduling|security)\\.concurrent)\\.");

  private Callers() {}

  /** Returns false within an initializer, and within the JDK's management of threads. */
  public static boolean mayOwnTask() {
    return WALKER.walk(frames -> ofThisTask(frames).noneMatch(Callers::isShared));
  }

  /** A thread that a library starts is mostly its event loop, or a worker of its own pool. */
  static boolean isApplication() {
    return isApplicationBehind(type -> PASSES_ON.matcher(type.getName()).lookingAt());
  }

  static boolean isApplicationAtQueue() {
    return isApplicationBehind(BlockingQueue.class::isAssignableFrom);
  }

  private static boolean isApplicationBehind(Predicate<Class<?>> isSkipped) {
    return WALKER.walk(
        frames ->
            frames
                .map(StackFrame::getDeclaringClass)
                .filter(type -> type != Callers.class && type != Owners.class)
                .dropWhile(isSkipped)
                .limit(1)
                .map(type -> type.getPackageName() + ".")
                .anyMatch(name -> PACKAGES.stream().anyMatch(name::startsWith)));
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
