package assent.handler;

import assent.OngoingException;
import assent.internal.Names;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Optional;

/** The rows of one branch, in one transaction (docs/internals/protocol.md §10.1). */
final class BarrierTable {
  static final String DEFAULT_NAME = "dtm_barrier.barrier";

  /** Begins the reason of a row whose call has not ended. Every SDK fails if it finds one. */
  static final String INCOMPLETE = "incomplete";

  private static final String DATABASE = "database";
  private static final String KEY = "gid, branch_id, op, barrier_id";
  private static final String WHERE_KEY =
      " WHERE gid = ? AND branch_id = ? AND op = ? AND barrier_id = ?";
  private static final int ID_CHARS_MAX = 128;
  private static final int WORD_CHARS_MAX = 45;
  private static final int MYSQL_LOCK_WAIT_TIMEOUT = 1205;
  private static final String POSTGRESQL_LOCK_NOT_AVAILABLE = "55P03";

  private final Connection connection;
  private final String name;
  private final Branch branch;
  private final boolean isMysql;

  BarrierTable(Connection connection, String name, Branch branch) {
    this.connection = connection;
    this.name = name;
    this.branch = branch;
    try {
      String product = connection.getMetaData().getDatabaseProductName();
      isMysql = product.equals("MySQL") || product.equals("MariaDB");
      if (!isMysql && !product.equals("PostgreSQL")) {
        throw new BarrierException(
            "the barrier needs PostgreSQL, MySQL or MariaDB, and not " + product);
      }
      if (connection.getAutoCommit()) {
        throw new BarrierException("the barrier's connection is in auto-commit mode");
      }
    } catch (SQLException e) {
      throw explained(e);
    }
    checkId(branch.gid(), "gid", ID_CHARS_MAX);
    checkId(branch.id(), "branch_id", ID_CHARS_MAX);
    checkId(branch.op(), "op", WORD_CHARS_MAX);
    checkId(branch.transType(), "trans_type", WORD_CHARS_MAX);
  }

  /**
   * Inserts a row, or else returns the reason of the one that exists. It blocks while another open
   * transaction holds that row.
   */
  Optional<String> insert(String op, String barrierId, String reason) {
    if (insertRow(branch.gid(), branch.id(), op, barrierId, branch.transType(), reason)) {
      return Optional.empty();
    }
    return Optional.of(
        reason(op, barrierId)
            .orElseThrow(
                () ->
                    new BarrierException(
                        "a row of " + branch + " can be neither inserted nor read")));
  }

  private boolean insertRow(String... values) {
    String into = "INTO " + name + " (" + KEY + ", trans_type, reason) VALUES (?, ?, ?, ?, ?, ?)";
    String sql =
        isMysql
            ? "INSERT IGNORE " + into
            : "INSERT " + into + " ON CONFLICT (" + KEY + ") DO NOTHING";
    return update(sql, values) == 1;
  }

  /**
   * The random id of the table (docs/internals/protocol.md §10.11). It takes no lock, because on
   * MySQL two transactions that have both locked the missing row would deadlock.
   */
  Optional<String> databaseId() {
    return select("SELECT reason FROM " + name + WHERE_KEY, "", "00", DATABASE, Barrier.ID);
  }

  /** No transaction has the empty gid, and pruning begins after it. */
  void createDatabaseId() {
    insertRow("", "00", DATABASE, Barrier.ID, DATABASE, Names.randomToken());
  }

  /** Fails if a check-back is for another database. */
  void checkDatabaseId(String wanted) {
    String own = wanted.isEmpty() ? "" : databaseId().orElse("without an id");
    if (!own.equals(wanted)) {
      throw new BarrierException(
          "the local transaction of %s has run in the database %s, and this barrier is on the database %s"
              .formatted(branch.gid(), wanted, own));
    }
  }

