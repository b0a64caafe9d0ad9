package assent;

import assent.internal.Deadline;
import java.util.Optional;

/**
 * A start that follows a commit. Until the message of its attempt has succeeded, the gid is unknown
 * to the cluster, or may belong to another transaction. It is thread-safe.
 */
final class PendingStart {
  private static final long POLL_MS = 10;
  private static final long POLL_MS_MAX = 1_000;

  final boolean isRepeat;
  private final AssentClient client;
  private final String gid;
  private final String attemptGid;
  private volatile boolean hasStarted;

  PendingStart(AssentClient client, String gid, String attemptGid, boolean isRepeat) {
    this.client = client;
    this.gid = gid;
    this.attemptGid = attemptGid;
    this.isRepeat = isRepeat;
  }

  /** Throws an {@link OutcomeUnknownException} unless the start has happened in time. */
  void await(Deadline deadline) {
    for (long pause = POLL_MS; !hasStarted(); pause = Math.min(2 * pause, POLL_MS_MAX)) {
      if (!deadline.pause(Math.min(pause, deadline.left().toMillis() / 2 + 1))) {
        throw new OutcomeUnknownException(
            gid + " has not started yet. It waits for the message " + attemptGid, null);
      }
    }
  }

  private boolean hasStarted() {
    if (hasStarted) {
      return true;
    }
    Optional<Transaction> attempt = client.query(attemptGid);
    if (attempt.filter(found -> found.field("start_refused").asBoolean()).isPresent()) {
      throw notStarted("its local transaction has committed, but the gid is another transaction's");
    }
    if (attempt.filter(found -> found.state().rollsBack()).isPresent()) {
      throw notStarted("its local transaction was rolled back, or an operator has stopped it");
    }
    // The cluster forgets only a message that has ended.
    if (attempt.isPresent() && attempt.get().state() != State.SUCCEEDED) {
      return false;
    }
    hasStarted = true;
    return true;
  }

  private OutcomeUnknownException notStarted(String why) {
    return new OutcomeUnknownException(
        gid + " was not started: " + why + ". See the message " + attemptGid, null);
  }
}
