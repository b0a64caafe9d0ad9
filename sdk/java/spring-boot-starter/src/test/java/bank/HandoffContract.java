package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.RefusalException;
import assent.RejectedException;
import assent.RejectedException.Reason;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import assent.handler.Barrier;
import assent.handler.Handlers;
import assent.junit.HandlerCheck;
import assent.junit.RouteCheck;
import java.time.OffsetDateTime;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What holds for the work that a handler hands to other threads and transactions. */
abstract class HandoffContract extends BankFixture {
  HandoffContract(String scheme) {
    super(scheme);
  }

  @Test
  void theTestKitAcceptsCorrectHandlers() {
    check().checkHandler(call -> ledger.add(gid, -5), call -> ledger.add(gid, 5));
    check()
        .checkHandlerWithResult(
            call -> {
              ledger.add(gid, -5);
              return 5;
            },
            call -> ledger.add(gid, call.actionResult(Long.class)));
    check()
        .checkHandler(
            call ->
                ledger.pay(UUID.randomUUID().toString(), url("/credit"), gid, gid + "-to", null));
    check()
        .checkHandler(
            call -> {
              ledger.add(gid, -5);
              payOut(call.deriveGid("payout"));
            });
  }

  @ParameterizedTest
  @CsvSource({
    "connection, was retried",
    "thread, was retried",
    "gid, deriveGid",
    "fallback, swallowed"
  })
  void theTestKitFindsAMistake(String mistake, String message) {
    Handlers.Handler handler =
        call -> {
          switch (mistake) {
            case "connection" -> ledger.debitAlone(gid);
            case "thread" ->
                CompletableFuture.runAsync(
                        () -> ledger.add(gid, -5), task -> new Thread(task).start())
                    .join();
            case "gid" -> payOut(UUID.randomUUID().toString());
            default -> assertThrows(RefusalException.class, ledger::refuseHarmlessly);
          }
        };
    expectFinding(message, () -> check().checkHandler(handler));
  }

  @Test
  void theTestKitChecksAConfirmARefusalAndTheFirstState() {
    Handlers.Handler debit = call -> ledger.add(gid, -5);
    Handlers.Handler refund = call -> ledger.add(gid, 5);
    check().restoring().checkTcc(debit, call -> ledger.add(gid, -1), refund);
    check().checkRefusal(call -> ledger.debitAndRefuse(gid));
    check().checkHandler(debit, debit);
    check().restoring(() -> balance(gid + "-to")).checkHandler(debit, debit);

    expectFinding("first state", () -> check().restoring().checkHandler(debit, debit));
    expectFinding(
        "confirm: it failed",
        () -> check().checkTcc(debit, call -> ledger.debitAlone(gid), refund));
    expectFinding(
        "only a compensation gets",
        () -> check().checkTcc(debit, call -> call.actionResult(Object.class), refund));
    expectFinding("expected: <409>", () -> check().checkRefusal(debit));
    expectFinding(
        "left an effect",
        () ->
            check()
                .checkRefusal(
                    call -> {
                      ledger.debitAlone(gid);
                      ledger.debitAndRefuse(gid);
                    }));
  }

  @Test
  void theTestKitFindsAResultThatLosesSomething() {
    expectFinding(
        "another result",
        () ->
            check()
                .checkHandlerWithResult(
                    call -> {
                      ledger.add(gid, -5);
                      return OffsetDateTime.parse("2030-01-01T00:30:00+02:00");
                    },
                    call -> call.actionResult(OffsetDateTime.class)));
  }

  @Test
  void theTestKitCallsTheRoutesOfTheApplication() {
    RouteCheck routes = check().restoring().overHttp(NODE, move(5)).caller("orders");
    routes.checkHandler(url("/charge"), url("/refund"));
    routes.checkTcc(url("/mybatis"), url("/fallback"), url("/credit"));
    check().overHttp(NODE, move(60)).checkRefusal(url("/jpa"));
    expectFinding("was retried", () -> routes.checkHandler(url("/audit")));
    expectFinding("with a barrier", () -> routes.checkHandler(url("/view/debit")));
  }

  private static void expectFinding(String message, Runnable check) {
    String found = assertThrows(AssertionError.class, check::run).getMessage();
    assertTrue(found.contains(message), found);
  }

  private HandlerCheck check() {
    return new HandlerCheck(
        context.getBean(Barrier.class), () -> ledger.add(gid, 100 - balance()), this::balance);
  }

  private void payOut(String id) {
    assent.message(id).add(url("/credit"), new Steps.Move(gid + "-to", 5)).submit();
  }

  @Test
  void aRetryStartsTheSameSaga() throws Exception {
    expect(500, "broken", call("/start", "saga", "action", start(60)));
    expect(200, "", call("/start", "saga", "action", start(1)));
    assertEquals(105, balance());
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
    cart.signalWithStart("ann", Handoffs.ITEM, "lamp", "event-1");
    cart.signalWithStart("ann", Handoffs.ITEM, "lamp", "event-1");
    WorkflowHandle<Void> handle = cart.signalWithStart("bob", Handoffs.ITEM, "desk", "event-2");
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
            RejectedException.class,
            () -> cart.signalWithStart("ann", Handoffs.ITEM, "sofa", "event-3"))
        .reason();
  }

  private String start(long cents) {
    return move(cents).replace("}", ",\"url\":\"" + url("/credit") + "\"}");
  }
}
