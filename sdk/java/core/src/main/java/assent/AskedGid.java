package assent;

import assent.RejectedException.Reason;
import assent.internal.Checks;
import assent.internal.Http;
import com.fasterxml.jackson.databind.JsonNode;
import java.net.URLDecoder;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.nio.charset.StandardCharsets;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The gid of a request, or an empty text. It detects a response that belongs to another request, as
 * from a proxy that caches or mixes up responses.
 */
record AskedGid(String gid) {
  /** A node returns this header as it came. dtm does not. */
  private static final String HEADER = "Assent-Gid";

  /** A longer gid is invalid, and the node must get the chance to say so. */
  private static final int GID_CHARS_MAX = 128;

  private static final Pattern IN_QUERY = Pattern.compile("[?&]gid=([^&]*)");

  static AskedGid of(String route, JsonNode body) {
    if (body != null) {
      return new AskedGid(body.path("gid").asText());
    }
    Matcher found = IN_QUERY.matcher(route);
    return new AskedGid(found.find() ? decoded(found.group(1)) : "");
  }

  void addTo(HttpRequest.Builder request) {
    if (!gid.isEmpty() && gid.length() <= GID_CHARS_MAX) {
      request.header(HEADER, encoded());
    }
  }

  void checkEcho(HttpHeaders response) throws ClusterError {
    String echoed = response.firstValue(HEADER).orElse("");
    if (!echoed.isEmpty() && !echoed.equals(encoded())) {
      throw otherGid(decoded(echoed));
    }
  }

  /** Checks the record in the response to a query, which dtm has too. */
  void checkRecord(JsonNode response) throws ClusterError {
    String named = response.path("transaction").path("gid").asText();
    if (!gid.isEmpty() && !named.isEmpty() && !named.equals(gid)) {
      throw otherGid(named);
    }
  }

  private String encoded() {
    return Http.escape(gid).replace("+", "%20");
  }

  private static String decoded(String text) {
    try {
      return URLDecoder.decode(text, StandardCharsets.UTF_8);
    } catch (IllegalArgumentException e) {
      return text;
    }
  }

  private ClusterError otherGid(String named) {
    String message =
        "the response is for the gid "
            + Checks.cut(named, GID_CHARS_MAX)
            + ", but the request was for "
            + (gid.isEmpty() ? "no gid" : "the gid " + gid);
    return new ClusterError(200, "", Reason.INVALID_REQUEST, true, message);
  }
}
