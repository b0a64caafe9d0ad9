package assent.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.CharBuffer;
import java.util.HexFormat;
import org.jose4j.lang.HashUtil;

/** Derives names that are stored, and the same in every SDK. So their forms never change. */
public final class Names {
  public static final String SIGNAL = "[A-Za-z][\\w.:-]{0,99}";

  private static final int GID_PREFIX_BYTES = 64;
  private static final int DIGEST_BYTES = 16;
  private static final int READABLE_CHARS_MAX = 25;

  private Names() {}

  public static String derivedGid(String gid, String... parts) {
    // The encoder stops before the first character that does not fit.
    CharBuffer prefix = CharBuffer.wrap(gid);
    UTF_8.newEncoder().encode(prefix, ByteBuffer.allocate(GID_PREFIX_BYTES), true);
    return prefix.flip() + "-" + digestOf((gid + "\0" + String.join("\0", parts)).getBytes(UTF_8));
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
