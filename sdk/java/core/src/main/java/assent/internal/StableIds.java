package assent.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Keeps the ids of what a handler starts or signals the same in every attempt of its call. */
public final class StableIds {
  private static final Pattern DIGITS = Pattern.compile("\\d+");

  private static final Pattern WHOLE_UUID =
      Pattern.compile(
          "\\p{XDigit}{8}(?:-\\p{XDigit}{4}){3}-\\p{XDigit}{12}"
              + "|(?<!\\p{XDigit})\\p{XDigit}{32}(?!\\p{XDigit})");
  private static final Pattern UUID_PREFIX =
      Pattern.compile("(?<!\\p{XDigit})\\p{XDigit}{8}(?!\\p{XDigit}|(?:-\\p{XDigit}{4}){3})");

  /**
   * What may vary in a gid: a run of digits. A UUID and a time of day count as a whole, because
   * their runs can be as short as counters.
   */
  private static final Pattern VARIABLE =
      Pattern.compile(WHOLE_UUID.pattern() + "|\\d\\d:\\d\\d:\\d\\d(?!\\d)|\\d+");

  /** The v begins a word, unlike that of {@code inv17}. */
  private static final Pattern VERSION =
      Pattern.compile("(?:(?<![A-Za-z])[vV]|(?<=[a-z])V)\\d{1,2}(?!\\d)");

  private static final int COUNTER_DIGITS_MAX = 2;

  private final String gid;
  private final String branch;
  private final Set<String> known = new HashSet<>();
  private final Set<String> uuidPrefixes = new HashSet<>();
  private final Map<String, Integer> signals = new HashMap<>();
  private byte[] unread;

  public StableIds(String gid, String branchId, String op, byte[] payload) {
    this.gid = gid;
    branch = gid + "\n" + branchId + "\n" + op;
    unread = payload;
  }

  /** Fails a handler that starts a transaction whose gid does not come from its call. */
  public static void checkGid(String started) {
    check(
        started,
        "the gid %s has %s, which is not from the call, so a retry may start another transaction."
            + " Build it from the Call or its payload, or use sendOnCommit."
            + " If it is the same in every attempt, call stableGid()");
  }

  /** Fails a handler that sends a signal whose id does not come from its call. */
  public static void checkSignalId(String id) {
    check(
        id,
        "the signal id %s has %s, which is not from the call, so a retry may send another signal."
            + " Build it from the Call or its payload. If it is the same in every attempt, such as"
            + " the id of an existing row, call stableIds() on the signal");
  }

  private static void check(String id, String message) {
    Attempt attempt = Attempt.current();
    String part = attempt == null || attempt.ids == null ? null : attempt.ids.unknownIn(id);
    if (part != null) {
      RuntimeException mistake = new IllegalStateException(message.formatted(id, part));
      if (attempt.fail(mistake)) {
        throw mistake;
      }
    }
  }

  /** Returns whether this thread works for a handler, which a retry may run again. */
  public static boolean isInCall() {
    Attempt attempt = Attempt.current();
    return attempt != null && attempt.ids != null;
  }

  /** Returns an id for a repeatable signal. It is random only outside a handler. */
  public static String ofSignal(String workflow, String name) {
    Attempt attempt = Attempt.current();
    return attempt == null || attempt.ids == null
        ? UUID.randomUUID().toString()
        : attempt.ids.nextId(workflow + "\n" + name);
  }

  /** Takes more text that every attempt gets. */
  public synchronized void allow(String text) {
    variablesIn(text).forEach(known::add);
    WHOLE_UUID.matcher(text).results().forEach(id -> uuidPrefixes.add(id.group().substring(0, 8)));
    // The short runs of a UUID would match the id of a new row.
    String rest = WHOLE_UUID.matcher(text).replaceAll(" ");
    DIGITS.matcher(rest).results().map(MatchResult::group).forEach(known::add);
  }

  private synchronized String unknownIn(String started) {
    if (unread != null) {
      String payload = new String(unread, UTF_8);
      unread = null;
      // Parsing removes escapes, but may change the form of a number.
      Stream.of(branch, payload, Json.parse(payload).toString()).forEach(this::allow);
    }
    boolean hasGid = started.contains(gid);
    String part = unknownIn(started, hasGid);
    // The digits of the call's gid may touch others, as in gid + branchId.
    return part != null && hasGid && unknownIn(started.replace(gid, " "), true) == null
        ? null
        : part;
  }

  private String unknownIn(String text, boolean hasGid) {
    String rest =
        UUID_PREFIX.matcher(text).replaceAll(id -> uuidPrefixes.contains(id.group()) ? " " : "$0");
    List<String> parts = variablesIn(VERSION.matcher(rest).replaceAll(" ")).toList();
    int longest = parts.stream().filter(known::contains).mapToInt(String::length).max().orElse(0);
    int counterDigits = hasGid ? COUNTER_DIGITS_MAX : Math.min(COUNTER_DIGITS_MAX, longest - 1);
    return parts.stream()
        .filter(part -> !known.contains(part) && part.length() > counterDigits)
        .findFirst()
        .orElse(null);
  }

  private synchronized String nextId(String signal) {
    String name = branch + "\n" + signal + "\n" + signals.merge(signal, 1, Integer::sum);
    return UUID.nameUUIDFromBytes(name.getBytes(UTF_8)).toString();
  }

  private static Stream<String> variablesIn(String text) {
    return VARIABLE
        .matcher(text)
        .results()
        .map(part -> part.group().replace("-", "").toLowerCase(Locale.ROOT));
  }
}
