package assent.internal;

import java.util.List;
import java.util.regex.Pattern;

/** What the client and the test kit share about receipts (docs/internals/protocol.md §10.7). */
public final class Receipts {
  public static final String FIXES =
      "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier."
          + " Otherwise list the service in assent.without-receipts, or in the client's"
          + " withoutReceipts";

  private static final int PREFIXES_MAX = 32;
  private static final int PREFIX_CHARS_MAX = 256;

  /**
   * A bare scheme would match every service, and a pattern or a list none. A scheme is optional,
   * because gRPC URLs have none.
   */
  private static final Pattern INVALID_PREFIX =
      Pattern.compile("(?U)^([A-Za-z][A-Za-z0-9+.-]*:/*)?$|^/|[\\s,*]");

  private Receipts() {}

  public static List<String> checkPrefixes(List<String> prefixes) {
    Checks.require(
        prefixes.size() <= PREFIXES_MAX
            && prefixes.stream()
                .allMatch(
                    one -> !INVALID_PREFIX.matcher(one).find() && one.length() <= PREFIX_CHARS_MAX),
        ("withoutReceipts takes at most %d URL prefixes of 1 to %d characters, each with a host,"
                + " and without whitespace, commas or *")
            .formatted(PREFIXES_MAX, PREFIX_CHARS_MAX));
    return List.copyOf(prefixes);
  }

  /** A prefix ends at a boundary, so {@code http://mail} does not cover {@code http://mailbox}. */
  public static boolean isListed(List<String> prefixes, String url) {
    return prefixes.stream()
        .anyMatch(
            one ->
                url.equals(one)
                    || url.startsWith(one.endsWith("/") ? one : one + "/")
                    || url.startsWith(one + "?"));
  }
}
