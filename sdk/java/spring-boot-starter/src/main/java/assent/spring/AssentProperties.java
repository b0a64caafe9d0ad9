package assent.spring;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.springframework.boot.context.properties.ConfigurationProperties;
import org.springframework.boot.context.properties.bind.DefaultValue;

/**
 * The properties under {@code assent}, which docs/reference.md lists. An unknown one stops the
 * start.
 */
@ConfigurationProperties(prefix = "assent", ignoreUnknownFields = false)
record AssentProperties(
    @DefaultValue List<String> withoutReceipts,
    @DefaultValue List<String> endpoints,
    String sslBundle,
    String token,
    String tokenFile,
    String signingKeysFile,
    Duration attemptTimeout,
    Duration totalTimeout,
    Duration callTimeout,
    String checkBackUrl,
    Boolean requireReceipt,
    @DefaultValue Signature signature,
    @DefaultValue Table barrier) {

  record Signature(
      @DefaultValue("true") boolean verify,
      @DefaultValue List<String> audience,
      String keysFile,
      @DefaultValue List<String> keysUrls,
      @DefaultValue Map<String, String> workerKeysFiles,
      @DefaultValue List<String> callers,
      boolean anyCaller,
      @DefaultValue("") String strippedPrefix) {}

  record Table(@DefaultValue("dtm_barrier.barrier") String table, boolean createTable) {}

  /** Leaves out the token. */
  @Override
  public String toString() {
    return "AssentProperties" + endpoints;
  }
}
