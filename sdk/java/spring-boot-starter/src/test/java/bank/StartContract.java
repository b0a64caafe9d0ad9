package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import assent.AlreadyCommittedException;
import assent.OutcomeUnknownException;
import assent.RejectedException;
import assent.RejectedException.Reason;
import assent.Saga;
import assent.SagaHandle;
import assent.State;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What holds for a saga or a workflow that starts on commit. */
abstract class StartContract extends OutboxContract {
  StartContract(String scheme) {
    super(scheme);
  }

  @Test
  void onlyTheSagaOfTheCommittedAttemptRuns() {
    Saga saga = assent.saga(gid).label("kind", "order").concurrencyKey(gid);
    SagaHandle lost =
        transaction.execute(
            status -> {
              status.setRollbackOnly();
              return start(saga, 2);
            });
    SagaHandle handle = start(saga, 5);
    handle.awaitSuccess(WAIT);
    assertFalse(handle.isRepeat());

    SagaHandle repeat = messages.startOnCommit(saga, same -> fail());
    assertTrue(repeat.isRepeat());
    repeat.awaitSuccess(WAIT);
    assertThrows(AlreadyCommittedException.class, () -> transaction.execute(tx -> start(saga, 7)))
        .awaitStart(WAIT);

    NODE.skipTime(Duration.ofMinutes(1));
    String error =
        assertThrows(OutcomeUnknownException.class, () -> lost.awaitSuccess(WAIT)).getMessage();
    assertTrue(error.contains("was not started"), error);
    assertEquals(List.of(95L, 105L), balances());
  }

  @Test
  void aStartThatTheClusterRejectsDoesNotCommit() {
    assertThrows(
        IllegalArgumentException.class,
        () -> start(assent.saga(gid).concurrencyKey(gid).rejectIfKeyHeld(), 5));
    takeGid();
    assertEquals(
        Reason.GID_TAKEN,
        assertThrows(RejectedException.class, () -> start(assent.saga(gid), 5)).reason());
    assertEquals(100, balance());
  }

  @Test
  void aHandleDoesNotReportTheSagaThatHasTakenItsGid() {
    SagaHandle handle =
        transaction.execute(
            status -> {
              SagaHandle prepared = start(assent.saga(gid), 5);
              takeGid();
              return prepared;
            });
    String error =
        assertThrows(OutcomeUnknownException.class, () -> handle.awaitSuccess(WAIT)).getMessage();
    assertTrue(error.contains("another transaction's"), error);
  }

  @Test
  void aWorkflowsHandleWaitsForAStartThatTheCheckBackMakes() throws Exception {
    try (FailingNode node = new FailingNode(path -> path.endsWith("/submit"))) {
      WorkflowStart<String, Void> cart =
          node.client.workflow(Handoffs.CART, gid).callback(url("/none"));
      WorkflowHandle<Void> handle = messages.startOnCommit(cart, () -> "ann");
      assertTrue(assent.query(gid).isEmpty());
      assertThrows(OutcomeUnknownException.class, () -> handle.result(Duration.ofMillis(1)));
      NODE.skipTime(Duration.ofMinutes(1));
      assertEquals(State.SUCCEEDED, end(attemptOf("01-started")));
      assertFalse(handle.status().state().isFinal());
      assertTrue(messages.startOnCommit(cart, () -> fail()).isRepeat());
      handle.cancel("");
    }
  }

  @Test
  void theHandleOfAForgottenWorkflowDoesNotSayThatNothingHappened() {
    jdbc.update(
        "INSERT INTO dtm_barrier.barrier (trans_type, gid, branch_id, op, barrier_id, reason)"
            + " VALUES ('msg', ?, '00', 'msg', '01-started', 'forgotten')",
        gid);
    WorkflowHandle<Void> handle =
        messages.startOnCommit(
            assent.workflow(Handoffs.CART, gid).callback(url("/none")), () -> fail());
    assertThrows(OutcomeUnknownException.class, () -> handle.result(WAIT));
    assertThrows(OutcomeUnknownException.class, handle::status);
  }

  private SagaHandle start(Saga saga, long cents) {
    return messages.startOnCommit(
        saga,
        same -> {
          ledger.add(gid, -cents);
          same.add(url("/credit"), url("/plain"), new Steps.Move(gid + "-to", cents));
        });
  }

  private void takeGid() {
    assent.saga(gid).add(url("/credit"), url("/plain"), new Steps.Move("nobody", 1)).run(WAIT);
  }
}
