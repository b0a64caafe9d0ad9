package bank;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import assent.AlreadyCommittedException;
import assent.AssentClient;
import assent.Message;
import assent.OutcomeUnknownException;
import assent.RejectedException;
import assent.Sent;
import assent.State;
import assent.handler.Barrier;
import assent.handler.BarrierException;
import assent.handler.DuplicateMessageException;
import assent.handler.Endpoint;
import assent.handler.Handlers;
import assent.handler.Request;
import assent.handler.Response;
import assent.internal.Json;
import assent.spring.TransactionalMessages;
import java.io.IOException;
import java.io.InputStream;
import java.lang.reflect.Proxy;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.jdbc.datasource.DelegatingDataSource;
import org.springframework.jdbc.datasource.SingleConnectionDataSource;
import org.springframework.transaction.UnexpectedRollbackException;
import org.springframework.transaction.support.TransactionTemplate;

/** What holds for a message with an id. Each message moves money to the second account. */
abstract class OutboxContract extends HandoffContract {
  TransactionalMessages messages;
  TransactionTemplate transaction;
  Barrier plain;

  OutboxContract(String scheme) {
    super(scheme);
  }

  @BeforeEach
  void findBeans() {
    messages = context.getBean(TransactionalMessages.class);
    transaction = context.getBean(TransactionTemplate.class);
    plain = Barrier.of(jdbc.getDataSource());
  }

  @ParameterizedTest
  @ValueSource(strings = {"template", "jpa", "mybatis"})
  void aFailedAttemptUsesUpNothingAndARetryAfterTheCommitIsDone(String library) throws Exception {
    Message reused = assent.message(gid);
    assertThrows(
        IOException.class,
        () ->
            messages.sendOnCommit(
                reused,
                message -> {
                  pay(library, message, 1);
                  throw new IOException("checked");
                }));
    transaction.executeWithoutResult(
        status -> {
          messages.sendOnCommit(reused, message -> pay(library, message, 2));
          status.setRollbackOnly();
        });
    NODE.skipTime(Duration.ofMinutes(1));
    assertEquals(
        new Sent<>(false, 5L), messages.sendOnCommit(reused, message -> pay(library, message, 5)));
    assertEquals(new Sent<>(true, null), messages.sendOnCommit(reused, message -> fail()));
    expectPaid(5);
  }

  @Test
  void aSecondTransactionCannotCommitAlthoughItCatchesTheException() throws Exception {
    transaction.executeWithoutResult(status -> send(assent, gid));
    assertThrows(
        UnexpectedRollbackException.class,
        () ->
            transaction.executeWithoutResult(
                status -> {
                  ledger.add(gid, -20);
                  assertThrows(AlreadyCommittedException.class, () -> send(assent, gid));
                }));
    expectPaid(5);
  }

  @Test
  void anIdThatOneTransactionUsesTwiceHasNotCommitted() {
    assertThrows(
        IllegalStateException.class,
        () ->
            transaction.executeWithoutResult(
                status -> Stream.of(gid, gid).forEach(id -> send(assent, id))));
    NODE.skipTime(Duration.ofMinutes(1));
    assertEquals(List.of(100L, 100L), balances());
  }

  @Test
  void theRollbackOfASavepointTakesItsMessageBack() throws Exception {
    transaction.executeWithoutResult(
        status -> {
          jdbc.execute("SAVEPOINT first");
          send(assent, gid);
          jdbc.execute("ROLLBACK TO SAVEPOINT first");
          send(assent, gid);
        });
    NODE.skipTime(Duration.ofMinutes(1));
    expectPaid(5);
  }

  @Test
  void ofConcurrentAttemptsOneCommits() throws Exception {
    ExecutorService pool = Executors.newCachedThreadPool();
    Callable<Sent<Long>> attempt = () -> sendPlain(plain);
    int commits = 0;
    for (Future<Sent<Long>> sent : pool.invokeAll(List.of(attempt, attempt, attempt, attempt))) {
      commits += sent.get().isRepeat() ? 0 : 1;
    }
    pool.shutdown();
    assertEquals(1, commits);
    expectPaid(5);
  }

  @Test
  void theBarrierSettlesACommitThatHasThrown() throws Exception {
    assertThrows(BarrierException.class, () -> sendPlain(withBrokenCommits(false, 1)));
    assertEquals(new Sent<>(false, 5L), sendPlain(withBrokenCommits(true, 1)));
    expectPaid(5);
  }

