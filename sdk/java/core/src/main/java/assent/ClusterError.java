package assent;

import assent.RejectedException.Reason;
import assent.internal.Checks;
import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.Set;

/**
 * A failed request. It is checked, so that each caller decides what it means for its own outcome.
 */
final class ClusterError extends Exception {
  private static final long serialVersionUID = 1L;
  private static final int SHOWN_MAX = 300;

  /** Codes with the outcome none (docs/reference/errors.md). Another 503 may be a proxy's. */
  private static final Set<String> NOT_DONE =
      Set.of(
          "RECEIVE_TIMEOUT",
          "NO_LEADER",
          "OVERLOADED",
          "NO_SPACE",
          "DRAINING",
          "STARTING",
          "RECOVERING",
          "QUARANTINED",
          "READ_TIMEOUT",
          "START_PENDING",
          "PROVIDER_DOWN");

  final int status;
  final String code;
  final Reason reason;
  final boolean isUnknown;

  /** What the cluster has stated about the gid's transaction: none, unknown or an empty text. */
  final String outcome;

  ClusterError(int status, String code, Reason reason, boolean isUnknown, String message) {
    this(status, code, reason, isUnknown, message, "");
  }

  private ClusterError(
      int status, String code, Reason reason, boolean isUnknown, String message, String outcome) {
    super(message, null, false, false);
    this.outcome = outcome;
    this.status = status;
    this.code = code;
    this.reason = reason;
    this.isUnknown = isUnknown;
  }

  static ClusterError malformed(String why) {
    return new ClusterError(
        200,
        "",
        Reason.INVALID_REQUEST,
        true,
        "the response is not the cluster's: " + Checks.cut(why, SHOWN_MAX));
  }

  /** Interprets a response that is not 200 (docs/internals/protocol.md §1.2). */
  static ClusterError of(int status, String headerCode, String body) {
    JsonNode fields = Json.parse(body);
    String code = fields.path("code").asText(headerCode);
    String message =
        fields
            .path("message")
            .asText("responded with " + status + ": " + Checks.cut(body, SHOWN_MAX));
    if (status == 409) {
      message = message.replaceFirst(":?\\s+FAILURE$", "");
    }
    if (fields.hasNonNull("detail")) {
      message += " (" + fields.get("detail").asText() + ")";
    }
    Reason reason = reasonOf(status, code, headerCode);
    boolean isUnknown =
        switch (status) {
          case 408, 503 -> !NOT_DONE.contains(code);
          case 425 -> true;
          case 500 -> !headerCode.equals("INVALID_REQUEST") && !code.equals("ALREADY_ROLLED_BACK");
          default -> status < 300 || status > 500;
        };
    return new ClusterError(
        status, code, reason, isUnknown, message, fields.path("outcome").asText());
  }

  private static Reason reasonOf(int status, String code, String headerCode) {
    return switch (status) {
      // 520 to 524 are Cloudflare's.
      case 408, 429, 502, 503, 504, 520, 521, 522, 523, 524 -> Reason.UNAVAILABLE;
      case 409 ->
          code.equals("GID_TAKEN") || code.equals("OTHER_WORKFLOW")
              ? Reason.GID_TAKEN
              : Reason.WRONG_STATE;
      case 423 -> code.equals("KEY_HELD") ? Reason.KEY_HELD : Reason.INVALID_REQUEST;
      case 500 ->
          code.startsWith("ALREADY_")
              ? Reason.WRONG_STATE
              : code.equals("NOT_FOUND") && !headerCode.isEmpty()
                  ? Reason.NOT_FOUND
                  : Reason.INVALID_REQUEST;
      default -> Reason.INVALID_REQUEST;
    };
  }

  ClusterError withUnknown(boolean unknown) {
    return new ClusterError(status, code, reason, unknown, getMessage(), outcome);
  }

  /** No attempt can have had an effect on a transaction that is another's. */
  ClusterError asTaken(String gid, String why) {
    return new ClusterError(
        status,
        code,
        Reason.GID_TAKEN,
        false,
        "the gid " + gid + " is taken, so this call did nothing: " + why);
  }

  AssentException toException() {
    return isUnknown
        ? new OutcomeUnknownException(getMessage(), code, reason == Reason.UNAVAILABLE, null)
        : new RejectedException(reason, getMessage(), code);
  }
}
