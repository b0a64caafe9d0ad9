package assent;

import assent.internal.Json;
import com.fasterxml.jackson.databind.JsonNode;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** What a service's response to a try means (docs/internals/protocol.md §4.4). */
enum Verdict {
  SUCCESS,
  REFUSAL,
  UNKNOWN;

  private static final int SEARCHED_MAX = 4_096;
  private static final Pattern AS_FIELD =
      Pattern.compile("(?<!\\\\)\"dtm_result\"\\s*:\\s*\"(FAILURE|ONGOING)\"");
  private static final Pattern IN_TEXT =
      Pattern.compile("\"dtm_result\\\\?\"\\s*:\\s*\\\\?\"(FAILURE|ONGOING)\\\\?\"");
  private static final Pattern LAST_WORD =
      Pattern.compile("(?:^\"?|[\\s:])(FAILURE|ONGOING)\"?\\z");
  private static final Pattern PAGE =
      Pattern.compile(
          "(?is)(?:(?:<.*)?<(?:!doctype html|html)|<(?:head|body|meta|script|form))[\\s>]");

  /** A body that is not readable could state another result. */
  static Verdict of(int status, String body, boolean isReadable) {
    if (!isReadable) {
      return UNKNOWN;
    }
    boolean isOk = status >= 200 && status < 300;
    // An error page may be a gateway's.
    String word =
        isOk || status == 409 ? statedIn(body) : Json.parse(body).path("dtm_result").asText();
    if (status == 425 || word.equals("ONGOING")) {
      return UNKNOWN;
    }
    if (status == 409 || word.equals("FAILURE")) {
      return REFUSAL;
    }
    boolean isPage =
        PAGE.matcher(body).region(0, Math.min(body.length(), SEARCHED_MAX)).lookingAt();
    return isOk && !isPage ? SUCCESS : UNKNOWN;
  }

  /** A word in the data of a success means nothing. It counts in the forms that state a result. */
  private static String statedIn(String body) {
    if (!body.contains("FAILURE") && !body.contains("ONGOING")) {
      return "";
    }
    JsonNode json = Json.parse(body);
    if (json.isContainerNode()) {
      String stated = json.path("dtm_result").asText();
      return stated.matches("SUCCESS|FAILURE|ONGOING") ? stated : wordOf(AS_FIELD, body);
    }
    String escaped = wordOf(IN_TEXT, body);
    return escaped.isEmpty() ? wordOf(LAST_WORD, body) : escaped;
  }

  private static String wordOf(Pattern form, String body) {
    Matcher found = form.matcher(body);
    return found.find() ? found.group(1) : "";
  }
}
