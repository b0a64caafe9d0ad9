package assent;

import assent.handler.Barrier;
import assent.internal.Checks;
import assent.internal.Http;
import assent.internal.Receipts;
import assent.internal.Reloading;
import assent.signature.Keys;
import assent.signature.Signer;
import java.net.URI;
import java.net.http.HttpClient;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Reaches a cluster, and fails over between its nodes. It is thread-safe: create one, and share it.
 *
 * <p>The gid of a transaction is its idempotency key. Derive it from your own data, such as the id
 * of an order, so that a retry after a crash has the same.
 */
public final class AssentClient {
  final Cluster cluster;
  final Coordinator coordinator;
  final Prepares prepares = new Prepares();
  final Participants participants;
  final JsonCodec codec;
  final boolean requiresReceipt;
  final List<String> withoutReceipts;

  private AssentClient(Builder builder) {
    HttpClient http = builder.http == null ? Http.newClient() : builder.http;
    cluster =
        new Cluster(
            builder.endpoints,
            new Transport(
                builder.clusterHttp == null ? http : builder.clusterHttp, builder.observer),
            builder.token,
            builder.attemptTimeout,
            builder.totalTimeout);
    coordinator = new Coordinator(cluster);
    participants =
        new Participants(
            new Transport(http, builder.observer), builder.signer, builder.callTimeout);
    codec = builder.codec;
    requiresReceipt = builder.requiresReceipt;
    withoutReceipts = builder.withoutReceipts;
  }

  /** Takes the URLs of the nodes, ideally of all, such as {@code http://127.0.0.1:36789}. */
  public static Builder builder(List<String> endpoints) {
    return new Builder(endpoints);
  }

  /** Takes the URLs of the nodes, ideally of all. */
  public static Builder builder(String... endpoints) {
    return builder(List.of(endpoints));
  }

  /** Describes a saga. Nothing is sent before its {@code run} or {@code submit}. */
  public Saga saga(String gid) {
    return new Saga(this, gid);
  }

  /** Describes a TCC transaction. Nothing is sent before its {@code run}. */
  public Tcc tcc(String gid) {
    return new Tcc(this, gid);
  }

  /** Describes a message. Nothing is sent before its {@code submit} or {@code sendOnCommit}. */
  public Message message(String gid) {
    return new Message(this, gid);
  }

  /** Describes a new workflow. Nothing is sent before its {@code start}. */
  public <I, R> WorkflowStart<I, R> workflow(Workflow<I, R> workflow, String gid) {
    return new WorkflowStart<>(this, workflow, gid);
  }

  /** Returns the handle of a workflow that exists. It sends no request. */
  public <R> WorkflowHandle<R> handle(Workflow<?, R> workflow, String gid) {
    return new WorkflowHandle<>(this, workflow, gid, null);
  }

  /** Returns the record of a gid, unless that was never used, or its retention is over. */
  public Optional<Transaction> query(String gid) {
    try {
      return coordinator.query(Checks.gid(gid));
    } catch (ClusterError e) {
      throw e.withUnknown(true).toException();
    }
  }

  /** Returns whether a node is ready for requests. It waits at most a second for each. */
  public boolean isAvailable() {
    return cluster.isAvailable();
  }

  /**
   * Describes the deletion of the barrier's rows that the cluster no longer needs. Only this
   * cluster may use the table.
   *
   * @param clusterId as in {@code GET /v1/members}. A restore changes it, so keep it in your
   *     configuration.
   */
  public Pruning pruneBarrier(Barrier barrier, String clusterId) {
    return new Pruning(cluster, barrier.gids(), Checks.text(clusterId, "clusterId"));
  }

  /** The options of a client. */
  public static final class Builder {
    private static final String API = "/api/dtmsvr";

