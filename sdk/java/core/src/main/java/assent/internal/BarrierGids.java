package assent.internal;

import assent.handler.BarrierException;
import assent.handler.Outbox;
import assent.handler.Transactions;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;

/** Reads and deletes a barrier's rows by gid, each time in a short transaction. */
public record BarrierGids(Transactions transactions, String table) {
  /**
   * It is old if all of its rows are, and no identity row waits for a repair by hand.
   *
   * @param attempts the gids of the messages that its identity rows name
   */
  public record Gid(String value, boolean isOld, List<String> attempts) {}

  /** Walks the unique index, which begins with the gid, so a whole run reads each row once. */
  public List<Gid> read(String after, int count, long ageSeconds) {
    String sql =
        "SELECT gid, MIN(CASE WHEN %s THEN 1 ELSE 0 END), %s, %s FROM %s WHERE gid > ? GROUP BY gid"
                .formatted(isOld(ageSeconds), tokenIn(Outbox.SENT), tokenIn(Outbox.STARTED), table)
            + " ORDER BY gid LIMIT "
            + count;
    return transact(
        session -> {
          try (PreparedStatement statement = session.connection().prepareStatement(sql)) {
            statement.setString(1, after);
            List<Gid> gids = new ArrayList<>();
            ResultSet rows = statement.executeQuery();
            while (rows.next()) {
              String gid = rows.getString(1);
              List<String> tokens =
                  Stream.of(rows.getString(3), rows.getString(4)).filter(Objects::nonNull).toList();
              boolean isComplete = tokens.stream().noneMatch(Outbox::isIncomplete);
              List<String> attempts =
                  tokens.stream().map(token -> Names.attemptGid(gid, token)).toList();
              gids.add(new Gid(gid, isComplete && rows.getInt(2) == 1, attempts));
            }
            return gids;
          }
        });
  }

  /**
   * The rows of a gid go together, or a reused gid could run an action and skip its compensation.
   * It also compares the bytes, because the collation may take a needed gid for one of these.
   */
  public int delete(List<String> gids, long ageSeconds) {
    return transact(
        session -> {
          Connection connection = session.connection();
          String bytes =
              connection.getMetaData().getDatabaseProductName().equals("PostgreSQL")
                  ? "convert_to(gid, 'UTF8')"
                  : "CAST(CONVERT(gid USING utf8mb4) AS BINARY)";
          String marks = "?" + ", ?".repeat(gids.size() - 1);
          String sql =
              "DELETE FROM %s WHERE gid IN (%s) AND %s IN (%s) AND %s"
                  .formatted(table, marks, bytes, marks, isOld(ageSeconds));
          try (PreparedStatement statement = connection.prepareStatement(sql)) {
            for (int at = 0; at < gids.size(); at++) {
              statement.setString(at + 1, gids.get(at));
              statement.setBytes(
                  gids.size() + at + 1, gids.get(at).getBytes(StandardCharsets.UTF_8));
            }
            return statement.executeUpdate();
          }
        });
  }

  private static String tokenIn(String barrierId) {
    return "MAX(CASE WHEN op = 'msg' AND barrier_id = '" + barrierId + "' THEN reason END)";
  }

  private static String isOld(long seconds) {
    return "create_time < now() - INTERVAL '" + seconds + "' SECOND";
  }

  private <T> T transact(Transactions.Work<T> work) {
    try {
      return transactions.run(work);
    } catch (Exception e) {
      throw new BarrierException("the table " + table + " cannot be pruned", e);
    }
  }
}
