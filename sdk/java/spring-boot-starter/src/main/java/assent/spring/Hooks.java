package assent.spring;

import static net.bytebuddy.matcher.ElementMatchers.isConstructor;
import static net.bytebuddy.matcher.ElementMatchers.nameMatches;
import static net.bytebuddy.matcher.ElementMatchers.named;
import static net.bytebuddy.matcher.ElementMatchers.namedOneOf;
import static net.bytebuddy.matcher.ElementMatchers.takesArguments;

import assent.spring.agent.Owners;
import java.lang.instrument.ClassFileTransformer;
import java.lang.instrument.Instrumentation;
import java.security.ProtectionDomain;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.Timer;
import java.util.TimerTask;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import net.bytebuddy.ByteBuddy;
import net.bytebuddy.asm.Advice;
import net.bytebuddy.asm.AsmVisitorWrapper;
import net.bytebuddy.description.method.MethodDescription;
import net.bytebuddy.description.type.TypeDescription;
import net.bytebuddy.dynamic.ClassFileLocator;
import net.bytebuddy.implementation.Implementation;
import net.bytebuddy.matcher.ElementMatcher;
import org.springframework.jdbc.datasource.DataSourceUtils;
import org.springframework.util.Assert;

/** Makes the JDK's threads, tasks and pools report to {@link Owners}. */
final class Hooks implements ClassFileTransformer {
  private static final String[] QUEUES = {
    "ArrayBlockingQueue",
    "DelayQueue",
    "LinkedBlockingDeque",
    "LinkedBlockingQueue",
    "LinkedTransferQueue",
    "PriorityBlockingQueue",
    "SynchronousQueue"
  };

  private final Map<Class<?>, AsmVisitorWrapper> visitors = new HashMap<>();
  private final Map<Class<?>, Advice> parsed = new HashMap<>();

  /** The JVM ignores what a transformer throws. */
  private volatile Throwable failure;

  static void install(Instrumentation jvm) throws Exception {
    Hooks hooks = new Hooks();
    hooks.addTasks();
    hooks.addPools(jvm);
    hooks.addThreads();
    // It stays, or another agent's retransformation would undo it.
    jvm.addTransformer(hooks, true);
    hooks.apply(jvm);
  }

  /** Guards what JdbcTemplate and MyBatis take, in a task, from a DataSource that has no proxy. */
  static void installInSpring(Instrumentation jvm) throws Exception {
    // In a parent loader, Spring could not see the advice.
    if (DataSourceUtils.class.getClassLoader() != Hooks.class.getClassLoader()) {
      return;
    }
    Hooks hooks = new Hooks();
    hooks.add(DataSourceUtils.class, named("fetchConnection"), Fetch.class);
    jvm.addTransformer(hooks, true);
    try {
      hooks.apply(jvm);
    } finally {
      // It would keep the class loader of an application that is redeployed.
      jvm.removeTransformer(hooks);
    }
  }

  private void apply(Instrumentation jvm) throws Exception {
    jvm.retransformClasses(visitors.keySet().toArray(Class<?>[]::new));
    if (failure != null) {
      throw new IllegalStateException(failure);
    }
  }

  /** A periodic task gets no owner. That of a ScheduledThreadPoolExecutor does not use run(). */
  private void addTasks() throws ClassNotFoundException {
    add(ForkJoinTask.class, isConstructor(), Create.class);
    add(ForkJoinTask.class, named("doExec"), Run.class);
    add(FutureTask.class, isConstructor(), Create.class);
    add(FutureTask.class, named("run"), Run.class);
    for (Class<?> type : CompletableFuture.class.getDeclaredClasses()) {
      if (ForkJoinTask.class.isAssignableFrom(type)) {
        addIfDeclared(type, namedOneOf("run", "tryFire"), Fire.class);
      }
    }
    addIfDeclared(
        ForkJoinPool.class,
        namedOneOf("scheduleAtFixedRate", "scheduleWithFixedDelay"),
        Disown.class);
    add(Timer.class, named("sched"), Schedule.class);
    Class<?> timerQueue = Class.forName("java.util.TaskQueue");
    add(timerQueue, named("removeMin"), Expire.class);
    add(timerQueue, named("isEmpty"), Idle.class);
  }

  private void addPools(Instrumentation jvm) throws ClassNotFoundException {
    Class<?> pool = ThreadPoolExecutor.class;
    add(pool, named("execute"), Execute.class);
    add(pool, namedOneOf("reject", "remove"), Withdraw.class);
    add(pool, named("getTask"), Idle.class);
    add(pool, named("getTask"), NextTask.class);
    add(Class.forName(pool.getName() + "$Worker"), named("run"), FirstTask.class);
    // A worker that is idle now stays in the old code of getTask until it has a task.
    for (Class<?> type : jvm.getAllLoadedClasses()) {
      if (pool.isAssignableFrom(type)) {
        addIfDeclared(
            type,
            named("beforeExecute").and(takesArguments(Thread.class, Runnable.class)),
            BeforeExecute.class);
      }
    }
    for (String queue : QUEUES) {
      add(
          Class.forName("java.util.concurrent." + queue),
          nameMatches("take.*|drainTo").or(takesArguments(long.class, TimeUnit.class)),
          Take.class);
    }
  }

