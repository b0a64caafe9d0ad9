package assent;

import assent.internal.Checks;
import assent.internal.Deadline;
import assent.internal.Http;
import assent.internal.Json;
import assent.internal.Receipts;
import assent.internal.Values;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.URI;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BooleanSupplier;
import java.util.function.Function;

/** A transaction whose branches this program tries, and the cluster then confirms or cancels. */
public final class Tcc extends TransactionBuilder<Tcc> {
  static final String ADVICE_AFTER_CANCEL =
      ". This TCC is certainly cancelled. To go on, run it under a new gid that is derived from an"
          + " attempt counter, as in call.deriveGid(\"booking-\" + attempt)";

  private static final String NOT_RETRIED =
      ". The try is not retried, because its route has sent this client no receipt, so the service"
          + " may execute every attempt. If the service has a barrier, declare that with"
          + " usesBarrier()";

  private static final int BRANCHES_MAX = 99;

  /** The default of the nodes' {@code transactions.timeoutToFailMs}. */
  private static final long DEFAULT_TIMEOUT_SECONDS = 35;

  private static final Duration SUBMIT_MARGIN_MAX = Duration.ofSeconds(2);
  private static final Duration QUERY_TIMEOUT = Duration.ofSeconds(1);
  private static final Duration LAST_TRY_MIN = Duration.ofMillis(100);

  private static final long BACKOFF_MS = 100;
  private static final long BACKOFF_MS_MAX = 2_000;

  /** The function that makes the tries. */
  @FunctionalInterface
  public interface Body<T, E extends Exception> {
    T run(Tries tries) throws E;
  }

  /** The URLs of a branch. The payload goes to all three. */
  public record Branch(String tryUrl, String confirmUrl, String cancelUrl, Object payload) {
    /** Says that the service has a barrier, so that the try is safe to retry. */
    public RetriedBranch usesBarrier() {
      return new RetriedBranch(this);
    }
  }

  /** A branch whose try is retried while its outcome is unknown. */
  public record RetriedBranch(Branch branch) {}

  private boolean retriesTries = true;

  Tcc(AssentClient client, String gid) {
    super(client, "tcc", gid);
  }

  /**
   * Sets whether a try that needs a receipt is retried without {@link Branch#usesBarrier}. Turn it
   * off for a service that sends receipts, but whose try has no barrier. Default: true.
   */
  public Tcc retryTries(boolean isOn) {
    retriesTries = isOn;
    return this;
  }

  /**
   * Runs {@code function}, and returns its result. The cluster confirms all branches if it returns.
   * It cancels them if the function throws, has ignored a failed try, or has not waited for one.
   *
   * <p>After an {@link OutcomeUnknownException}, repeat the call. If the TCC is still open, the
   * function runs again. Other or fewer tries than before cancel it.
   *
   * @throws AlreadyCommittedException if an earlier TCC with this gid is confirmed, or will be
   * @throws RolledBackException if an earlier one is cancelled, or will be
   */
  public <T, E extends Exception> T run(Body<T, E> function) throws E {
    ObjectNode body = body();
    // The cluster aborts if an earlier attempt with this gid has left other branches.
    body.putObject("req_extra").put("branch_count", "0");
    Duration timeout =
        Duration.ofSeconds(fields.path("timeout_to_fail").asLong(DEFAULT_TIMEOUT_SECONDS));
    Duration margin = Deadline.min(SUBMIT_MARGIN_MAX, timeout.dividedBy(10));
    Tries tries = new Tries(Deadline.after(timeout.minus(margin)));
    client.coordinator.prepare(body);
    T result;
    try {
      result = function.run(tries);
      tries.checkSucceeded();
    } catch (Throwable e) {
      tries.close();
      client.coordinator.abortAfter(body, e);
      throw e;
    }
    body.putObject("req_extra").put("branch_count", String.valueOf(tries.started));
    client.coordinator.submitPrepared(body);
    return result;
  }

  /** Makes the tries of one transaction. It is thread-safe. */
  public final class Tries {
    private final Deadline retriesEnd;
    private int started;
    private int succeeded;
    private boolean isClosed;

    private Tries(Deadline retriesEnd) {
      this.retriesEnd = retriesEnd;
    }

    /**
     * Registers a branch, so that it can be cancelled, and calls its try. A try that needs a
     * receipt is retried as by {@link #call(RetriedBranch)}, but only if its route has sent this
     * client a receipt, or if the request was never sent.
     *
     * @throws RefusalException if the service has refused
     */
    public void call(Branch branch) {
      call(branch, Void.class);
    }

