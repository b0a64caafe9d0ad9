package assent.handler;

import java.sql.Connection;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/** The application's code in a barrier's own transaction, with the messages that it has sent. */
final class RunningWork implements OpenTransaction {
  private static final ThreadLocal<RunningWork> CURRENT = new ThreadLocal<>();

  private record Submission(BooleanSupplier isRecorded, BooleanSupplier submit) {}

  final Barrier barrier;
  final Transactions.Session session;
  private final Set<String> sentIds = new HashSet<>();
  private final List<Submission> submissions = new ArrayList<>();
  private Throwable joinFailure;

  RunningWork(Barrier barrier, Transactions.Session session) {
    this.barrier = barrier;
    this.session = session;
  }

  /** Returns null unless the thread is in {@link #run}. */
  static RunningWork current() {
    return CURRENT.get();
  }

  <T> T run(Callable<T> code) throws Exception {
    session.beginWork();
    CURRENT.set(this);
    try {
      T result = code.call();
      if (joinFailure != null) {
        throw new BarrierException(
            "an exception of sendOnCommit or startOnCommit was swallowed, so the transaction is"
                + " rolled back",
            joinFailure);
      }
      session.flush();
      submissions.removeIf(submission -> !submission.isRecorded.getAsBoolean());
      return result;
    } finally {
      CURRENT.remove();
    }
  }

  /** Must follow the commit. */
  void submitMessages() {
    for (Submission submission : submissions) {
      if (!submission.submit.getAsBoolean()) {
        return;
      }
    }
  }

  @Override
  public <T> T join(Function<Connection, T> work) {
    try {
      return work.apply(session.connection());
    } catch (Throwable e) {
      joinFailure = e;
      throw e;
    }
  }

  @Override
  public Set<String> sentIds() {
    return sentIds;
  }

  @Override
  public void submitAfterCommit(BooleanSupplier isRecorded, BooleanSupplier submit) {
    submissions.add(new Submission(isRecorded, submit));
  }
}