  private void addThreads() throws ClassNotFoundException {
    add(Thread.class, named("start"), Start.class);
    if (Runtime.version().feature() >= 21) {
      add(
          Class.forName("java.lang.VirtualThread"),
          named("start").and(takesArguments(1)),
          Start.class);
    }
  }

  private void add(Class<?> type, ElementMatcher<MethodDescription> methods, Class<?> advice) {
    Assert.state(addIfDeclared(type, methods, advice), () -> type + " lacks " + methods);
  }

  private boolean addIfDeclared(
      Class<?> type, ElementMatcher<MethodDescription> methods, Class<?> advice) {
    if (TypeDescription.ForLoadedType.of(type).getDeclaredMethods().filter(methods).isEmpty()) {
      return false;
    }
    visitors.merge(
        type,
        parsed.computeIfAbsent(advice, Advice::to).on(methods),
        AsmVisitorWrapper.Compound::new);
    return true;
  }

  @Override
  public byte[] transform(
      ClassLoader loader, String name, Class<?> type, ProtectionDomain domain, byte[] bytes) {
    if (type == null || !visitors.containsKey(type)) {
      return null;
    }
    try {
      return new ByteBuddy()
          .with(Implementation.Context.Disabled.Factory.INSTANCE)
          .decorate(type, ClassFileLocator.Simple.of(type.getName(), bytes))
          .visit(visitors.get(type))
          .make()
          .getBytes();
    } catch (RuntimeException | LinkageError e) {
      failure = e;
      return null;
    }
  }

  private interface Create {
    @Advice.OnMethodExit
    static void exit(@Advice.This Object task) {
      Owners.created(task);
    }
  }

  private interface Run {
    @Advice.OnMethodEnter
    static Object enter(@Advice.This Object task) {
      return Owners.enter(task);
    }

    @Advice.OnMethodExit(onThrowable = Throwable.class)
    static void exit(@Advice.This Object task, @Advice.Enter Object before) {
      Owners.exit(task, before);
    }
  }

  /** A stage is tried until it can run, and once more in its executor. */
  private interface Fire {
    @Advice.OnMethodEnter
    static Object enter(@Advice.This Object stage) {
      return Owners.enter(stage);
    }

    @Advice.OnMethodExit(onThrowable = Throwable.class)
    static void exit(@Advice.Enter Object before) {
      Owners.exit(null, before);
    }
  }

  private interface Disown {
    @Advice.OnMethodEnter
    static Object enter() {
      return Owners.enter(null);
    }

    @Advice.OnMethodExit(onThrowable = Throwable.class)
    static void exit(@Advice.Enter Object before) {
      Owners.exit(null, before);
    }
  }

  private interface Schedule {
    @Advice.OnMethodEnter
    static void enter(@Advice.Argument(0) TimerTask task, @Advice.Argument(2) long period) {
      if (period == 0) {
        Owners.created(task);
      }
    }
  }

  /** A timer's thread runs the head of its heap next. */
  private interface Expire {
    @Advice.OnMethodEnter
    static void enter(@Advice.FieldValue("queue") TimerTask[] heap) {
      Owners.enter(heap[1]);
    }
  }

  private interface Idle {
    @Advice.OnMethodEnter
    static void enter() {
      Owners.idle();
    }
  }

  private interface Take {
    @Advice.OnMethodEnter
    static void enter() {
      Owners.taking();
    }
  }

  private interface Execute {
    @Advice.OnMethodEnter
    static void enter(@Advice.This ThreadPoolExecutor pool, @Advice.Argument(0) Runnable task) {
      Owners.queuing(pool, task);
    }
  }

  private interface Withdraw {
    @Advice.OnMethodEnter
    static void enter(@Advice.This ThreadPoolExecutor pool, @Advice.Argument(0) Runnable task) {
      Owners.withdrawn(pool, task);
    }
  }

  private interface FirstTask {
    @Advice.OnMethodEnter
    static void enter(
        @Advice.FieldValue("this$0") Object pool, @Advice.FieldValue("firstTask") Runnable task) {
      Owners.dequeued(pool, task);
    }
  }

  private interface NextTask {
    @Advice.OnMethodExit
    static void exit(@Advice.This Object pool, @Advice.Return Runnable task) {
      Owners.dequeued(pool, task);
    }
  }

  private interface BeforeExecute {
    @Advice.OnMethodEnter
    static void enter(@Advice.This Object pool, @Advice.Argument(1) Runnable task) {
      Owners.dequeued(pool, task);
    }
  }

  private interface Start {
    @Advice.OnMethodEnter
    static void enter(@Advice.This Thread thread) {
      Owners.starting(thread);
    }
  }

  /** It is public, because Spring's class calls {@code guard}. */
  public interface Fetch {
    @Advice.OnMethodExit
    static void exit(@Advice.Return(readOnly = false) Connection connection) throws SQLException {
      connection = guard(connection);
    }

    static Connection guard(Connection connection) throws SQLException {
      return OtherThreads.guard(connection);
    }
  }
}
