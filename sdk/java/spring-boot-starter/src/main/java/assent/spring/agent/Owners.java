package assent.spring.agent;

import java.lang.instrument.Instrumentation;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.ForkJoinTask;
import java.util.concurrent.FutureTask;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Predicate;
import java.util.function.Supplier;

/**
 * Carries an owner from the thread that creates a task to the thread that runs it. An owner is a
 * {@code Claim} of any class loader.
 */
public final class Owners {
  private static final WeakIdentityMap<Object> TASKS = new WeakIdentityMap<>();

  /**
   * By pool and Runnable, an owner for each time that it is queued. It is not wrapped, because the
   * pool's queue and hooks would see that. The runs of one object are interchangeable.
   */
  private static final WeakIdentityMap<WeakIdentityMap<Deque<Object>>> QUEUED =
      new WeakIdentityMap<>();

  public static final ThreadLocal<Object> CURRENT =
      ThreadLocal.withInitial(() -> take(Thread.currentThread()));

  public static volatile Instrumentation instrumentation;
  public static volatile boolean isInstalled;

  private Owners() {}

  public static void agentmain(String arguments, Instrumentation given) {
    instrumentation = given;
  }

  public static void created(Object task) {
    Object owner = CURRENT.get();
    if (passesOn(owner)) {
      TASKS.update(task, none -> owner);
    }
  }

  public static void starting(Thread thread) {
    Object owner = CURRENT.get();
    if (passesOn(owner) && thread.getState() == Thread.State.NEW && Callers.isApplication()) {
      Object renewed = renew(owner);
      TASKS.update(thread, none -> renewed);
    }
  }

  /** Returns the owner that {@link #exit} restores. */
  public static Object enter(Object task) {
    Object before = CURRENT.get();
    CURRENT.set(task == null ? null : renew(TASKS.get(task)));
    return before;
  }

  /** {@code finished} is null if the task may run again. */
  public static void exit(Object finished, Object before) {
    if (finished != null && CURRENT.get() != null) {
      take(finished);
    }
    CURRENT.set(before);
  }

  /** A worker of a pool or a timer has finished its task. */
  public static void idle() {
    CURRENT.set(null);
  }

  /**
   * What a task takes from a queue may be anybody's. A library that it calls only waits for a
   * result there, such as an HTTP response.
   */
  @SuppressWarnings("unchecked")
  public static void taking() {
    if (CURRENT.get() instanceof Predicate<?> isHandler
        && !((Predicate<Thread>) isHandler).test(Thread.currentThread())
        && Callers.isApplicationAtQueue()) {
      CURRENT.set(null);
    }
  }

  public static void queuing(ThreadPoolExecutor pool, Runnable task) {
    if (task == null || task instanceof FutureTask || task instanceof ForkJoinTask) {
      return;
    }
    Object owner = CURRENT.get();
    // A queue can be emptied directly, and the next run must not get an owner that is left over.
    if (isQueued(pool, task) && !pool.getQueue().contains(task)) {
      change(pool, task, owners -> owners.removeIf(other -> other != owner));
    }
    if (passesOn(owner)) {
      change(pool, task, owners -> owners.add(owner));
    }
  }

  public static void withdrawn(ThreadPoolExecutor pool, Runnable task) {
    Object owner = CURRENT.get();
    if (isQueued(pool, task)) {
      change(pool, task, owners -> owners.removeLastOccurrence(owner));
    }
  }

  /** It may be called several times before a run. {@link #idle} follows the run. */
  public static void dequeued(Object pool, Runnable task) {
    if (isQueued(pool, task) && CURRENT.get() == null) {
      change(pool, task, owners -> CURRENT.set(renew(owners.poll())));
    }
  }

  private static boolean passesOn(Object owner) {
    return owner instanceof BooleanSupplier isOpen && isOpen.getAsBoolean() && Callers.mayOwnTask();
  }

  private static Object renew(Object owner) {
    return owner instanceof Supplier<?> claim ? claim.get() : null;
  }

  private static boolean isQueued(Object pool, Runnable task) {
    WeakIdentityMap<Deque<Object>> tasks = QUEUED.get(pool);
    return tasks != null && tasks.get(task) != null;
  }

  private static void change(Object pool, Runnable task, Consumer<Deque<Object>> change) {
    QUEUED
        .update(pool, tasks -> tasks == null ? new WeakIdentityMap<>() : tasks)
        .update(
            task,
            known -> {
              Deque<Object> owners = known == null ? new ArrayDeque<>(1) : known;
              change.accept(owners);
              return owners.isEmpty() ? null : owners;
            });
  }

  private static Object take(Object task) {
    Object owner = TASKS.get(task);
    if (owner != null) {
      TASKS.update(task, any -> null);
    }
    return owner;
  }
}
