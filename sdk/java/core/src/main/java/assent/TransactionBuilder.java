package assent;

import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Json;
import assent.internal.Receipts;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Map;
import java.util.TreeMap;

/**
 * The options that all transactions share. A builder is not thread-safe. Timeouts and intervals are
 * rounded up to whole seconds.
 *
 * @param <B> the subclass
 */
public abstract sealed class TransactionBuilder<B extends TransactionBuilder<B>>
    permits Saga, Tcc, Message, WorkflowStart {
  static final String RECEIPT = "require_receipt";
  private static final String OPTIONS_HEADER = "Assent-Options";
  private static final String RETENTION_MIN = "gid_retention_ms_min";
  private static final Duration GID_RETENTION_MIN = Duration.ofDays(90);

  final AssentClient client;
  final String gid;
  final ObjectNode fields;
  final Map<String, String> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);

  /** They travel in the header {@code Assent-Options}. */
  final ObjectNode options = Json.object();

  /** Only an attempt that commits sends such a message, so each may have its own gid. */
  boolean followsCommit;

  TransactionBuilder(AssentClient client, String type, String gid) {
    this.client = client;
    this.gid = Checks.gid(gid);
    fields = Json.object().put("gid", gid).put("trans_type", type).put("protocol", "http");
    if (client.requiresReceipt && !type.equals("workflow")) {
      options.put(RECEIPT, true);
    }
    if (!client.withoutReceipts.isEmpty() && !type.equals("workflow")) {
      options.set("without_receipts", Json.tree(client.withoutReceipts));
    }
  }

  public String gid() {
    return gid;
  }

  /** Sets what operators see and search for, such as {@code checkout}. A workflow has its own. */
  public B name(String name) {
    fields.put("name", Checks.text(name, "name"));
    return self();
  }

  /** Adds one of up to 16 labels. Everybody who may list transactions sees them. */
  public B label(String key, String value) {
    fields.withObjectProperty("labels").put(key, Checks.text(value, "a label"));
    return self();
  }

  /** Adds a header to every call of a branch. */
  public B header(String name, String value) {
    Checks.require(
        !name.equalsIgnoreCase(OPTIONS_HEADER), OPTIONS_HEADER + " is set by the other options");
    headers.put(name, Checks.text(value, name));
    return self();
  }

  /** Sets when it is rolled back, or when a prepared message is checked back. */
  public B timeout(Duration timeout) {
    fields.put("timeout_to_fail", Checks.seconds(timeout, "timeout"));
    return self();
  }

  /** Bounds each call that the cluster makes. Serverless workers need 330 s. */
  public B callTimeout(Duration timeout) {
    fields.put("request_timeout", Checks.seconds(timeout, "callTimeout"));
    return self();
  }

  public B retryInterval(Duration interval) {
    fields.put("retry_interval", Checks.seconds(interval, "retryInterval"));
    return self();
  }

  /** Sets how long after its end the cluster remembers the gid, so that a repeat runs nothing. */
  public B gidRetention(Duration retention) {
    options.put("gid_retention_ms", Checks.positive(retention, "gidRetention").toMillis());
    return self();
  }

  /** Makes the sagas, messages and workflows with this key run one at a time, in their order. */
  public B concurrencyKey(String key) {
    options.put("concurrency_key", Checks.text(key, "a concurrency key"));
    return self();
  }

  /** Asks for {@link RejectedException.Reason#KEY_HELD} instead of a wait for the key. */
  public B rejectIfKeyHeld() {
    options.put("on_conflict", "refuse");
    return self();
  }

  /**
   * Sets whether a success or a refusal counts only with a handler's receipt, so that the 200 of an
   * error envelope or a login page is retried. It covers tries and the check-back too, and no step
   * with an idempotency key. Default: true. A workflow's calls set it themselves.
   */
  public B requireReceipt(boolean isRequired) {
    if (isRequired) {
      options.put(RECEIPT, true);
    } else {
      options.remove(RECEIPT);
    }
    return self();
  }

  /**
   * Makes a submit wait until each branch was called once. If it has not ended by then, the outcome
   * is unknown. {@link Saga#run} and {@link WorkflowHandle#result} wait for the end instead.
   */
  public B waitForBranches() {
    fields.put("wait_result", true);
    return self();
  }

  ObjectNode body() {
    Checks.require(
        options.has("concurrency_key") || !options.has("on_conflict"),
        "rejectIfKeyHeld needs a concurrency key");
    if (!followsCommit) {
      Attempt.usesId(gid);
    }
    ObjectNode body = fields.deepCopy();
    headers.forEach((name, value) -> body.withObjectProperty("branch_headers").put(name, value));
    ObjectNode sent = options.deepCopy();
    if (isRemembered() && !sent.has("gid_retention_ms")) {
      sent.put(RETENTION_MIN, GID_RETENTION_MIN.toMillis());
    }
    addRules(sent);
    return withOptions(body, sent);
  }

  /** Adds the options that follow from others. The cluster stores them with the transaction. */
  void addRules(ObjectNode sent) {
    if (!(this instanceof Message) && !sent.has("gid_retention_ms")) {
      sent.put("remember_rollback", true);
    }
  }

  /**
   * Returns the options of a start's check-back. A header may choose the tenant's database, and
   * without a receipt, a stray 200 would start what has not committed.
   */
  ObjectNode checkBackOptions() {
    ObjectNode body = Json.object();
    headers.forEach(
        (name, value) -> {
          if (!name.matches("(?i)assent-.*")) {
            body.withObjectProperty("branch_headers").put(name, value);
          }
        });
    ObjectNode sent = Json.object().put(RECEIPT, true);
    return withOptions(body, sent);
  }

  /** Returns what takes all later changes back. */
  Runnable snapshot() {
    ObjectNode oldFields = fields.deepCopy();
    ObjectNode oldOptions = options.deepCopy();
    Map<String, String> oldHeaders = Map.copyOf(headers);
    boolean followedCommit = followsCommit;
    return () -> {
      fields.removeAll().setAll(oldFields);
      options.removeAll().setAll(oldOptions);
      headers.clear();
      headers.putAll(oldHeaders);
      followsCommit = followedCommit;
    };
  }

  /** A call can be retried for longer than the cluster keeps a finished transaction. */
  boolean isRemembered() {
    return Attempt.mayRepeat(gid);
  }

  /** The mark {@code defaults} tells the cluster that the sender is no client of dtm. */
  private static ObjectNode withOptions(ObjectNode body, ObjectNode sent) {
    sent.put("defaults", "1.0");
    body.withObjectProperty("branch_headers").put(OPTIONS_HEADER, Json.ascii(sent.toString()));
    return body;
  }

  @SuppressWarnings("unchecked")
  private B self() {
    return (B) this;
  }

  /** Returns whether the service may have this SDK, and so the classes of its payloads. */
  boolean isHandler(String url) {
    return !Receipts.isListed(client.withoutReceipts, url);
  }
}
