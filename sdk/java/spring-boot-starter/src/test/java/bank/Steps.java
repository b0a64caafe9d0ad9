package bank;

import assent.RefusalException;
import assent.handler.Call;
import assent.spring.ActionResult;
import assent.spring.BranchHandler;
import jakarta.validation.Valid;
import jakarta.validation.constraints.Positive;
import java.math.BigDecimal;
import java.sql.SQLException;
import java.util.List;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.http.HttpStatus;
import org.springframework.jdbc.core.JdbcTemplate;
import org.springframework.stereotype.Component;
import org.springframework.transaction.annotation.Isolation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.web.server.ResponseStatusException;

/** The handlers of {@link Bank}, with the mistakes that ordinary code makes. */
@Component
class Steps {
  record Move(String account, @Positive long cents) {}

  record Charge(long receipt, long cents) {}

  record Numbers(long id, BigDecimal rate, List<Object> untyped, String sellerName) {}

  private final JdbcTemplate jdbc;
  private final Bank.Ledger ledger;
  private final Bank.Accounts accounts;
  private final Bank.Receipts receipts;
  private final Bank.AccountMapper mapper;
  private final ApplicationEventPublisher events;

  Steps(
      JdbcTemplate jdbc,
      Bank.Ledger ledger,
      Bank.Accounts accounts,
      Bank.Receipts receipts,
      Bank.AccountMapper mapper,
      ApplicationEventPublisher events) {
    this.jdbc = jdbc;
    this.ledger = ledger;
    this.accounts = accounts;
    this.receipts = receipts;
    this.mapper = mapper;
    this.events = events;
  }

  @BranchHandler("/plain")
  @Transactional("plain")
  void plain(@Valid Move move) {
    jdbc.update("UPDATE account SET cents = cents - ? WHERE id = ?", move.cents(), move.account());
    refuseOver(50, move);
  }

  @BranchHandler("/jpa")
  @Transactional
  void jpa(Move move) {
    accounts.findById(move.account()).orElseThrow().cents -= move.cents();
    accounts.flush();
    refuseOver(50, move);
  }

  @BranchHandler("/mybatis")
  void mybatis(Move move) {
    mapper.debit(move.account(), move.cents());
    refuseOver(50, move);
  }

  @BranchHandler("/credit")
  void credit(@Valid Move move) {
    ledger.add(move.account(), move.cents());
  }

  /** Nothing is written before it returns. */
  @BranchHandler("/charge")
  Charge charge(Move move) {
    long receipt = receipts.save(new Bank.Receipt()).id;
    accounts.findLockedById(move.account()).cents -= move.cents();
    return new Charge(receipt, move.cents());
  }

  @BranchHandler("/refund")
  void refund(Move move, @ActionResult Charge charge) {
    ledger.add(move.account(), charge.cents());
  }

  @BranchHandler("/numbers")
  Numbers numbers(Numbers numbers) {
    return numbers;
  }

  @BranchHandler("/serializable")
  @Transactional(isolation = Isolation.SERIALIZABLE)
  void serializable(Move move) {
    ledger.debitSerializably(move.account());
  }

  /** The branch id names the mistake. */
  @BranchHandler("/mistake")
  void mistake(Move move, Call call) throws Exception {
    String account = move.account();
    switch (call.branchId()) {
      case "checked" -> ledger.debitAndThrowChecked(account);
      case "translated-checked" -> {
        swallow(() -> ledger.debitAndThrowChecked(account));
        throw new RefusalException("no funds");
      }
      case "self-invocation" -> jpa(new Move(account, 60));
      case "swallowed-self-invocation" -> swallow(() -> jpa(new Move(account, 60)));
      case "swallowed-refusal" -> swallow(() -> ledger.debitAndRefuse(account));
      case "wrapped-refusal" -> wrap(() -> ledger.debitAndRefuse(account));
      case "conflict" -> {
        ledger.add(account, -1);
        throw new ResponseStatusException(HttpStatus.CONFLICT, "FAILURE");
      }
      case "error" -> {
        ledger.add(account, -1);
        throw new AssertionError("broken");
      }
      default -> endTransaction(account, call);
    }
  }

  private void endTransaction(String account, Call call) throws SQLException {
    ledger.add(account, -1);
    switch (call.branchId()) {
      case "rollback" -> call.connection().rollback();
      case "swallowed-sql" ->
          swallow(() -> jdbc.update("UPDATE account SET cents = -1 WHERE id = ?", account));
      case "commit" -> call.connection().commit();
      case "commit-and-refuse" -> {
        call.connection().commit();
        throw new RefusalException("no funds");
      }
      default -> throw new UnsupportedOperationException(call.branchId());
    }
    ledger.add(account, -1);
  }

  @BranchHandler("/forward")
  void forward(String creditUrl, Call call) throws Exception {
    ledger.pay(call.gid(), creditUrl, call.gid(), call.gid() + "-to", null);
  }

  @BranchHandler("/fallback")
  void fallback(Move move) {
    try {
      ledger.refuseHarmlessly();
    } catch (RefusalException e) {
      e.dismiss();
      ledger.add(move.account(), -move.cents());
    }
  }

  @BranchHandler("/audit")
  void audit(Move move) {
    ledger.debitAlone(move.account());
    events.publishEvent(new Bank.Audited(move.account()));
    refuseOver(50, move);
  }

  private static void refuseOver(long limit, Move move) {
    if (move.cents() > limit) {
      throw new RefusalException("over the limit");
    }
  }

  private interface Action {
    void run() throws Exception;
  }

  private static void swallow(Action action) {
    try {
      action.run();
    } catch (Exception e) {
      System.getLogger("bank").log(System.Logger.Level.DEBUG, "ignored", e);
    }
  }

  private static void wrap(Action action) {
    try {
      action.run();
    } catch (Exception e) {
      throw new IllegalStateException(e);
    }
  }
}
