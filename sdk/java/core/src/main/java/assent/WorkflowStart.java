package assent;

import assent.RejectedException.Reason;
import assent.handler.Barrier;
import assent.internal.CanonicalJson;
import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Values;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.util.Base64;
import java.util.regex.Pattern;

/**
 * The start of a workflow. It sets the timeout, the retry interval and the headers: those in the
 * workers' definition apply only to their own starts.
 */
public final class WorkflowStart<I, R> extends TransactionBuilder<WorkflowStart<I, R>> {
  /** The local transaction of {@link #startOnCommit}. It returns the workflow's input. */
  @FunctionalInterface
  public interface Work<I, E extends Exception> {
    I run(Connection connection) throws E;
  }

  private static final String ALL_OR_NOTHING = "all_or_nothing";
  private static final String QUEUE = "queue:";
  private static final Pattern QUEUE_NAME = Pattern.compile("(?!\\d+$)[A-Za-z0-9][\\w.:@-]{0,99}");

  private final Workflow<I, R> workflow;

  WorkflowStart(AssentClient client, Workflow<I, R> workflow, String gid) {
    super(client, "workflow", gid);
    this.workflow = workflow;
    allOrNothing(true);
  }

  /**
   * Sets whether nothing automatic, such as the timeout, ends the workflow once it has passed a
   * pivot. Default: true.
   */
  public WorkflowStart<I, R> allOrNothing(boolean isOn) {
    if (isOn) {
      fields.put(ALL_OR_NOTHING, true);
    } else {
      fields.remove(ALL_OR_NOTHING);
    }
    return this;
  }

  /** Names the queue that the workers poll. */
  public WorkflowStart<I, R> queue(String name) {
    Checks.require(
        QUEUE_NAME.matcher(Checks.text(name, "a queue's name")).matches(),
        "a queue's name is a letter or a digit, then at most 99 letters, digits and _ . : @ -,"
            + " and not only digits");
    return workers(QUEUE + name);
  }

  /** Sets the URL at which the cluster reaches workers that poll no {@link #queue}. */
  public WorkflowStart<I, R> callback(String url) {
    return workers(Checks.text(url, "the callback's URL"));
  }

  private WorkflowStart<I, R> workers(String address) {
    Checks.require(
        fields.path("query_prepared").asText(address).startsWith(QUEUE)
            == address.startsWith(QUEUE),
        "a workflow takes a queue or a callback, but not both");
    fields.put("query_prepared", address);
    return this;
  }

  /**
   * Returns once the cluster has stored the workflow. A repeat with an equal input starts nothing,
   * and returns a handle of the same workflow.
   */
  public WorkflowHandle<R> start(I input) {
    try {
      return send("startWorkflow", bodyWith(input));
    } catch (ClusterError e) {
      throw (e.status == 409
              ? e.asTaken(gid, "it belongs to another transaction, or has another input")
              : e)
          .toException();
    }
  }

  /**
   * Runs {@code work} in a local transaction, and starts the workflow with its result if, and only
   * if, that commits. Transactions, retries and exceptions are as in {@link Message#sendOnCommit}.
   *
   * @return a handle whose methods first wait for the start
   */
  public <E extends Exception> WorkflowHandle<R> startOnCommit(
      Barrier barrier, String checkBackUrl, Work<I, E> work) throws E {
    PendingStart start =
        OnCommit.<I>start(this, barrier, checkBackUrl, work::run, "startWorkflow", this::bodyWith);
    return new WorkflowHandle<>(client, workflow, gid, start);
  }

  /**
   * Sends a signal, and in the same commit starts the workflow if its gid is new. One that exists
   * keeps its input and its options, and takes the signal as from {@link WorkflowHandle#signal}.
   *
   * @throws RejectedException if the signal comes too late, or the gid is another transaction's
   */
  public <T> WorkflowHandle<R> signalWithStart(I input, Signal<T> signal, T data) {
    return sendWithSignal(input, signal, data, null);
  }

  /** Takes a repeatable signal that counts once for its id, so that this call can be retried. */
  public <T> WorkflowHandle<R> signalWithStart(
      I input, RepeatableSignal<T> signal, T data, String id) {
    return sendWithSignal(input, signal.signal, data, Checks.text(id, "id"));
  }

  private <T> WorkflowHandle<R> sendWithSignal(I input, Signal<T> signal, T data, String id) {
    ObjectNode body = bodyWith(input);
    body.set("signal", signal.toJson(Values.encode(client.codec, data, "signal"), id));
    try {
      return send("signalWithStartWorkflow", body);
    } catch (ClusterError e) {
      throw (e.reason == Reason.GID_TAKEN ? e.asTaken(gid, e.getMessage()) : e).toException();
    }
  }

  @Override
  void addRules(ObjectNode sent) {
    if (fields.has(ALL_OR_NOTHING) && fields.has("timeout_to_fail")) {
      sent.put("on_timeout", "try_cancel");
    }
  }

  @Override
  boolean isRemembered() {
    return true;
  }

  private WorkflowHandle<R> send(String route, ObjectNode body) throws ClusterError {
    State.of(client.cluster.post(route, body).path("status").asText());
    return client.handle(workflow, gid);
  }

  private ObjectNode bodyWith(I input) {
    Checks.require(fields.has("query_prepared"), "a workflow needs queue(name) or callback(url)");
    Checks.require(
        !fields.has("name") && !fields.has("wait_result") && !options.has(RECEIPT),
        "a workflow takes no name, waitForBranches or requireReceipt");
    String text =
        workflow.inputType() == Void.class
            ? ""
            : CanonicalJson.ofInput(Values.encode(client.codec, input, "input"));
    ObjectNode data =
        Json.object()
            .put("data", Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8)))
            .put("name", workflow.name());
    return body().put("custom_data", data.toString());
  }
}