  @Test
  void aRetryTellsAnUnknownOutcomeAndSubmits() throws Exception {
    assertThrows(OutcomeUnknownException.class, () -> sendPlain(withBrokenCommits(true, 2)));
    assertEquals(State.PREPARED, assent.query(attemptOf("01-sent")).orElseThrow().state());
    assertTrue(sendPlain(plain).isRepeat());
    assertNotEquals(State.PREPARED, assent.query(attemptOf("01-sent")).orElseThrow().state());
    expectPaid(5);
  }

  @Test
  void withoutTheClusterNothingCommitsButARetryIsStillDone() throws Exception {
    try (FailingNode node = new FailingNode(path -> true)) {
      assertThrows(RejectedException.class, () -> send(node.client, gid));
      assertEquals(100, balance());
      send(assent, gid);
      assertTrue(send(node.client, gid).isRepeat());
    }
    expectPaid(5);
  }

  @Test
  void afterOneFailedSubmitTheRestIsLeftToTheCheckBacks() throws Exception {
    try (FailingNode node = new FailingNode(path -> path.endsWith("/submit"))) {
      transaction.executeWithoutResult(
          status -> {
            for (String id : List.of(gid + "-1", gid + "-2", gid)) {
              send(node.client, id);
            }
          });
      assertEquals(1, node.failed.size());
    }
    NODE.skipTime(Duration.ofMinutes(1));
    awaitCredit(15);
  }

  @Test
  void aCommitWithinTheWorkIsNotTakenForTheWhole() {
    assertThrows(
        IOException.class,
        () ->
            messages.sendOnCommit(
                assent.message(gid),
                message -> {
                  jdbc.execute("COMMIT");
                  throw new IOException();
                }));
    String error = assertThrows(BarrierException.class, () -> send(assent, gid)).getMessage();
    assertTrue(error.contains("committed a part"), error);
  }

  @Test
  void aMessageWithoutStepsOrWithAWaitRollsBack() {
    for (Message wrong : List.of(assent.message(gid), assent.message(gid).waitForBranches())) {
      assertThrows(
          IllegalArgumentException.class,
          () ->
              messages.sendOnCommit(
                  wrong, message -> context.getBean(Bank.AccountMapper.class).debit(gid, 5)));
    }
    assertEquals(100, balance());
  }

