package bank;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.AlreadyCommittedException;
import assent.Message;
import assent.Pruning;
import assent.RefusalException;
import assent.RolledBackException;
import assent.State;
import assent.Tcc;
import assent.handler.Barrier;
import assent.handler.DuplicateMessageException;
import assent.internal.Json;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.support.JdbcTransactionManager;
import org.springframework.transaction.support.TransactionTemplate;

/** What holds on every database. */
abstract class BankContract extends StartContract {
  BankContract(String scheme) {
    super(scheme);
  }

  @ParameterizedTest
  @ValueSource(strings = {"/plain", "/jpa", "/mybatis"})
  void concurrentRepeatsAndTheirCompensationsTakeEffectOnce(String path) throws Exception {
    HttpRequest debit = request(path, "01", "action", move(30));
    List<CompletableFuture<HttpResponse<String>>> repeats =
        Stream.generate(() -> HTTP.sendAsync(debit, HttpResponse.BodyHandlers.ofString()))
            .limit(4)
            .toList();
    repeats.forEach(repeat -> expect(200, "SUCCESS", repeat.join()));
    assertEquals(70, balance());
    expect(200, "", call("/credit", "01", "compensate", move(30)));
    expect(200, "", call("/credit", "01", "compensate", move(30)));
    expect(200, "", call("/credit", "02", "compensate", move(30)));
    expect(409, "was compensated", call(path, "01", "action", move(30)));
    expect(409, "was compensated", call(path, "02", "action", move(30)));
    assertEquals(100, balance());
  }

  @ParameterizedTest
  @ValueSource(strings = {"/plain", "/jpa", "/mybatis"})
  void aRefusalUndoesItsWritesAndIsStored(String path) throws Exception {
    expect(409, "over the limit", call(path, "01", "action", move(60)));
    expect(409, "earlier request", call(path, "01", "action", move(1)));
    expect(200, "", call("/credit", "01", "compensate", move(60)));
    assertEquals(100, balance());
  }