    private final List<String> endpoints;
    private List<String> withoutReceipts = List.of();
    private Supplier<String> token;
    private Signer signer;
    private boolean requiresReceipt = true;
    private RequestObserver observer = (operation, headers) -> status -> {};
    private HttpClient http;
    private HttpClient clusterHttp;
    private JsonCodec codec = JsonCodec.jackson();
    private Duration attemptTimeout = Duration.ofSeconds(12);
    private Duration totalTimeout = Duration.ofSeconds(30);
    private Duration callTimeout = Duration.ofSeconds(10);

    private Builder(List<String> given) {
      Checks.require(
          !given.isEmpty(), "a client needs an endpoint, such as http://127.0.0.1:36789");
      endpoints = given.stream().map(Builder::apiOf).toList();
    }

    /** Sets the bearer token, which goes only to the nodes. */
    public Builder token(String value) {
      String checked = checkToken(value);
      token = () -> checked;
      return this;
    }

    /** Reads the token from a file, and again when that changes. */
    public Builder tokenFile(Path file) {
      Reloading<String> secret =
          Reloading.eager("the token in " + file, () -> checkToken(Files.readString(file).strip()));
      token = () -> secret.get(Duration.ofSeconds(1));
      return this;
    }

    /** Signs TCC tries with this program's keys from {@code assent signing-key}. */
    public Builder signingKeys(Keys keys) {
      signer = new Signer(keys);
      return this;
    }

    /** Replaces the HTTP client, as for a proxy. It must not follow redirects. */
    public Builder httpClient(HttpClient client) {
      http = checkClient(client);
      return this;
    }

    /** Replaces it only for the nodes, so that no service sees its client certificate. */
    public Builder clusterHttpClient(HttpClient client) {
      clusterHttp = checkClient(client);
      return this;
    }

    /** Adds tracing or metrics. The starter sets one for Micrometer. */
    public Builder observer(RequestObserver value) {
      observer = Objects.requireNonNull(value);
      return this;
    }

    public Builder codec(JsonCodec value) {
      codec = Objects.requireNonNull(value);
      return this;
    }

    /**
     * Sets {@link TransactionBuilder#requireReceipt} for all sagas, TCCs and messages. Default:
     * true.
     */
    public Builder requireReceipt(boolean isRequired) {
      requiresReceipt = isRequired;
      return this;
    }

    /**
     * Lists up to 32 services that have no SDK of Assent, and so send no receipt, by a prefix of
     * their URLs such as {@code https://mail.example.com}.
     */
    public Builder withoutReceipts(List<String> prefixes) {
      withoutReceipts = Receipts.checkPrefixes(prefixes);
      return this;
    }

    /** Bounds a request to one node. Default: 12 s. */
    public Builder attemptTimeout(Duration value) {
      attemptTimeout = Checks.positive(value, "attemptTimeout");
      return this;
    }

    /** Bounds a request to the cluster, with its retries. Default: 30 s. */
    public Builder totalTimeout(Duration value) {
      totalTimeout = Checks.positive(value, "totalTimeout");
      return this;
    }

    /** Bounds a TCC try. Default: 10 s. */
    public Builder callTimeout(Duration value) {
      callTimeout = Checks.positive(value, "callTimeout");
      return this;
    }

    /** Does not connect. */
    public AssentClient build() {
      return new AssentClient(this);
    }

    private static String apiOf(String endpoint) {
      URI url = Http.url(endpoint, "an endpoint");
      Checks.require(url.getQuery() == null, "an endpoint must have no query");
      return url.toString().replaceFirst("(" + API + ")?/*$", "") + API;
    }

    private static String checkToken(String value) {
      Checks.require(value.matches("[!-~]+"), "a token must be ASCII text without spaces");
      return value;
    }

    private static HttpClient checkClient(HttpClient client) {
      Checks.require(
          client.followRedirects() == HttpClient.Redirect.NEVER,
          "the HTTP client must not follow redirects, or a login page could count as a success");
      return client;
    }
  }
}
