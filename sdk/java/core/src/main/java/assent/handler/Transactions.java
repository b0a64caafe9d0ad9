package assent.handler;

import java.sql.Connection;
import java.util.Optional;

/** Gives a {@link Barrier} the local transactions of a framework. */
public interface Transactions {
  /** An open transaction. */
  interface Session {
    Connection connection();

    /**
     * Sends the writes that a framework has held back, and fails if any has left the transaction.
     */
    default void flush() {}

    /** Is called after the barrier's rows are inserted, and before the application's work. */
    default void beginWork() {}

    /**
     * Returns whether the work may have written outside the transaction, so that it must not be
     * repeated. It is asked after the transaction has failed.
     */
    default boolean hasEscaped() {
      return false;
    }

    /** Takes a check to run last, for a framework that runs more code before its commit. */
    default void checkAtCommit(Runnable check) {}
  }

  /** What runs in a transaction. */
  @FunctionalInterface
  interface Work<T> {
    T run(Session session) throws Exception;
  }

  /**
   * Runs {@code work} in a new transaction. It commits if that returns, and rolls back after any
   * exception, which it rethrows as it is. Its own exceptions are unchecked.
   */
  <T> T run(Work<T> work) throws Exception;

  /** Returns the transaction that the current thread is in, if a message can join it. */
  default Optional<OpenTransaction> current() {
    return Optional.empty();
  }

  /** Returns whether the current thread is in a transaction already. */
  default boolean isActive() {
    return false;
  }
}