  @ParameterizedTest
  @CsvSource({
    "checked, 500, broken",
    "translated-checked, 409, no funds",
    "self-invocation, 409, over the limit",
    "swallowed-refusal, 500, swallowed",
    "wrapped-refusal, 500, thrown as it is",
    "conflict, 500, 409 CONFLICT",
    "conflict, 500, only a RefusalException declines",
    "error, 500, broken",
    "rollback, 500, rolled back before",
  })
  void aMistakeTakesNoEffect(String mistake, int status, String message) throws Exception {
    HttpResponse<String> response = call("/mistake", mistake, "action", move(1));
    expect(status, message, response);
    assertEquals(status == 409, response.body().contains("FAILURE"));
    assertEquals(100, balance());
    expect(200, "", call("/credit", mistake, "compensate", move(1)));
    assertEquals(100, balance());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "second.update",
        "no-bean.manager",
        "first.connection",
        "first.async",
        "first.tenant"
      })
  void aWriteOutsideTheTransactionRuns(String branch) throws Exception {
    expect(200, "", call("/elsewhere", branch, "action", move(1)));
    expect(200, "", call("/elsewhere", branch, "action", move(1)));
    assertEquals(99, balance());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {"second.read", "lazy.read", "no-bean.read", "aware.update", "aware.connection"})
  void readsElsewhereAndProxiesOfTheTransactionAreOrdinary(String branch) throws Exception {
    expect(409, "over the limit", call("/elsewhere", branch + ".1", "action", move(60)));
    expect(200, "", call("/elsewhere", branch, "action", move(1)));
    expect(200, "", call("/elsewhere", branch, "action", move(1)));
    assertEquals(99, balance());
  }

  @Test
  void aCaughtRefusalCommitsAsInARoute() throws Exception {
    expect(200, "", call("/mistake", "swallowed-self-invocation", "action", move(1)));
    assertEquals(40, balance());
  }

  @Test
  void openInViewLeavesNoStaleEntityBetweenTransactions() throws Exception {
    expect(200, "", call("/view/debit", "01", "action", move(5)));
    assertEquals(145, balance());
  }

  @Test
  void openInViewAppliesIfAnInterceptorRunsWithinIt() throws Exception {
    expect(200, "north", call("/view/tenant", "01", "action", "{}"));
  }

  @Test
  void hibernateMayTakeAConnectionForIds() throws Exception {
    expect(200, "", call("/elsewhere", "first.table-id", "action", move(1)));
  }

  @Test
  void aHandlerCannotChooseAnotherRoute() throws Exception {
    expect(500, "routing", call("/routed", "other", "action", move(1)));
    expect(200, "", call("/routed", "default", "action", move(1)));
    assertEquals(99, balance());
  }

  @Test
  void anSqlErrorThatAListenerSwallowsIsNoSuccessWithoutEffect() throws Exception {
    boolean abortsTransaction = scheme.equals("postgresql");
    expect(
        abortsTransaction ? 500 : 200, "", call("/elsewhere", "first.listener", "action", move(1)));
    assertEquals(abortsTransaction ? 100 : 99, balance());
  }

  @Test
  void anSqlErrorThatAListenerSwallowsSendsNoMessageWithoutEffect() throws Exception {
    context
        .getBean(TransactionTemplate.class)
        .executeWithoutResult(
            status -> {
              assertDoesNotThrow(() -> ledger.pay(gid, url("/credit"), gid, gid + "-to", null));
              context.publishEvent(new Elsewhere.Spoiled(gid));
            });
    NODE.skipTime(Duration.ofMinutes(1));
    assertEquals(
        scheme.equals("postgresql") ? State.FAILED : State.SUCCEEDED,
        end(Attempts.of(NODE, gid).get(0)));
    assertEquals(200, balance() + balance(gid + "-to"));
  }

  @Test
  void aSwallowedSqlErrorIsNoSuccessWithoutEffect() throws Exception {
    boolean abortsTransaction = scheme.equals("postgresql");
    expect(abortsTransaction ? 500 : 200, "", call("/mistake", "swallowed-sql", "action", move(1)));
    assertEquals(abortsTransaction ? 100 : 98, balance());
  }

  @Test
  void anInnerCommitIsHarmlessIfTheHandlerReturns() throws Exception {
    expect(200, "", call("/mistake", "commit", "action", move(1)));
    expect(200, "", call("/mistake", "commit", "action", move(1)));
    assertEquals(98, balance());
  }

  @Test
  void afterAnInnerCommitNothingIsRefusedRepeatedOrCompensated() throws Exception {
    expect(500, "committed a part", call("/mistake", "commit-and-refuse", "action", move(1)));
    expect(500, "committed a part", call("/mistake", "commit-and-refuse", "action", move(1)));
    expect(500, "committed a part", call("/credit", "commit-and-refuse", "compensate", move(5)));
    assertEquals(99, balance());
  }

  @Test
  void aMessageDoesNotFollowTheCommitOfAnotherManager() throws Exception {
    TransactionTemplate other =
        new TransactionTemplate(
            new JdbcTransactionManager(context.getBean("second", DataSource.class)));
    context
        .getBean(TransactionTemplate.class)
        .executeWithoutResult(
            outer -> {
              other.executeWithoutResult(
                  inner ->
                      assertDoesNotThrow(
                          () -> ledger.pay(gid, url("/credit"), gid, gid + "-to", null)));
              outer.setRollbackOnly();
            });
    NODE.skipTime(Duration.ofMinutes(1));
    assertEquals(State.FAILED, end(Attempts.of(NODE, gid).get(0)));
    assertEquals(List.of(100L, 100L), List.of(balance(), balance(gid + "-to")));
  }

  @Test
  void pruningKeepsTheRowsOfAnOpenCompensation() throws Exception {
    assent
        .saga(gid)
        .add(url("/plain"), url("/mistake"), new Steps.Move(gid, 30))
        .add(url("/plain"), url("/credit"), new Steps.Move(gid, 60))
        .submit();
    // The second step's compensation must have ended, or its row would be young.
    NODE.skipTime(Duration.ofSeconds(1));
    assertEquals(State.ROLLING_BACK, assent.query(gid).orElseThrow().state());
    Barrier barrier = context.getBean(Barrier.class);
    Stream.of("~child", "-gone'é😀", "-gone", "-young")
        .forEach(suffix -> barrier.checkBack(gid + suffix));
    jdbc.update(
        "UPDATE dtm_barrier.barrier SET create_time = '2020-01-01' WHERE gid LIKE ?", gid + "%");
    jdbc.update("INSERT INTO dtm_barrier.barrier (gid) VALUES (?)", gid + "-young");
    HttpRequest members = HttpRequest.newBuilder(URI.create(NODE.url() + "/v1/members")).build();
    String clusterId =
        Json.parse(HTTP.send(members, HttpResponse.BodyHandlers.ofString()).body())
            .get("clusterId")
            .asText();

    assertThrows(IllegalStateException.class, assent.pruneBarrier(barrier, "other")::run);
    Pruning.Result first = assent.pruneBarrier(barrier, clusterId).gidsMax(2).run();
    Pruning.Result rest =
        assent.pruneBarrier(barrier, clusterId).after(first.next().orElseThrow()).run();
    assertEquals(2, first.deletedRows() + rest.deletedRows());
    assertEquals(2, first.keptGids() + rest.keptGids());
    expect(200, "", call("/credit", "01", "compensate", move(30)));
    assertEquals(100, balance());
  }

  @Test
  void aLateFlushThatFailsLeavesNoRecord() throws Exception {
    expect(500, "", call("/charge", "01", "action", move(101)));
    expect(200, "", call("/refund", "01", "compensate", move(101)));
    assertEquals(100, balance());
  }

  @Test
  void aResultReachesRepeatsAndTheCompensation() throws Exception {
    String first = call("/charge", "01", "action", move(30)).body();
    expect(200, first, call("/charge", "01", "action", move(30)));
    assertEquals(70, balance());
    expect(200, "", call("/refund", "01", "compensate", move(1)));
    assertEquals(100, balance());
  }

  @Test
  void numbersKeepTheirDigitsUnderTheApplicationsNaming() throws Exception {
    String numbers =
        "{\"id\":9007199254740993,\"rate\":10.50,\"untyped\":[0.12345678901234567890123],\"seller_name\":\"é😀\"}";
    assertEquals(numbers, call("/numbers", "01", "action", numbers).body());
    assertEquals(numbers, call("/numbers", "01", "action", numbers).body());
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        ",\"cents\":1.5",
        ",\"cents\":null",
        "",
        ",\"cents\":-1",
        ",\"cents\":9223372036854775808"
      })
  void anInvalidAmountIsNoRefusal(String field) throws Exception {
    String payload = "{\"account\":\"" + gid + "\"" + field + "}";
    expect(
        400, "cents", call(field.contains("-") ? "/plain" : "/mybatis", "01", "action", payload));
    expect(200, "", call("/credit", "01", "compensate", payload));
    assertEquals(100, balance());
  }

  @Test
  void whatIsDeclaredIsAllowed() throws Exception {
    expect(200, "", call("/serializable", "01", "action", move(1)));
    expect(200, "", call("/fallback", "02", "action", move(10)));
    assertEquals(89, balance());
    expect(409, "", call("/audit", "03", "action", move(60)));
    assertEquals(88, balance());
    expect(200, "", call("/audit", "04", "action", move(1)));
    assertEquals(86, balance());
  }

  @Test
  void anUnsignedCallIsRejected() throws Exception {
    HttpRequest unsigned =
        HttpRequest.newBuilder(
                request("/credit", "01", "action", move(1)),
                (name, value) -> !name.equalsIgnoreCase("Assent-Signature"))
            .build();
    expect(401, "SIGNATURE_REJECTED", HTTP.send(unsigned, HttpResponse.BodyHandlers.ofString()));
    assertEquals(100, balance());
  }

  @Test
  void aSagaIsRolledBackWithItsRefusal() {
    RolledBackException e =
        assertThrows(
            RolledBackException.class,
            () ->
                assent
                    .saga(gid)
                    .add(url("/charge"), url("/refund"), new Steps.Move(gid, 30))
                    .add(url("/jpa"), url("/credit"), new Steps.Move(gid, 60))
                    .run(WAIT));
    assertEquals("02", e.failure().step());
    assertTrue(e.failure().responseBody().contains("over the limit"));
    assertEquals(100, balance());
  }

  @Test
  void aTccSignsItsTries() throws Exception {
    Tcc.Branch branch =
        new Tcc.Branch(url("/charge"), url("/fallback"), url("/refund"), new Steps.Move(gid, 30));
    assertEquals(30, assent.tcc(gid).run(tries -> tries.call(branch, Steps.Charge.class)).cents());
    assertEquals(State.SUCCEEDED, end());
    assertEquals(40, balance());
  }

  @Test
  void aRepeatOfACommittedTccSaysSo() throws Exception {
    Tcc.Branch branch =
        new Tcc.Branch(url("/charge"), url("/fallback"), url("/refund"), new Steps.Move(gid, 30));
    Runnable book = () -> assent.tcc(gid).run(tries -> tries.call(branch, Steps.Charge.class));
    book.run();
    assertThrows(AlreadyCommittedException.class, book::run);
    assertEquals(State.SUCCEEDED, end());
    assertEquals(gid, assertThrows(AlreadyCommittedException.class, book::run).gid());
    assertThrows(
        AlreadyCommittedException.class,
        () -> assent.tcc(gid).timeout(WAIT).label("attempt", "2").run(tries -> 1));
    assertEquals(40, balance());
  }

  @Test
  void aRepeatOfACancelledTccSaysSo() throws Exception {
    Tcc.Branch branch =
        new Tcc.Branch(url("/jpa"), url("/fallback"), url("/credit"), new Steps.Move(gid, 60));
    Runnable book = () -> assent.tcc(gid).run(tries -> tries.call(branch, Object.class));
    assertThrows(RefusalException.class, book::run);
    assertEquals(State.FAILED, end());
    assertTrue(
        assertThrows(RolledBackException.class, book::run)
            .failure()
            .reason()
            .contains("over the limit"));
    assertEquals(100, balance());
  }

  @Test
  void aPreparedMessageFollowsItsLocalTransactionOnce() throws Exception {
    Barrier barrier = context.getBean(Barrier.class);
    Message message =
        assent
            .message(gid)
            .add(url("/credit"), new Steps.Move(gid + "-to", 5))
            .checkBack(url("/assent/check-back"));
    assertTrue(message.prepare());
    Runnable commit = () -> barrier.commitMessage(gid, connection -> ledger.add(gid, -5));
    commit.run();
    assertTrue(assertThrows(DuplicateMessageException.class, commit::run).hasCommitted());
    message.submit();
    assertFalse(message.prepare());
    assertEquals(State.SUCCEEDED, end());
    assertEquals(List.of(95L, 105L), List.of(balance(), balance(gid + "-to")));
  }

  @Test
  void aMessageFollowsItsTransactionOnce() throws Exception {
    ledger.pay(gid, url("/credit"), gid, gid + "-to", null);
    assertEquals(State.SUCCEEDED, end(Attempts.of(NODE, gid).get(0)));
    assertThrows(
        AlreadyCommittedException.class,
        () -> ledger.pay(gid, url("/credit"), gid, gid + "-to", null));
    assertEquals(List.of(95L, 105L), List.of(balance(), balance(gid + "-to")));
  }

  @Test
  void aHandlerSendsItsMessageOnce() throws Exception {
    expect(200, "", call("/forward", "09", "action", '"' + url("/credit") + '"'));
    expect(200, "", call("/forward", "09", "action", '"' + url("/credit") + '"'));
    assertEquals(State.SUCCEEDED, end(Attempts.of(NODE, gid).get(0)));
    assertEquals(List.of(95L, 105L), List.of(balance(), balance(gid + "-to")));
  }

  @Test
  void aMessageFollowsTheCommitAfterACheckedException() throws Exception {
    assertThrows(
        IOException.class,
        () -> ledger.pay(gid, url("/credit"), gid, gid + "-to", new IOException()));
    assertEquals(State.SUCCEEDED, end(Attempts.of(NODE, gid).get(0)));
    assertEquals(List.of(95L, 105L), List.of(balance(), balance(gid + "-to")));
  }

  @Test
  void aMessageIsDiscardedAfterARollback() throws Exception {
    assertThrows(
        ArithmeticException.class,
        () -> ledger.pay(gid, url("/credit"), gid, gid + "-to", new ArithmeticException()));
    NODE.skipTime(Duration.ofMinutes(1));
    assertEquals(State.FAILED, end(Attempts.of(NODE, gid).get(0)));
    assertEquals(List.of(100L, 100L), List.of(balance(), balance(gid + "-to")));
  }
}
