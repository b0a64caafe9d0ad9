package assent;

import assent.internal.Checks;
import assent.internal.Http;
import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.net.URI;
import java.util.Locale;

/** A transaction whose branches this program tries, and the cluster then confirms or cancels. */
public final class Tcc extends TransactionBuilder<Tcc> {
  private static final int BRANCHES_MAX = 99;

  /** The function that makes the tries. */
  @FunctionalInterface
  public interface Body<T, E extends Exception> {
    T run(Tries tries) throws E;
  }

  /** The URLs of a branch. The payload goes to all three. */
  public record Branch(String tryUrl, String confirmUrl, String cancelUrl, Object payload) {}

  Tcc(AssentClient client, String gid) {
    super(client, "tcc", gid);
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
    client.coordinator.prepare(body);
    Tries tries = new Tries();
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
    private int started;
    private int succeeded;
    private boolean isClosed;

    private Tries() {}

    /**
     * Registers a branch, so that it can be cancelled, and calls its try once.
     *
     * @throws RefusalException if the service has refused
     */
    public void call(Branch branch) {
      call(branch, Void.class);
    }

    /** Is {@link #call(Branch)}, and returns the JSON of the try's response. */
    @SuppressWarnings("unchecked")
    public <T> T call(Branch branch, Class<T> responseType) {
      String id = String.format(Locale.ROOT, "%02d", start());
      URI url = Http.url(branch.tryUrl(), "tryUrl");
      String payload = client.codec.encode(branch.payload());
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
      String response =
          client.participants.callTry(
              url,
              gid,
              id,
              payload,
              headers,
              client.cluster.currentEndpoint(),
              options.has(RECEIPT));
      T result =
          responseType == Void.class ? null : (T) client.codec.decode(response, responseType);
      succeed();
      return result;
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