    /** Is {@link #call(Branch)}, and returns the JSON of the try's response. */
    public <T> T call(Branch branch, Class<T> responseType) {
      return call(branch, responseType, false);
    }

    /**
     * Registers a branch, and calls its try until that has a result, with backoff and within the
     * TCC's timeout.
     *
     * @throws RefusalException if the service has refused
     * @throws RolledBackException if the TCC was cancelled meanwhile
     */
    public void call(RetriedBranch branch) {
      call(branch, Void.class);
    }

    /** Is {@link #call(RetriedBranch)}, and returns the JSON of the try's response. */
    public <T> T call(RetriedBranch branch, Class<T> responseType) {
      return call(branch.branch(), responseType, true);
    }

    @SuppressWarnings("unchecked")
    private <T> T call(Branch branch, Class<T> responseType, boolean usesBarrier) {
      String id = String.format(Locale.ROOT, "%02d", start());
      URI url = Http.url(branch.tryUrl(), "tryUrl");
      String payload =
          Values.encodePayload(client.codec, branch.payload(), isHandler(branch.tryUrl()));
      try {
        client.coordinator.send(
            "registerBranch",
            Json.object()
                .put("gid", gid)
                .put("trans_type", "tcc")
                .put("branch_id", id)
                .put("data", payload)
                .put("confirm", Checks.text(branch.confirmUrl(), "confirmUrl"))
                .put("cancel", Checks.text(branch.cancelUrl(), "cancelUrl")));
      } catch (ClusterError e) {
        throw e.toException();
      }
      boolean needsReceipt =
          options.has(RECEIPT) && !Receipts.isListed(client.withoutReceipts, branch.tryUrl());
      TryEvidence evidence = new TryEvidence();
      Function<Duration, String> send =
          timeout ->
              client.participants.callTry(
                  url,
                  gid,
                  id,
                  payload,
                  headers,
                  client.cluster.currentEndpoint(),
                  needsReceipt,
                  evidence,
                  timeout);
      // A service that never sends receipts may have no barrier, and so execute every attempt.
      BooleanSupplier mayExecuteAgain =
          () ->
              !usesBarrier
                  && !evidence.isUnsent
                  && !evidence.hasHandler
                  && !client.participants.receiptRoutes.has(url);
      String response =
          usesBarrier || retriesTries && needsReceipt
              ? retry(send, mayExecuteAgain)
              : send.apply(client.participants.timeout);
      T result =
          responseType == Void.class ? null : (T) client.codec.decode(response, responseType);
      succeed();
      return result;
    }

    private String retry(Function<Duration, String> send, BooleanSupplier mayExecuteAgain) {
      Duration timeout = client.participants.timeout;
      for (long backoff = BACKOFF_MS; ; backoff = Math.min(2 * backoff, BACKOFF_MS_MAX)) {
        try {
          return send.apply(timeout);
        } catch (OutcomeUnknownException e) {
          if (mayExecuteAgain.getAsBoolean()) {
            throw new OutcomeUnknownException(e.getMessage() + NOT_RETRIED, null);
          }
          long pause = backoff / 2 + ThreadLocalRandom.current().nextLong(backoff / 2 + 1);
          if (!retriesEnd.pause(pause) || !mayStillCommit()) {
            throw e;
          }
          timeout = retriesEnd.left();
          if (timeout.compareTo(LAST_TRY_MIN) < 0) {
            throw e;
          }
        }
      }
    }

    /** A query that fails is no reason to give up. */
    private boolean mayStillCommit() {
      Optional<Transaction> found = client.coordinator.within(QUERY_TIMEOUT).find(gid);
      if (found.filter(one -> one.state().rollsBack() && !one.hasEffects()).isPresent()) {
        throw new RolledBackException(found.get().failure().orElseThrow(), "", ADVICE_AFTER_CANCEL);
      }
      synchronized (this) {
        return !isClosed && found.filter(one -> one.state() != State.PREPARED).isEmpty();
      }
    }

    private synchronized int start() {
      if (isClosed) {
        throw new IllegalStateException("the function of TCC " + gid + " has ended");
      }
      started++;
      Checks.require(started <= BRANCHES_MAX, "a TCC has at most " + BRANCHES_MAX + " branches");
      return started;
    }

    private synchronized void succeed() {
      succeeded++;
    }

    private synchronized void close() {
      isClosed = true;
    }

    private synchronized void checkSucceeded() {
      close();
      if (succeeded != started) {
        throw new IllegalStateException(
            "TCC "
                + gid
                + " is cancelled, because its function has returned although a try has failed or is"
                + " still running");
      }
    }
  }
}
