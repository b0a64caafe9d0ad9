package assent.handler;

import java.util.List;
import java.util.Map;

/**
 * One op of a branch, with the cluster's hints (docs/internals/protocol.md §10.7).
 *
 * @param recordedIds the barrier calls that the action, or an earlier attempt, has put on record
 * @param isRetried whether the cluster would retry a refusal of this action
 * @param isReused whether the action on record may be that of an earlier workflow with this gid
 * @param isAllUndone whether it is a cleanup whose workflow's rollback has left nothing
 * @param databaseId the database that a check-back is for, or empty if the sender has not stated it
 */
record Branch(
    String gid,
    String transType,
    String id,
    String op,
    List<String> recordedIds,
    boolean isPivot,
    boolean isRetried,
    boolean isReused,
    boolean isAllUndone,
    String databaseId) {
  static final String MESSAGE = "msg";

  /** The op that each op undoes. */
  static final Map<String, String> ORIGINS =
      Map.of("cancel", "try", "compensate", "action", "rollback", "action");

  /** The local transaction of a two-phase message. */
  static Branch ofMessage(String gid) {
    return ofMessage(gid, MESSAGE, "00");
  }

  static Branch ofMessage(String gid, String transType, String id) {
    return new Branch(gid, transType, id, MESSAGE, List.of(), false, false, false, false, "");
  }

  boolean undoes() {
    return ORIGINS.containsKey(op);
  }

  /** Whether the cluster acts on a refusal, so that no delayed attempt may take effect after it. */
  boolean hasFinalRefusal() {
    return isPivot
        || op.equals("try")
        || op.equals("action") && !transType.equals(MESSAGE) && !isRetried;
  }

  @Override
  public String toString() {
    return "the " + op + " of branch " + id + " of " + gid;
  }
}
