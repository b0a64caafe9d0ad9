package assent.handler;

import assent.internal.Checks;
import assent.signature.SignatureRejectedException;
import assent.signature.SignedCall;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;

/** A request that was accepted, with the branch that it names. */
record Incoming(Request request, Branch branch, List<String> callers, byte[] body) {
  private static final List<String> IDS = List.of("gid", "trans_type", "branch_id", "op");

  /** {@code signed} is null if calls are not verified. */
  static Incoming of(Request request, SignedCall signed, byte[] body)
      throws SignatureRejectedException {
    Map<String, List<String>> query = queryOf(request.target());
    List<String> ids = new ArrayList<>();
    if (signed != null) {
      signed.checkBody(body);
      // A step with an idempotency key has its branch only in the signature.
      ids.addAll(List.of(signed.gid(), signed.transType(), signed.branchId(), signed.op()));
    } else {
      IDS.forEach(name -> ids.add(first(query, name)));
    }
    for (int at = 0; at < IDS.size(); at++) {
      boolean isOne =
          query.getOrDefault(IDS.get(at), List.of()).stream().allMatch(ids.get(at)::equals);
      if (!isOne && signed != null) {
        throw new SignatureRejectedException(
            "the URL has another " + IDS.get(at) + " than the signature");
      }
      Checks.require(isOne && !ids.get(at).isEmpty(), "the query needs exactly one " + IDS.get(at));
    }
    String recorded = first(query, "barrier_ids");
    Branch branch =
        new Branch(
            ids.get(0),
            ids.get(1),
            ids.get(2),
            ids.get(3),
            recorded.isEmpty() ? List.of() : List.of(recorded.split("\\.")),
            first(query, "barrier_pivot").equals("1"),
            first(query, "barrier_retried").equals("1"),
            first(query, "barrier_reused").equals("1"),
            first(query, "cleanup_outcome").equals("none"),
            first(query, "barrier_db"));
    return new Incoming(request, branch, signed == null ? List.of() : signed.callers(), body);
  }

  Map<String, String> traceHeaders() {
    Map<String, String> found = new HashMap<>();
    for (String name : List.of("traceparent", "tracestate")) {
      String value = request.headers().apply(name);
      if (value != null && value.matches("[ -~]{1,512}")) {
        found.put(name, value);
      }
    }
    return Map.copyOf(found);
  }

  private static String first(Map<String, List<String>> query, String name) {
    return query.getOrDefault(name, List.of("")).get(0);
  }

  private static Map<String, List<String>> queryOf(String target) {
    Map<String, List<String>> query = new HashMap<>();
    int start = target.indexOf('?');
    for (String pair : (start < 0 ? "" : target.substring(start + 1)).split("&")) {
      String[] parts = pair.split("=", 2);
      query
          .computeIfAbsent(decode(parts[0]), name -> new ArrayList<>())
          .add(parts.length == 2 ? decode(parts[1]) : "");
    }
    return query;
  }

  /** Keeps a stray %, which the URL's own parameters may have. */
  private static String decode(String text) {
    return URLDecoder.decode(text.replaceAll("%(?!\\p{XDigit}{2})", "%25"), StandardCharsets.UTF_8);
  }
}
