package assent.junit;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;

import assent.OngoingException;
import assent.handler.Barrier;
import assent.handler.Endpoint;
import assent.handler.Handlers;
import assent.handler.Request;
import assent.handler.Response;
import assent.internal.Attempt;
import java.io.InputStream;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Supplier;

/**
 * Finds a handler's effects that its barrier does not cover. It delivers each call twice, fails it
 * before and after its commit, and sends the compensation first. The state must be that of calls
 * without faults. It needs the database, but no node and no server.
 */
public final class HandlerCheck {
  private static final Handlers HANDLERS = Handlers.unverified();

  private final Barrier barrier;
  private final Runnable reset;
  private final Supplier<?> state;
  private String gid;

  /**
   * Does not connect.
   *
   * @param reset restores the initial state before each scenario
   * @param state returns a copy of all that must happen once, such as balances, for {@code equals}.
   *     It must first wait for work that the handler has left running.
   */
  public HandlerCheck(Barrier barrier, Runnable reset, Supplier<?> state) {
    this.barrier = barrier;
    this.reset = reset;
    this.state = state;
  }

  /** Checks a handler without a compensation, such as that of a message or a pivot. */
  public void checkHandler(Handlers.Handler action) {
    checkAction(withoutResult(action));
  }

  /** The calls have no payload, so the functions supply their own. Both must succeed. */
  public void checkHandler(Handlers.Handler action, Handlers.Handler compensation) {
    checkHandlerWithResult(withoutResult(action), compensation);
  }

  /** Gives the compensation the action's result, in {@link assent.handler.Call#actionResult}. */
  public void checkHandlerWithResult(Handlers.ResultHandler action, Handlers.Handler compensation) {
    Handlers.ResultHandler undo = withoutResult(compensation);
    checkAction(action);

    begin();
    deliver("action", action, 200);
    deliver("compensate", undo, 200);
    Object undone = state.get();

    begin();
    deliver("action", action, 200);
    deliverWithFaults("compensate", undo, undone);

    Object initial = begin();
    deliver("compensate", undo, 200);
    deliver("action", action, 409);
    assertEquals(initial, state.get(), "the compensation came before its action");

    initial = begin();
    deliver("action", failingBeforeCommit(action), 425);
    deliver("compensate", undo, 200);
    assertEquals(initial, state.get(), "the action failed before its commit, and was compensated");
  }

  private void checkAction(Handlers.ResultHandler action) {
    Object initial = begin();
    deliver("action", action, 200);
    Object done = state.get();
    begin();
    deliverWithFaults("action", action, done);
    assertNotEquals(initial, done, "the state must show the action's effect");
  }

  private Object begin() {
    gid = "check-" + UUID.randomUUID();
    reset.run();
    return state.get();
  }

  private void deliverWithFaults(String op, Handlers.ResultHandler handler, Object expected) {
    Set<String> first = deliver(op, failingBeforeCommit(handler), 425);
    Set<String> added = deliver(op, handler, 200);
    added.removeAll(first);
    assertEquals(Set.of(), added, op + ": a retry used new gids or signal ids. Use Call.deriveGid");
    assertEquals(expected, state.get(), op + ": it failed before its commit, and was retried");
    deliver(op, handler, 200);
    assertEquals(expected, state.get(), op + ": its response was lost after its commit");
  }

  /** Returns the gids and signal ids that the handler has used. */
  private Set<String> deliver(String op, Handlers.ResultHandler handler, int status) {
    Set<String> ids = ConcurrentHashMap.newKeySet();
    Endpoint endpoint =
        HANDLERS.handleWithResult(
            barrier,
            call -> {
              Attempt.current().onId = ids::add;
              return handler.handle(call);
            });
    String target = "/?gid=" + gid + "&trans_type=saga&branch_id=01&op=" + op;
    Request request = new Request("POST", target, name -> null, InputStream.nullInputStream());
    Response response = assertDoesNotThrow(() -> endpoint.serve(request));
    assertEquals(status, response.status(), op + ": " + response.body());
    return ids;
  }

  /** This exception rolls back like any other, but is not logged. */
  private static Handlers.ResultHandler failingBeforeCommit(Handlers.ResultHandler handler) {
    return call -> {
      handler.handle(call);
      throw new OngoingException("an injected fault");
    };
  }

  private static Handlers.ResultHandler withoutResult(Handlers.Handler handler) {
    return call -> {
      handler.handle(call);
      return null;
    };
  }
}
