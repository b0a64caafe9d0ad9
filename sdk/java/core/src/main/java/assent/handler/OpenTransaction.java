package assent.handler;

import java.sql.Connection;
import java.util.Set;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/** A local transaction that has already begun, and that a message can join. */
public interface OpenTransaction {
  /** Runs {@code work} in the transaction, which after any exception can only roll back. */
  <T> T join(Function<Connection, T> work);

  /** Returns the mutable set of the ids that this transaction has sent. */
  Set<String> sentIds();

  /**
   * Has a message submitted after the commit. Whatever is not submitted is left to its check-back.
   *
   * @param isRecorded is asked just before the commit, because the rollback of a savepoint may have
   *     removed the message's rows. It throws if the transaction can no longer commit.
   * @param submit returns false if the cluster is unavailable. The transaction's other messages are
   *     then not submitted.
   */
  void submitAfterCommit(BooleanSupplier isRecorded, BooleanSupplier submit);
}
