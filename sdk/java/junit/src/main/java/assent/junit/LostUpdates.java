package assent.junit;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.internal.Probe;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;

/**
 * Runs the calls of two gids at the same time. The first commit is delayed, so that the other call
 * reads the old state, unless a lock that lasts until the commit stops it.
 */
final class LostUpdates {
  /** A call that has not reached its commit by then is taken to wait for a lock. */
  private static final long COMMIT_DELAY_MS = 300;

  /**
   * The call of a handler, which follows {@code earlier} in its transaction if that is not null.
   */
  record Role(String op, Scenarios.Target target, Role earlier) {}

  private final Runnable reset;
  private final Supplier<?> state;

  LostUpdates(Runnable reset, Supplier<?> state) {
    this.reset = reset;
    this.state = state;
  }

  void check(Role one, Role other) {
    List<Object> serial = new ArrayList<>();
    for (int first = 0; first < 2; first++) {
      List<Delivery> pair = prepare(one, other);
      // The payload may be for one transaction only, as when it has a unique id.
      if (pair.isEmpty() || !pair.get(first).send(null) || !pair.get(1 - first).send(null)) {
        return;
      }
      serial.add(state.get());
    }
    sendTogether(prepare(one, other));
    Object found = state.get();
    assertTrue(
        serial.contains(found),
        () ->
            "a lost update: after the calls %s and %s of two gids at once, the state is %s. One"
                    .formatted(one.op(), other.op(), found)
                + " after the other, they give %s. Change a row in one UPDATE, or lock it until the"
                    .formatted(serial.stream().distinct().toList())
                + " commit: in the database, or with an ordered aspect on the handler itself");
  }

  /** Returns nothing if an earlier call does not succeed. */
  private List<Delivery> prepare(Role one, Role other) {
    reset.run();
    List<Delivery> pair = List.of(new Delivery(one), new Delivery(other));
    return pair.stream().allMatch(Delivery::sendEarlier) ? pair : List.of();
  }

  private static void sendTogether(List<Delivery> pair) {
    CompletableFuture<Void> gate = new CompletableFuture<>();
    AtomicBoolean isFirst = new AtomicBoolean(true);
    Runnable beforeCommit =
        () -> {
          if (isFirst.getAndSet(false)) {
            gate.completeOnTimeout(null, COMMIT_DELAY_MS, TimeUnit.MILLISECONDS).join();
          }
          gate.complete(null);
        };
    List<CompletableFuture<Boolean>> ends = new ArrayList<>();
    for (Delivery delivery : pair) {
      ends.add(
          CompletableFuture.supplyAsync(
                  () -> delivery.send(beforeCommit), task -> new Thread(task).start())
              .whenComplete((hasEnded, error) -> gate.complete(null)));
    }
    CompletableFuture.allOf(ends.toArray(CompletableFuture[]::new)).join();
    for (int at = 0; at < pair.size(); at++) {
      // A deadlock or a version conflict is correct, because the cluster retries.
      assertTrue(
          ends.get(at).join() || pair.get(at).send(null),
          pair.get(at).role.op() + ": its retry has failed after a call of another gid");
    }
  }

  private static final class Delivery {
    private final String gid = "check-" + UUID.randomUUID();
    private final Role role;

    Delivery(Role role) {
      this.role = role;
    }

    boolean sendEarlier() {
      return role.earlier() == null || statusOf(role.earlier(), null) == Scenarios.SUCCESS;
    }

    /** Returns whether the cluster would take the response as final. */
    boolean send(Runnable beforeCommit) {
      int status = statusOf(role, beforeCommit);
      return status == Scenarios.SUCCESS || status == Scenarios.REFUSAL && role.earlier() == null;
    }

    private int statusOf(Role call, Runnable beforeCommit) {
      try (Probe probe = Probe.open(gid, false)) {
        probe.gate = beforeCommit;
        return assertDoesNotThrow(
                () -> call.target().call(gid, Scenarios.typeOf(call.op()), call.op()))
            .status();
      }
    }
  }
}
