package assent;

import assent.internal.BarrierGids;
import assent.internal.Checks;
import assent.internal.Http;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * Deletes the barrier rows of transactions that the cluster no longer needs
 * (docs/reference/barriers.md).
 */
public final class Pruning {
  private static final int BATCH_GIDS = 200;

  /**
   * What one run has done.
   *
   * @param keptGids those that are old enough, but that the cluster still needs
   * @param next where to continue, if {@link #gidsMax} has ended the run
   */
  public record Result(long deletedRows, long keptGids, Optional<String> next) {}

  private final Cluster cluster;
  private final BarrierGids table;
  private final String clusterId;
  private long ageSeconds = Duration.ofDays(90).toSeconds();
  private long gidsMax = Long.MAX_VALUE;
  private String after = "";

  Pruning(Cluster cluster, BarrierGids table, String clusterId) {
    this.cluster = cluster;
    this.table = table;
    this.clusterId = clusterId;
  }

  /** Sets how long a repeated gid must be recognized: at least a day. Default: 90 days. */
  public Pruning olderThan(Duration age) {
    Checks.require(age.toDays() >= 1, "olderThan must be at least a day, got " + age);
    ageSeconds = Checks.seconds(age, "olderThan");
    return this;
  }

  /** Ends the run after it has looked at this many gids. Default: the whole table. */
  public Pruning gidsMax(long count) {
    Checks.require(count >= 1, "gidsMax must be at least 1, got " + count);
    gidsMax = count;
    return this;
  }

  /** Continues at the {@link Result#next} of an earlier run. */
  public Pruning after(String gid) {
    after = Objects.requireNonNull(gid);
    return this;
  }

  /**
   * Deletes nothing more after any exception.
   *
   * @throws IllegalStateException if the cluster has another id, is in quarantine or has no quorum,
   *     or if the token may not see every gid
   */
  public Result run() {
    checkCluster();
    long deletedRows = 0;
    long keptGids = 0;
    String next = after;
    for (long left = gidsMax; left > 0; left -= BATCH_GIDS) {
      int count = (int) Math.min(left, BATCH_GIDS);
      List<BarrierGids.Gid> batch = table.read(next, count, ageSeconds);
      List<BarrierGids.Gid> old = batch.stream().filter(BarrierGids.Gid::isOld).toList();
      List<String> unneeded =
          old.stream()
              .filter(
                  gid -> isFree(gid.value()) && gid.attempts().stream().noneMatch(this::isNeeded))
              .map(BarrierGids.Gid::value)
              .toList();
      keptGids += old.size() - unneeded.size();
      if (!unneeded.isEmpty()) {
        checkCluster();
        deletedRows += table.delete(unneeded, ageSeconds);
      }
      if (batch.size() < count) {
        return new Result(deletedRows, keptGids, Optional.empty());
      }
      next = batch.get(count - 1).value();
    }
    return new Result(deletedRows, keptGids, Optional.of(next));
  }

  /** Only under these conditions does an unknown gid mean that its transaction is over. */
  private void checkCluster() {
    JsonNode caller = get("../../v1/whoami");
    if (!caller.path("gidPrefix").isNull()
        || !Json.list(caller.path("permissions"), JsonNode::asText).contains("txn:read")) {
      throw new IllegalStateException(
          "pruning needs a token that sees every gid: one with the role viewer, and no gid prefix");
    }
    String found = get("../../v1/members").path("clusterId").textValue();
    if (!clusterId.equals(found)) {
      throw new IllegalStateException(
          "the cluster's id is %s, not %s. Another or a restored cluster does not know these rows"
              .formatted(found, clusterId));
    }
    JsonNode overview = get("../../v1/overview");
    if (overview.path("stale").asBoolean(true)
        || overview.at("/cluster/quarantined").asBoolean(true)) {
      throw new IllegalStateException(
          "the cluster is in quarantine or has no quorum, so nothing more was pruned");
    }
  }

  /** A child's gid begins with its parent's, which could start it again. */
  private boolean isFree(String gid) {
    return IntStream.rangeClosed(1, gid.length())
        .filter(end -> end == gid.length() || gid.charAt(end) == '~')
        .noneMatch(end -> isNeeded(gid.substring(0, end)));
  }

  /**
   * A remembered gid cannot run again. If effects of it remain, its rows tell an operator which.
   */
  private boolean isNeeded(String gid) {
    JsonNode found = get("query?gid=" + Http.escape(gid)).path("transaction");
    boolean isSettled =
        found.path("status").asText().equals("succeed")
            || found.path("outcome").asText().equals("none");
    return !found.isNull() && !(found.path("expired").booleanValue() && isSettled);
  }

  private JsonNode get(String route) {
    try {
      return cluster.get(route);
    } catch (ClusterError e) {
      throw e.withUnknown(true).toException();
    }
  }
}
