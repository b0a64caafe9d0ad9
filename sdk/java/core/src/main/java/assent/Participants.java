package assent;

import assent.handler.Response;
import assent.internal.Checks;
import assent.internal.Deadline;
import assent.internal.Http;
import assent.internal.Receipts;
import assent.signature.Signer;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.regex.Pattern;

/** Makes the tries of TCC transactions, as the cluster makes its calls. */
final class Participants {
  private static final int RESPONSE_BYTES_MAX = 16 << 20;
  private static final int SHOWN_MAX = 1_024;

  /** What services put into Content-Encoding although it changes no byte of ASCII. */
  private static final Pattern NO_CODING =
      Pattern.compile(
          "(?i)|identity|none|binary|[78]bit|utf-?8|(us-)?ascii|latin-?1|iso-?8859-\\d+"
              + "|(windows-|cp)125\\d|gbk|gb2312|gb18030|big5|shift_jis|euc-(jp|kr)");

  /** A Content-Type with a character set in which ASCII has other bytes. */
  private static final Pattern NOT_ASCII =
      Pattern.compile(
          "(?i)charset\\s*=\\s*\"?(utf-?(7|16|32)|ucs-?[24]|unicode|iso-10646|ebcdic"
              + "|(ibm|cp)-?0*(37|500|1047|114\\d))");

  private static final String GZIP_AS_TEXT = "\u001f\ufffd";
  private static final String RECEIPT = "none|\\d\\d(\\.\\d\\d){0,15}";

  private final Transport http;
  private final Signer signer;
  final Duration timeout;
  final ReceiptRoutes receiptRoutes = new ReceiptRoutes();

  Participants(Transport http, Signer signer, Duration timeout) {
    this.http = http;
    this.signer = signer;
    this.timeout = timeout;
  }

  /**
   * Returns the response's body. A service with dtm's client registers nested branches at {@code
   * endpoint}. It updates {@code evidence}.
   */
  String callTry(
      URI url,
      String gid,
      String branchId,
      String payload,
      Map<String, String> headers,
      String endpoint,
      boolean requiresReceipt,
      TryEvidence evidence,
      Duration timeoutMax) {
    String query =
        "branch_id="
            + branchId
            + "&dtm="
            + Http.escape(endpoint)
            + "&gid="
            + Http.escape(gid)
            + "&op=try&trans_type=tcc";
    URI target =
        URI.create(
            url
                + (url.getRawPath().isEmpty() && url.getRawQuery() == null ? "/" : "")
                + (url.getRawQuery() == null ? "?" : "&")
                + query);
    byte[] body = payload.getBytes(StandardCharsets.UTF_8);
    HttpRequest.Builder request =
        HttpRequest.newBuilder(target)
            .POST(HttpRequest.BodyPublishers.ofByteArray(body))
            .header("Content-Type", "application/json")
            .header("Accept", "application/json");
    headers.forEach(request::setHeader);
    request.setHeader("Accept-Encoding", "identity");
    if (signer != null) {
      request.setHeader(Signer.HEADER, signer.signTry(target, gid, branchId, body));
    }
    String name = "the try " + url.getHost() + url.getRawPath();
    try {
      HttpResponse<String> response =
          http.send("try", request, Deadline.min(timeout, timeoutMax), RESPONSE_BYTES_MAX);
      evidence.isUnsent = false;
      evidence.hasHandler |= deniesSuccess(response);
      if (hasReceipt(response)) {
        receiptRoutes.add(url);
      }
      if (requiresReceipt) {
        checkReceipt(name, response);
      }
      return judge(name, response);
    } catch (Http.Lost e) {
      evidence.isUnsent = !e.mayHaveArrived();
      throw new OutcomeUnknownException(name + " " + e.getMessage(), null);
    }
  }

  private static boolean hasReceipt(HttpResponse<String> response) {
    return String.join(",", response.headers().allValues(Response.RECEIPT)).matches(RECEIPT);
  }

  private static boolean deniesSuccess(HttpResponse<String> response) {
    String verdict = String.join(",", response.headers().allValues(Response.VERDICT));
    return verdict.matches("refusal|ongoing|error");
  }

  private static void checkReceipt(String name, HttpResponse<String> response) {
    String responded = name + " responded with " + response.statusCode();
    boolean isSuccess = verdictOf(response) == Verdict.SUCCESS;
    if (!hasReceipt(response)) {
      String message = responded + ", but without a handler's receipt";
      throw new OutcomeUnknownException(
          isSuccess ? message + ". " + Receipts.FIXES : message, null);
    }
    if (isSuccess && deniesSuccess(response)) {
      throw new OutcomeUnknownException(
          responded
              + ", although its handler gave no success (the header Assent-Verdict). A filter or a"
              + " gateway has changed the response",
          null);
    }
  }

  private static String bodyOf(HttpResponse<String> response) {
    return response.body().replaceFirst("^\\uFEFF", "");
  }

  private static Verdict verdictOf(HttpResponse<String> response) {
    String header = String.join(",", response.headers().allValues("Content-Encoding"));
    boolean isPlain = Arrays.stream(header.split("[\\s,]+")).allMatch(NO_CODING.asMatchPredicate());
    String body = response.body();
    boolean isDecoded = header.isBlank() || (isPlain && !body.startsWith(GZIP_AS_TEXT));
    String type = response.headers().firstValue("Content-Type").orElse("");
    boolean isReadable = body.isEmpty() || (isDecoded && !NOT_ASCII.matcher(type).find());
    return Verdict.of(response.statusCode(), bodyOf(response).strip(), isReadable);
  }

  private static String judge(String name, HttpResponse<String> response) {
    String body = bodyOf(response);
    String message =
        name
            + " responded with "
            + response.statusCode()
            + ": "
            + Checks.cut(body.strip(), SHOWN_MAX);
    return switch (verdictOf(response)) {
      case SUCCESS -> body;
      case REFUSAL -> throw new RefusalException(message);
      case UNKNOWN -> throw new OutcomeUnknownException(message, null);
    };
  }
}
