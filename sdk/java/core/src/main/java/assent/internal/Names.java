package assent.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.CharBuffer;
import java.security.SecureRandom;
import java.util.HexFormat;
import org.jose4j.lang.HashUtil;

/** Derives names that are stored, and the same in every SDK. So their forms never change. */
public final class Names {
  public static final String SIGNAL = "[A-Za-z][\\w.:-]{0,99}";

  private static final int GID_PREFIX_BYTES = 64;
  private static final int ID_PREFIX_BYTES = 96;
  private static final int TOKEN_CHARS = 22;
  private static final String TOKEN_ALPHABET =
      "23456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz";
  private static final SecureRandom RANDOM = new SecureRandom();
  private static final int DIGEST_BYTES = 16;
  private static final int READABLE_CHARS_MAX = 25;

  private Names() {}

  public static String derivedGid(String gid, String... parts) {
    return prefixOf(gid, GID_PREFIX_BYTES)
        + "-"
        + digestOf((gid + "\0" + String.join("\0", parts)).getBytes(UTF_8));
  }

  /** Returns the gid of one attempt to send the message with this id. */
  public static String attemptGid(String id, String token) {
    return prefixOf(id, ID_PREFIX_BYTES) + "." + token;
  }

  public static String randomToken() {
    StringBuilder token = new StringBuilder();
    RANDOM
        .ints(TOKEN_CHARS, 0, TOKEN_ALPHABET.length())
        .forEach(at -> token.append(TOKEN_ALPHABET.charAt(at)));
    return token.toString();
  }

  private static String prefixOf(String text, int bytesMax) {
    // The encoder stops before the first character that does not fit.
    CharBuffer prefix = CharBuffer.wrap(text);
    UTF_8.newEncoder().encode(prefix, ByteBuffer.allocate(bytesMax), true);
    return prefix.flip().toString();
  }

  /** Encodes a key that a name cannot hold as the workers' {@code stepName} does. */
  public static String keyedSignal(String name, String key) {
    String plain = name + ":" + key;
    if (plain.matches(SIGNAL)) {
      return plain;
    }
    ByteBuffer units = ByteBuffer.allocate(2 * key.length()).order(ByteOrder.LITTLE_ENDIAN);
    units.asCharBuffer().put(key);
    StringBuilder readable = new StringBuilder();
    key.chars()
        .limit(READABLE_CHARS_MAX)
        .forEach(unit -> readable.append(Character.toString(unit).replaceAll("[^\\w.-]", "_")));
    return name + ":" + readable + ":" + digestOf(units.array());
  }

  private static String digestOf(byte[] input) {
    return HexFormat.of()
        .formatHex(HashUtil.getMessageDigest("SHA-256").digest(input), 0, DIGEST_BYTES);
  }
}
