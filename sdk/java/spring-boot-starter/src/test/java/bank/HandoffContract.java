package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.RejectedException;
import assent.RejectedException.Reason;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import java.net.http.HttpResponse;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** What holds for the work that a handler hands to other threads and transactions. */
abstract class HandoffContract extends BankFixture {
  HandoffContract(String scheme) {
    super(scheme);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"managed", "shared", "transactional", "jpa", "function", "no-bean", "private"})
  void aWriteOnAnotherThreadDoesNotRun(String way) throws Exception {
    expect(500, "another thread", call("/thread", way, "action", move(1)));
    assertEquals(100, balance());
  }

  @Test
  void aServiceWritesOnNoThreadBeforeARefusalOrInARetry() throws Exception {
    for (String way : context.getBean(Background.class).ways()) {
      HttpResponse<String> refused = call("/service", way, "action", move(60));
      HttpResponse<String> retried = call("/service", way, "action", move(1));
      assertEquals(100, balance(), way);
      expect(500, "another thread", refused);
      expect(500, "another thread", retried);
    }
  }

  @Test
  void unrelatedWorkOnTheSameThreadsWritesDuringAndAfterACallThatFails() throws Exception {
    Handoffs handoffs = context.getBean(Handoffs.class);
    Background background = context.getBean(Background.class);
    handoffs.signal = new CompletableFuture<>();
    handoffs.signal.thenRun(() -> handoffs.debitElsewhere(gid));
    handoffs.signal.thenRunAsync(() -> handoffs.debit(gid), handoffs.shared);
    CompletableFuture<HttpResponse<String>> failing =
        HTTP.sendAsync(
            request("/crowded", "01", "action", move(1)), HttpResponse.BodyHandlers.ofString());
    handoffs.entered.acquire();
    background.ways().forEach(way -> background.run(way, () -> handoffs.debit(gid)));
    handoffs.gate.release();
    expect(409, "done", failing.get());
    background.ways().forEach(way -> background.run(way, () -> handoffs.debit(gid)));
    handoffs.shared.submit(() -> {}).get();
    assertEquals(98 - 2 * background.ways().size(), balance());
  }

  @ParameterizedTest
  @ValueSource(strings = {"read", "outside", "outside-managed", "outside-in-task"})
  void anotherThreadMayReadAndDoWhatIsDeclared(String way) throws Exception {
    expect(409, "done", call("/thread", way, "action", move(1)));
    assertEquals(99, balance());
  }

  @Test
  void theTaskOfAHandlerWithoutABarrierWrites() throws Exception {
    expect(200, "", call("/unguarded", "01", "action", move(1)));
    assertEquals(99, balance());
  }

  @Test
  void theTaskOfAListenerDoesNotOutlastACommitThatFails() throws Exception {
    expect(500, "broken", call("/committing", "01", "action", move(1)));
    assertThrows(ExecutionException.class, context.getBean(Handoffs.class).late::get);
    assertEquals(100, balance());
  }

  @Test
  void anExecutorKeepsItsOwnDecorator() throws Exception {
    Handoffs.Pools pools = context.getBean(Handoffs.Pools.class);
    pools.decorated.clear();
    expect(500, "another thread", call("/thread", "managed", "action", move(1)));
    assertEquals(1, pools.decorated.size());
  }

  @ParameterizedTest
  @ValueSource(strings = {"managed", "shared", "new"})
  void aTaskThatOutlastsItsCallWritesOnlyAfterACommit(String way) throws Exception {
    Handoffs handoffs = context.getBean(Handoffs.class);
    expect(200, "", call("/late", way, "confirm", move(1)));
    handoffs.gate.release();
    handoffs.late.get();
    expect(409, "", call("/late", way, "action", move(60)));
    handoffs.gate.release();
    Throwable e = assertThrows(ExecutionException.class, handoffs.late::get).getCause();
    assertTrue(e.getMessage().contains("another thread"), e.toString());
    assertEquals(99, balance());
  }

  @Test
  void theTaskOfACommittedCallIsNotTakenForThatOfARunningOne() throws Exception {
    Handoffs handoffs = context.getBean(Handoffs.class);
    expect(200, "", call("/late", "shared", "action", move(1)));
    CompletableFuture<HttpResponse<String>> running =
        HTTP.sendAsync(
            request("/late", "idle", "action", move(1)), HttpResponse.BodyHandlers.ofString());
    handoffs.entered.acquire();
    handoffs.gate.release();
    try {
      handoffs.late.get();
    } finally {
      handoffs.idle.release();
    }
    expect(409, "idle", running.get());
    assertEquals(99, balance());
  }

  @Test
  void unrelatedWorkWritesWhileAHandlerWaits() throws Exception {
    Handoffs handoffs = context.getBean(Handoffs.class);
    CompletableFuture<HttpResponse<String>> busy =
        HTTP.sendAsync(
            request("/busy", "01", "action", move(1)), HttpResponse.BodyHandlers.ofString());
    handoffs.entered.acquire();
    try {
      for (ExecutorService pool : List.of(handoffs.born, handoffs.shared)) {
        pool.submit(() -> handoffs.debit(gid)).get();
        pool.submit(Handoffs.wrapped(() -> handoffs.debit(gid))).get();
        pool.submit(() -> handoffs.inPlace(() -> handoffs.debit(gid))).get();
      }
      CompletableFuture.runAsync(() -> ledger.add(gid, -1)).get();
      // The handler calls this method too, and has started this worker.
      handoffs.debitLater(gid).get();
      FutureTask<Integer> queued = new FutureTask<>(() -> handoffs.debit(gid));
      handoffs.queue.add(queued);
      queued.get();
    } finally {
      handoffs.gate.release();
      handoffs.born.shutdown();
    }
    expect(200, "", busy.get());
    assertEquals(90, balance());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "random",
        "time",
        "message",
        "tcc",
        "workflow",
        "swallowed",
        "random-item",
        "random-first-item"
      })
  void aGidThatIsNotFromTheCallStartsNothing(String kind) throws Exception {
    expect(500, "not from the call", call("/start", kind, "action", start(1)));
    assertEquals(100, balance());
  }

  @ParameterizedTest
  @ValueSource(strings = {"call", "payload", "declared"})
  void aRetryStartsTheSameSaga(String kind) throws Exception {
    expect(500, "broken", call("/start", kind, "action", start(60)));
    expect(200, "", call("/start", kind, "action", start(1)));
    assertEquals(105, balance());
  }

  @Test
  void aRetrySendsNoSignalAgain() throws Exception {
    expect(500, "broken", call("/start", "signal", "action", start(60)));
    expect(200, "", call("/start", "signal", "action", start(1)));
    assent.handle(Handoffs.CART, gid).cancel("");
    assertEquals(2, assent.handle(Handoffs.CART, gid).status().untakenSignals().get(0).count());
  }

  @Test
  void aRetryThatSkipsASignalSendsEachEqualOneOnce() throws Exception {
    expect(500, "broken", call("/start", "items", "action", start(60)));
    expect(200, "", call("/start", "items", "action", start(1)));
    assent.handle(Handoffs.CART, gid).cancel("");
    assertEquals(3, assent.handle(Handoffs.CART, gid).status().untakenSignals().get(0).count());
  }

  @Test
  void aSignalStartsItsWorkflowOnceAndNoOtherTransaction() {
    WorkflowStart<String, Void> cart = assent.workflow(Handoffs.CART, gid).callback(url("/none"));
    cart.signalWithStart("ann", Handoffs.ADD, "lamp", "event-1");
    cart.signalWithStart("ann", Handoffs.ADD, "lamp", "event-1");
    WorkflowHandle<Void> handle = cart.signalWithStart("bob", Handoffs.ADD, "desk");
    handle.cancel("");
    assertEquals(2, handle.status().untakenSignals().get(0).count());
    assertEquals(Reason.WRONG_STATE, reasonOf(cart));
    assent.message(gid + "-to").add(url("/credit"), new Steps.Move(gid, 1)).submit();
    assertEquals(
        Reason.GID_TAKEN,
        reasonOf(assent.workflow(Handoffs.CART, gid + "-to").callback(url("/none"))));
  }

  private static Reason reasonOf(WorkflowStart<String, Void> cart) {
    return assertThrows(
            RejectedException.class, () -> cart.signalWithStart("ann", Handoffs.ADD, "sofa"))
        .reason();
  }

  private String start(long cents) {
    return move(cents).replace("}", ",\"url\":\"" + url("/credit") + "\"}");
  }
}
