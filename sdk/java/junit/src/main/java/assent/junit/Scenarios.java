package assent.junit;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.JsonCodec;
import assent.handler.Response;
import assent.internal.Probe;
import assent.junit.LostUpdates.Role;
import java.util.HashSet;
import java.util.Objects;
import java.util.Set;
import java.util.UUID;
import java.util.function.Supplier;

/** The orders and faults in which a check delivers its calls. */
final class Scenarios {
  static final String BRANCH_ID = "01";
  static final int SUCCESS = 200;
  static final int REFUSAL = 409;
  private static final int INJECTED = 425;

  /** A handler that can be called. */
  interface Target {
    Response call(String gid, String type, String op) throws Exception;
  }

  private final Runnable reset;
  private final Supplier<?> state;
  private final Supplier<?> restored;
  private final LostUpdates lostUpdates;
  private String gid;

  /** {@code restored} is null if a compensation may leave any state. */
  Scenarios(Runnable reset, Supplier<?> state, Supplier<?> restored, boolean findsLostUpdates) {
    lostUpdates = findsLostUpdates ? new LostUpdates(reset, state) : null;
    this.reset = reset;
    this.state = state;
    this.restored = restored;
  }

  static String queryOf(String gid, String type, String op) {
    return "gid=" + gid + "&trans_type=" + type + "&branch_id=" + BRANCH_ID + "&op=" + op;
  }

  static String typeOf(String op) {
    return op.matches("action|compensate") ? "saga" : "tcc";
  }

  void checkAction(String op, Target action) {
    Object initial = begin();
    deliver(op, action, SUCCESS);
    Object done = state.get();
    begin();
    deliverWithFaults(op, action, done);
    assertNotEquals(initial, done, "the state must show the action's effect");
    Role role = new Role(op, action, null);
    checkTogether(role, role);
  }

  void checkCompensation(String op, Target action, String undoOp, Target undo) {
    checkAction(op, action);

    begin();
    Object first = restored == null ? null : restored.get();
    Probe done = deliver(op, action, SUCCESS);
    checkSame(done.result, deliver(undoOp, undo, SUCCESS).actionResult);
    Object undone = state.get();
    if (restored != null) {
      assertEquals(first, restored.get(), undoOp + ": it has not restored the first state");
    }

    begin();
    deliver(op, action, SUCCESS);
    deliverWithFaults(undoOp, undo, undone);

    Object initial = begin();
    deliver(undoOp, undo, SUCCESS);
    deliver(op, action, SUCCESS, REFUSAL);
    assertEquals(initial, state.get(), "the compensation came before its action");

    initial = begin();
    deliver(op, action, INJECTED);
    deliver(undoOp, undo, SUCCESS);
    assertEquals(initial, state.get(), "the action failed before its commit, and was compensated");

    Role undoing = new Role(undoOp, undo, new Role(op, action, null));
    checkTogether(undoing.earlier(), undoing);
    checkTogether(undoing, undoing);
  }

  void checkTcc(Target attempt, Target confirm, Target cancel) {
    checkCompensation("try", attempt, "cancel", cancel);

    begin();
    deliver("try", attempt, SUCCESS);
    deliver("confirm", confirm, SUCCESS);
    Object confirmed = state.get();

    begin();
    deliver("try", attempt, SUCCESS);
    deliverWithFaults("confirm", confirm, confirmed);
    deliver("try", attempt, SUCCESS);
    assertEquals(confirmed, state.get(), "a late try came after the confirm");

    Role confirming = new Role("confirm", confirm, new Role("try", attempt, null));
    checkTogether(confirming, confirming);
  }

  void checkRefusal(Target action) {
    Object initial = begin();
    deliver("action", action, REFUSAL);
    deliver("action", action, REFUSAL);
    assertEquals(initial, state.get(), "the refusal has left an effect");
  }

  private void checkTogether(Role one, Role other) {
    if (lostUpdates != null) {
      lostUpdates.check(one, other);
    }
  }

  private Object begin() {
    gid = "check-" + UUID.randomUUID();
    reset.run();
    return state.get();
  }

  private void deliverWithFaults(String op, Target target, Object expected) {
    Probe first = deliver(op, target, INJECTED);
    Set<String> added = new HashSet<>(deliver(op, target, SUCCESS).ids);
    added.removeAll(first.ids);
    assertEquals(Set.of(), added, op + ": a retry used new gids or signal ids. Use Call.deriveGid");
    assertEquals(expected, state.get(), op + ": it failed before its commit, and was retried");
    deliver(op, target, SUCCESS);
    assertEquals(expected, state.get(), op + ": its response was lost after its commit");
  }

  private Probe deliver(String op, Target target, int status) {
    return deliver(op, target, status, status);
  }

  private Probe deliver(String op, Target target, int status, int otherStatus) {
    try (Probe probe = Probe.open(gid, status == INJECTED)) {
      Response response = assertDoesNotThrow(() -> target.call(gid, typeOf(op), op));
      assertTrue(
          status != INJECTED || response.status() != SUCCESS || probe.wasReached,
          op + ": only a handler with a barrier in this JVM can be checked: " + response.body());
      if (response.status() != otherStatus) {
        assertEquals(status, response.status(), op + ": " + response.body());
      }
      assertTrue(
          !probe.wasReached || probe.refusals.isEmpty(),
          () ->
              op
                  + ": a refusal was swallowed. Let it propagate, or call its dismiss() to go on: "
                  + probe.refusals.get(0).getMessage());
      return probe;
    }
  }

  /** A compensation may read the result as another type. Not every type has {@code equals}. */
  private static void checkSame(Object returned, Object read) {
    if (returned != null
        && read != null
        && returned.getClass() == read.getClass()
        && !Objects.deepEquals(returned, read)) {
      assertEquals(
          fullJsonOf(returned),
          fullJsonOf(read),
          "the compensation has read another result than the action has returned");
    }
  }

  /** Returns null for a type that only the application's mapper can write. */
  private static String fullJsonOf(Object value) {
    try {
      return JsonCodec.jackson().encode(value);
    } catch (IllegalArgumentException e) {
      return null;
    }
  }
}