  /**
   * Identifies the connection's database on MySQL, if others may share the table. The database that
   * contains the table has a fixed name here, so that its rows stay valid if a dump is restored
   * under another name.
   */
  Optional<String> owner() {
    if (!isMysql || !name.contains(".")) {
      return Optional.empty();
    }
    String database = "CAST(LOWER(CONVERT(DATABASE() USING utf8mb4)) AS BINARY)";
    return select(
        "SELECT IF(%1$s = ?, 'own', LEFT(SHA2(%1$s, 256), 32))".formatted(database),
        name.substring(0, name.indexOf('.')).toLowerCase(Locale.ROOT));
  }

  String transType(String barrierId) {
    return read("trans_type", branch.op(), barrierId).orElse("");
  }

  /** In seconds, and -1 if it is not recorded. No two clocks are compared. */
  double age(String barrierId) {
    String age =
        isMysql
            ? "UNIX_TIMESTAMP() - UNIX_TIMESTAMP(create_time)"
            : "EXTRACT(EPOCH FROM clock_timestamp() - create_time)";
    return read(age, branch.op(), barrierId).map(Double::parseDouble).orElse(-1.0);
  }

  private Optional<String> select(String sql, String... values) {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      bind(statement, values);
      try (ResultSet row = statement.executeQuery()) {
        return Optional.ofNullable(row.next() ? row.getString(1) : null);
      }
    } catch (SQLException e) {
      throw explained(e);
    }
  }

  /**
   * Is {@link #insert}, but waits for another transaction only briefly: on MySQL for its shortest
   * timeout, a second.
   *
   * @throws OngoingException after that wait
   */
  Optional<String> insertBriefly(String op, String barrierId, String reason) {
    String restore = isMysql ? "SET SESSION innodb_lock_wait_timeout = " + lockWaitSeconds() : null;
    update(isMysql ? "SET SESSION innodb_lock_wait_timeout = 1" : "SET LOCAL lock_timeout = 250");
    try {
      return insert(op, barrierId, reason);
    } catch (BarrierException e) {
      if (e.getCause() instanceof SQLException cause
          && (isMysql
              ? cause.getErrorCode() == MYSQL_LOCK_WAIT_TIMEOUT
              : POSTGRESQL_LOCK_NOT_AVAILABLE.equals(cause.getSQLState()))) {
        throw new OngoingException("the local transaction of " + branch.gid() + " is still open");
      }
      throw e;
    } finally {
      // The connection returns to the application's pool.
      if (restore != null) {
        update(restore);
      }
    }
  }

  private long lockWaitSeconds() {
    return Long.parseLong(select("SELECT @@SESSION.innodb_lock_wait_timeout").orElseThrow());
  }

  Optional<String> reason(String op, String barrierId) {
    Optional<String> reason = read("reason", op, barrierId);
    if (reason.filter(text -> text.startsWith(INCOMPLETE)).isPresent()) {
      throw new BarrierException(
          ("a COMMIT, DDL or another DataSource has committed a part of the %1$s of branch %2$s of"
                  + " %3$s. Undo that part and delete its row in %4$s, or complete it and set the"
                  + " row's reason to '%1$s'")
              .formatted(op, branch.id(), branch.gid(), name));
    }
    return reason;
  }

  Optional<String> result(String op, String barrierId) {
    return read("result", op, barrierId);
  }

  /** Returns false unless the row still has the reason {@code open}. The result may be null. */
  boolean complete(String barrierId, String open, String reason, String result) {
    List<String> values =
        new ArrayList<>(List.of(reason, branch.gid(), branch.id(), branch.op(), barrierId, open));
    String sql = "UPDATE " + name + " SET reason = ?";
    // dtm's table has no column for results.
    if (result != null) {
      sql += ", result = ?";
      values.add(1, result);
    }
    return update(sql + WHERE_KEY + " AND reason = ?", values.toArray(String[]::new)) == 1;
  }

  void create() {
    String columns =
        "trans_type VARCHAR(45) NOT NULL DEFAULT '', gid VARCHAR(128) NOT NULL DEFAULT '',"
            + " branch_id VARCHAR(128) NOT NULL DEFAULT '', op VARCHAR(45) NOT NULL DEFAULT '',"
            + " barrier_id VARCHAR(45) NOT NULL DEFAULT '', reason VARCHAR(45) NOT NULL DEFAULT '',"
            + " ";
    String create = "CREATE TABLE IF NOT EXISTS " + name;
    List<String> statements = new ArrayList<>();
    if (!isMysql) {
      // IF NOT EXISTS fails when several instances start at once.
      statements.add("SELECT pg_advisory_xact_lock(hashtext('assent.barrier'))");
    }
    if (name.contains(".")) {
      statements.add("CREATE SCHEMA IF NOT EXISTS " + name.substring(0, name.indexOf('.')));
    }
    if (isMysql) {
      statements.add(
          create
              + " (id BIGINT AUTO_INCREMENT PRIMARY KEY, "
              + columns
              + "create_time DATETIME DEFAULT CURRENT_TIMESTAMP, update_time DATETIME DEFAULT"
              + " CURRENT_TIMESTAMP, result MEDIUMTEXT, KEY (create_time), UNIQUE KEY uniq_barrier"
              + " ("
              + KEY
              + "))"
              + " ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin");
    } else {
      // dtm's Go client names the constraint, and a schema can have only one of that name.
      statements.add(
          create
              + " (id BIGSERIAL PRIMARY KEY, "
              + columns
              + "create_time TIMESTAMPTZ DEFAULT now(), update_time TIMESTAMPTZ DEFAULT now(),"
              + " result TEXT, "
              + (name.equals(DEFAULT_NAME) ? "CONSTRAINT uniq_barrier " : "")
              + "UNIQUE ("
              + KEY
              + "))");
    }
    statements.forEach(this::update);
  }

  /** Rejects ids that the database would change, because they could collide. */
  private void checkId(String id, String column, int charsMax) {
    // MySQL ignores trailing spaces in comparisons.
    if (id.isEmpty()
        || id.codePointCount(0, id.length()) > charsMax
        || isMysql && id.endsWith(" ")) {
      throw new BarrierException(
          "the "
              + column
              + " must have 1 to "
              + charsMax
              + " characters, and on MySQL no space at its end");
    }
  }

  private Optional<String> read(String column, String op, String barrierId) {
    // On MySQL a plain read would begin the snapshot, so the work would miss what it has waited
    // for.
    String sql =
        "SELECT gid, branch_id, "
            + column
            + " FROM "
            + name
            + WHERE_KEY
            + (isMysql ? " LOCK IN SHARE MODE" : "");
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      bind(statement, branch.gid(), branch.id(), op, barrierId);
      try (ResultSet row = statement.executeQuery()) {
        if (!row.next()) {
          return Optional.empty();
        }
        // dtm's script makes a table that ignores case, where the step Pay would skip pay.
        if (!row.getString(1).equals(branch.gid()) || !row.getString(2).equals(branch.id())) {
          throw new BarrierException(
              "the table takes another branch for "
                  + branch
                  + ". Run: ALTER TABLE "
                  + name
                  + " CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin");
        }
        return Optional.ofNullable(row.getString(3));
      }
    } catch (SQLException e) {
      throw explained(e);
    }
  }

  private int update(String sql, String... values) {
    try (PreparedStatement statement = connection.prepareStatement(sql)) {
      bind(statement, values);
      statement.execute();
      return statement.getUpdateCount();
    } catch (SQLException e) {
      throw explained(e);
    }
  }

  private static void bind(PreparedStatement statement, String... values) throws SQLException {
    for (int at = 0; at < values.length; at++) {
      statement.setString(at + 1, values[at]);
    }
  }

  private BarrierException explained(SQLException e) {
    return new BarrierException(
        switch (String.valueOf(e.getSQLState())) {
          case "42P01", "42S02" ->
              "the table "
                  + name
                  + " is missing. Call Barrier.createTable(), or set"
                  + " assent.barrier.create-table=true";
          case "42703", "42S22" ->
              "the table has no column for results. Run: ALTER TABLE "
                  + name
                  + " ADD COLUMN result "
                  + (isMysql ? "MEDIUMTEXT" : "TEXT");
          case "25P02" -> "an SQL error was swallowed, so PostgreSQL rolls the transaction back";
          default -> "a statement of the barrier has failed";
        },
        e);
  }
}
