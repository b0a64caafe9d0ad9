package assent.handler;

import assent.internal.Json;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;

/**
 * An HTTP response. Send all of its headers: one tells the cluster what the barrier has on record.
 */
public record Response(int status, Map<String, String> headers, String body) {
  /** The header of a receipt. A hand-written handler sets it to {@link #NO_BARRIER}. */
  public static final String RECEIPT = "Assent-Barrier";

  /** The receipt of a handler that has put nothing on a barrier's record. */
  public static final String NO_BARRIER = "none";

  /** The header that says what the handler gave, whatever a filter makes of the response. */
  public static final String VERDICT = "Assent-Verdict";

  private static final Map<String, String> JSON =
      Map.of("Content-Type", "application/json; charset=utf-8");

  public byte[] bytes() {
    return body.getBytes(StandardCharsets.UTF_8);
  }

  /** Returns a 500 that the cluster retries, for an adapter's own errors. */
  public static Response ofError(Throwable error) {
    return error(500, error.toString());
  }

  /** The cluster would take two words in a result for the outcome, so they are escaped. */
  static Response success(String result) {
    String body =
        result == null
            ? "{\"dtm_result\":\"SUCCESS\"}"
            : result.replace("FAILURE", "FAILUR\\u0045").replace("ONGOING", "ONGOIN\\u0047");
    return new Response(200, JSON, body);
  }

  static Response error(int status, String message) {
    ObjectNode fields = Json.object();
    switch (status) {
      case 401 -> fields.put("code", "SIGNATURE_REJECTED");
      case 409 -> fields.put("dtm_result", "FAILURE");
      case 425 -> fields.put("dtm_result", "ONGOING");
      default -> {}
    }
    fields.put(
        "message",
        String.valueOf(message).replace("FAILURE", "failure").replace("ONGOING", "ongoing"));
    return new Response(status, JSON, fields.toString());
  }

  Response withHeader(String name, String value) {
    Map<String, String> all = new HashMap<>(headers);
    all.put(name, value);
    return new Response(status, Map.copyOf(all), body);
  }

  Response withReceipt(boolean isOnRecord) {
    String verdict =
        switch (status) {
          case 200 -> "success";
          case 409 -> "refusal";
          case 425 -> "ongoing";
          default -> "error";
        };
    return withHeader(RECEIPT, isOnRecord ? Barrier.ID : NO_BARRIER).withHeader(VERDICT, verdict);
  }
}
