package assent.junit;

import assent.handler.Barrier;
import assent.handler.Handlers;
import assent.handler.Request;
import java.io.InputStream;
import java.util.function.Supplier;

/**
 * Finds a handler's effects that its barrier does not cover. It delivers each call twice, fails it
 * before and after its commit, and sends the compensation first. The state must be that of calls
 * without faults, and no refusal may be swallowed.
 *
 * <p>Its own methods call functions, and need the database, but no node and no server. {@link
 * #overHttp} calls the application's routes instead.
 */
public final class HandlerCheck {
  private static final Handlers HANDLERS = Handlers.unverified();

  private final Barrier barrier;
  private final Runnable reset;
  private final Supplier<?> state;
  private final Supplier<?> restored;
  private final boolean findsLostUpdates;
  private final Scenarios scenarios;

  /**
   * Does not connect. The check also runs calls of two gids at the same time, and accepts the state
   * only if a serial order of the calls gives it.
   *
   * @param reset restores the initial state before each scenario
   * @param state returns a copy of all that must happen once, such as balances, for {@code equals}.
   *     It must first wait for work that the handler has left running.
   */
  public HandlerCheck(Barrier barrier, Runnable reset, Supplier<?> state) {
    this(barrier, reset, state, null, true);
  }

  private HandlerCheck(
      Barrier barrier,
      Runnable reset,
      Supplier<?> state,
      Supplier<?> restored,
      boolean findsLostUpdates) {
    this.restored = restored;
    this.findsLostUpdates = findsLostUpdates;
    this.barrier = barrier;
    this.reset = reset;
    this.state = state;
    scenarios = new Scenarios(reset, state, restored, findsLostUpdates);
  }

  /** Returns a check in which a compensation or a cancel must also restore the first state. */
  public HandlerCheck restoring() {
    return restoring(state);
  }

  /** Is {@link #restoring()} for a part of the state, such as balances without their history. */
  public HandlerCheck restoring(Supplier<?> part) {
    return new HandlerCheck(barrier, reset, state, part, findsLostUpdates);
  }

  /** Sets whether the check runs calls of two gids at the same time. Default: true. */
  public HandlerCheck lostUpdates(boolean isOn) {
    return new HandlerCheck(barrier, reset, state, restored, isOn);
  }

  /**
   * Returns a check of the handlers that this JVM serves, with their filters, interceptors, aspects
   * and codec. The calls have this JSON as their payload, and are signed with the node's keys.
   */
  public RouteCheck overHttp(AssentNode node, String payload) {
    return new RouteCheck(scenarios, node, payload);
  }

  /** Checks a handler without a compensation, such as that of a message or a pivot. */
  public void checkHandler(Handlers.Handler action) {
    scenarios.checkAction("action", withoutResult(action));
  }

  /** The calls have no payload, so the functions supply their own. Both must succeed. */
  public void checkHandler(Handlers.Handler action, Handlers.Handler compensation) {
    scenarios.checkCompensation(
        "action", withoutResult(action), "compensate", withoutResult(compensation));
  }

  /** Gives the compensation the action's result, in {@link assent.handler.Call#actionResult}. */
  public void checkHandlerWithResult(Handlers.ResultHandler action, Handlers.Handler compensation) {
    scenarios.checkCompensation(
        "action", withResult(action), "compensate", withoutResult(compensation));
  }

  /** Checks the handlers of a TCC's branch. */
  public void checkTcc(
      Handlers.Handler attempt, Handlers.Handler confirm, Handlers.Handler cancel) {
    scenarios.checkTcc(withoutResult(attempt), withoutResult(confirm), withoutResult(cancel));
  }

  /** Gives the cancel the try's result, in {@link assent.handler.Call#actionResult}. */
  public void checkTccWithResult(
      Handlers.ResultHandler attempt, Handlers.Handler confirm, Handlers.Handler cancel) {
    scenarios.checkTcc(withResult(attempt), withoutResult(confirm), withoutResult(cancel));
  }

  /** The action must refuse in the initial state, and leave that as it is. */
  public void checkRefusal(Handlers.Handler action) {
    scenarios.checkRefusal(withoutResult(action));
  }

  private Scenarios.Target withResult(Handlers.ResultHandler handler) {
    return (gid, type, op) ->
        HANDLERS
            .handleWithResult(barrier, handler)
            .serve(
                new Request(
                    "POST",
                    "/?" + Scenarios.queryOf(gid, type, op),
                    name -> null,
                    InputStream.nullInputStream()));
  }

  private Scenarios.Target withoutResult(Handlers.Handler handler) {
    return withResult(
        call -> {
          handler.handle(call);
          return null;
        });
  }
}
