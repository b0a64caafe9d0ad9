package assent.spring;

import assent.internal.Attempt;
import assent.internal.Claim;
import assent.spring.agent.Callers;
import java.sql.Connection;
import java.sql.SQLException;
import org.springframework.beans.DirectFieldAccessor;
import org.springframework.core.task.TaskDecorator;
import org.springframework.transaction.IllegalTransactionStateException;

/**
 * Stops the writes of a task that carries a handler's attempt. The {@link Agent} passes it on, and
 * so do Spring's executors, also in a JVM that forbids agents.
 */
final class OtherThreads {
  private OtherThreads() {}

  /** Adds to the application's own decorator, which has no getter. */
  static void decorate(Object executor) {
    DirectFieldAccessor fields = new DirectFieldAccessor(executor);
    TaskDecorator own = (TaskDecorator) fields.getPropertyValue("taskDecorator");
    TaskDecorator both = task -> carry(own == null ? task : own.decorate(task));
    fields.setPropertyValue("taskDecorator", both);
  }

  /** A priority queue could not compare the wrapper. */
  private static Runnable carry(Runnable task) {
    Attempt attempt = Attempt.current();
    if (attempt == null
        || !attempt.claimsNewTasks()
        || task instanceof Comparable
        || !Callers.mayOwnTask()) {
      return task;
    }
    return () ->
        Attempt.with(
            attempt,
            () -> {
              task.run();
              return null;
            });
  }

  /** Takes a connection of a thread that is not in a barrier's transaction. */
  static Connection guard(Connection connection) throws SQLException {
    Claim claim = Attempt.claim();
    return claim == null
            || !claim.attempt.hasBarrier
            || claim.attempt.hasCommitted()
            || claim.attempt.thread == Thread.currentThread()
        ? connection
        : ReadOnlyConnection.of(connection, null, () -> stop(claim));
  }

  private static void stop(Claim claim) {
    RuntimeException mistake =
        new IllegalTransactionStateException(
            "a write that a handler has handed to another thread" + GuardedSession.ADVICE);
    if (claim.holds() && claim.attempt.fail(mistake)) {
      throw mistake;
    }
  }
}