  @Test
  void anIdAndTheGidOfAPreparedMessageExcludeEachOther() throws Exception {
    plain.commitMessage(gid + "-prepared", connection -> {});
    assertTrue(send(assent, gid + "-prepared").isRepeat());
    send(assent, gid);
    assertThrows(
        DuplicateMessageException.class, () -> plain.commitMessage(gid, connection -> fail()));
    expectPaid(5);
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void inAHandlerTheMessageCommitsWithTheCall(boolean isSpring) throws Exception {
    AtomicInteger runs = new AtomicInteger();
    Barrier barrier = isSpring ? context.getBean(Barrier.class) : plain;
    Endpoint handler =
        Handlers.unverified()
            .handle(
                barrier,
                call -> {
                  try {
                    sendPlain(barrier);
                  } catch (AlreadyCommittedException e) {
                    assertEquals("02", call.branchId());
                  }
                  if (runs.incrementAndGet() == 1) {
                    throw new SQLException("deadlock");
                  }
                });
    assertEquals(500, serve(handler, "branch_id=01&op=action").status());
    assertEquals(200, serve(handler, "branch_id=01&op=action").status());
    assertEquals(200, serve(handler, "branch_id=01&op=action").status());
    Response other = serve(handler, "branch_id=02&op=action");
    assertTrue(other.status() == 500 && other.body().contains("swallowed"), other.body());
    expectPaid(5);
  }

  @Test
  void aCheckBackGivesUpOnAnOpenTransactionAndLeavesItsConnectionUnchanged() throws Exception {
    String setting =
        scheme.equals("postgresql") ? "SHOW lock_timeout" : "SELECT @@innodb_lock_wait_timeout";
    try (Connection open = jdbc.getDataSource().getConnection();
        Connection pooled = jdbc.getDataSource().getConnection()) {
      Endpoint checkBack =
          Handlers.unverified().checkBack(Barrier.of(new SingleConnectionDataSource(pooled, true)));
      String before = read(pooled, setting);
      open.setAutoCommit(false);
      open.createStatement()
          .execute(
              "INSERT INTO dtm_barrier.barrier (gid, branch_id, op, barrier_id, reason) VALUES ('%s', '00', 'msg', '01', 'msg')"
                  .formatted(gid));
      assertEquals(425, serve(checkBack, "branch_id=00&op=msg").status());
      assertEquals(before, read(pooled, setting));
      open.commit();
      assertEquals(200, serve(checkBack, "branch_id=00&op=msg").status());
      assertEquals(before, read(pooled, setting));
    }
  }

  @Test
  void pruningKeepsAnIdWhileItsAttemptIsNeeded() throws Exception {
    messages.sendOnCommit(
        assent.message(gid).delay(Duration.ofDays(999)), message -> pay("template", message, 5));
    jdbc.update(
        "INSERT INTO dtm_barrier.barrier (gid, branch_id, op, barrier_id, reason) VALUES (?, '00',"
            + " 'msg', '01-sent', 'forgotten'), (?, '00', 'msg', '01-sent', 'incomplete:a')",
        gid + "-over",
        gid + "-part");
    jdbc.update(
        "UPDATE dtm_barrier.barrier SET create_time = '2020-01-01' WHERE gid LIKE ?", gid + "%");
    HttpRequest members = HttpRequest.newBuilder(URI.create(NODE.url() + "/v1/members")).build();
    String body = HTTP.send(members, HttpResponse.BodyHandlers.ofString()).body();
    assent.pruneBarrier(plain, Json.parse(body).get("clusterId").asText()).run();
    assertTrue(send(assent, gid).isRepeat());
    assertFalse(send(assent, gid + "-over").isRepeat());
    assertThrows(BarrierException.class, () -> send(assent, gid + "-part"));
    // Another test counts the old gids.
    jdbc.update("UPDATE dtm_barrier.barrier SET create_time = now() WHERE gid LIKE ?", gid + "%");
  }

  Sent<Long> send(AssentClient client, String id) {
    return messages.sendOnCommit(client.message(id), message -> pay("template", message, 5));
  }

  private Sent<Long> sendPlain(Barrier barrier) throws SQLException {
    return assent
        .message(gid)
        .sendOnCommit(
            barrier,
            url("/assent/check-back"),
            (connection, message) -> {
              try (Statement statement = connection.createStatement()) {
                statement.execute("UPDATE account SET cents = cents - 5 WHERE id = '" + gid + "'");
              }
              message.add(url("/credit"), new Steps.Move(gid + "-to", 5));
              return 5L;
            });
  }

  private long pay(String library, Message message, long cents) {
    switch (library) {
      case "jpa" -> context.getBean(Bank.Accounts.class).findById(gid).orElseThrow().cents -= cents;
      case "mybatis" -> context.getBean(Bank.AccountMapper.class).debit(gid, cents);
      default -> ledger.add(gid, -cents);
    }
    message.add(url("/credit"), new Steps.Move(gid + "-to", cents));
    return cents;
  }

  /** Its first commits throw, after or without taking effect. */
  private Barrier withBrokenCommits(boolean takeEffect, int count) {
    AtomicInteger left = new AtomicInteger(count);
    DataSource broken =
        new DelegatingDataSource(jdbc.getDataSource()) {
          @Override
          public Connection getConnection() throws SQLException {
            Connection real = super.getConnection();
            return (Connection)
                Proxy.newProxyInstance(
                    getClass().getClassLoader(),
                    new Class<?>[] {Connection.class},
                    (proxy, method, arguments) -> {
                      if (!method.getName().equals("commit") || left.getAndDecrement() <= 0) {
                        return method.invoke(real, arguments);
                      }
                      if (takeEffect) {
                        real.commit();
                      }
                      throw new SQLException("the connection is lost");
                    });
          }
        };
    return Barrier.of(broken);
  }

  private Response serve(Endpoint endpoint, String query) throws IOException {
    String target = "/?gid=" + gid + "&trans_type=msg&" + query;
    return endpoint.serve(new Request("POST", target, name -> null, InputStream.nullInputStream()));
  }

  private static String read(Connection connection, String sql) throws SQLException {
    try (Statement statement = connection.createStatement()) {
      var row = statement.executeQuery(sql);
      row.next();
      return row.getString(1);
    }
  }

  String attemptOf(String barrierId) {
    String sql = "SELECT reason FROM dtm_barrier.barrier WHERE gid = ? AND barrier_id = ?";
    return gid + "." + jdbc.queryForObject(sql, String.class, gid, barrierId);
  }

  List<Long> balances() {
    return List.of(balance(), balance(gid + "-to"));
  }

  private void expectPaid(long cents) throws InterruptedException {
    assertEquals(State.SUCCEEDED, end(attemptOf("01-sent")));
    assertEquals(List.of(100 - cents, 100 + cents), balances());
  }

  private void awaitCredit(long cents) throws InterruptedException {
    while (balance(gid + "-to") < 100 + cents) {
      Thread.sleep(20);
    }
    assertEquals(List.of(100 - cents, 100 + cents), balances());
  }
}
