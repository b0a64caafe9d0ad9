package assent.internal;

import assent.JsonCodec;
import com.fasterxml.jackson.databind.JsonNode;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Pattern;

/**
 * Finds values that JSON would change silently, and throws an IllegalArgumentException that names
 * the field. A class that cannot be read passes, because its reader fails or has another class.
 */
public final class Values {
  private static final Pattern MASK =
      Pattern.compile("\"(?:\\*{3,}|[<\\[]?redacted[>\\]]?)\"", Pattern.CASE_INSENSITIVE);

  private final JsonCodec codec;

  private Values(JsonCodec codec) {
    this.codec = codec;
  }

  /** Encodes a value that is read with other classes, as by a provider or in another language. */
  public static String encode(JsonCodec codec, Object value, String what) {
    String json = codec.encode(value);
    if (MASK.matcher(json).find()) {
      new Values(codec).checkParts(value, what, false);
    }
    return json;
  }

  /** Encodes a payload. {@code isForHandler} says that its reader may share its classes. */
  public static String encodePayload(JsonCodec codec, Object payload, boolean isForHandler) {
    if (!isForHandler) {
      return encode(codec, payload, "payload");
    }
    String json = codec.encode(payload);
    new Values(codec).checkParts(payload, "payload", true);
    return json;
  }

  /** Checks a stored result, which stays intact, so that a deploy with another type can read it. */
  public static void checkStored(JsonCodec codec, String json, Type type) {
    Values values = new Values(codec);
    values.checkUnmasked(json, type, "result");
    values.checkUnconverted(json, type, "result");
  }

  /** A map or a list has no declared members, so each is checked by its own class. */
  private void checkParts(Object value, String path, boolean sharesClasses) {
    if (value instanceof Map<?, ?> map) {
      map.forEach((key, member) -> checkParts(member, path + "." + key, sharesClasses));
    } else if (value instanceof Collection<?> items) {
      items.forEach(item -> checkParts(item, path + "[]", sharesClasses));
    } else if (value != null && !isOfJdk(value.getClass())) {
      String json = write(value);
      if (json == null) {
        return;
      }
      checkUnmasked(json, value.getClass(), path);
      if (sharesClasses) {
        Object read = read(json, value.getClass());
        checkClasses(value, read, path, Collections.newSetFromMap(new IdentityHashMap<>()));
        checkUnconverted(json, value.getClass(), path);
      }
    }
  }

  /** Unlike text that looks like a mask, a secret is also written as one if it has other text. */
  private void checkUnmasked(String json, Type type, String root) {
    if (!MASK.matcher(json).find()) {
      return;
    }
    var probed = leavesOf(reread(MASK.matcher(json).replaceAll("\"probe\""), type));
    leavesOf(json)
        .forEach(
            (path, leaves) ->
                Checks.require(
                    !hasMask(leaves) || !hasMask(probed.getOrDefault(path, List.of())),
                    root
                        + path
                        + " is a secret that is written as a mask. Leave it out of the class, and"
                        + " look it up where it is needed"));
  }

  /** A value that changes only once is being normalized. */
  private void checkUnconverted(String json, Type type, String root) {
    String once = reread(json, type);
    if (once == null || once.equals(json)) {
      return;
    }
    var first = leavesOf(once);
    var second = leavesOf(reread(once, type));
    // A getter that tells the time also differs for the same text.
    var firstAgain = leavesOf(reread(json, type));
    leavesOf(json)
        .forEach(
            (path, written) -> {
              List<String> read = first.getOrDefault(path, written);
              Checks.require(
                  read.equals(written)
                      || read.equals(second.getOrDefault(path, read))
                      || !read.equals(firstAgain.get(path)),
                  root
                      + path
                      + " changes whenever it is read. Move the conversion out of the constructor"
                      + " or the deserializer, or add a serializer that undoes it");
            });
  }

  private static void checkClasses(Object written, Object read, String path, Set<Object> seen) {
    if (written == null || read == null || !seen.add(read)) {
      return;
    }
    if (written instanceof Object[] array && read instanceof Object[] readArray) {
      checkClasses(Arrays.asList(array), Arrays.asList(readArray), path, seen);
    } else if (written instanceof List<?> items && read instanceof List<?> readItems) {
      Iterator<?> others = readItems.iterator();
      items.forEach(
          item -> checkClasses(item, others.hasNext() ? others.next() : null, path + "[]", seen));
    } else if (written instanceof Map<?, ?> map && read instanceof Map<?, ?> readMap) {
      Map<String, Object> others = new TreeMap<>();
      readMap.forEach((key, member) -> others.put(String.valueOf(key), member));
      map.forEach(
          (key, member) ->
              checkClasses(member, others.get(String.valueOf(key)), path + "." + key, seen));
    } else if (read.getClass().isInstance(written) && !isOfJdk(read.getClass())) {
      Class<?> type = written.getClass();
      Checks.require(
          type == read.getClass() || isGenerated(type),
          path
              + " would come back as "
              + read.getClass().getSimpleName()
              + " instead of "
              + type.getSimpleName()
              + ". Declare the subclass there, or give the base class @JsonTypeInfo");
      for (Field field : fieldsOf(read.getClass())) {
        try {
          checkClasses(field.get(written), field.get(read), path + "." + field.getName(), seen);
        } catch (IllegalAccessException e) {
          throw new IllegalStateException(e);
        }
      }
    }
  }

  private static List<Field> fieldsOf(Class<?> type) {
    List<Field> fields = new ArrayList<>();
    for (Class<?> owner = type; !isOfJdk(owner); owner = owner.getSuperclass()) {
      for (Field field : owner.getDeclaredFields()) {
        boolean isState = (field.getModifiers() & (Modifier.STATIC | Modifier.TRANSIENT)) == 0;
        if (isState && field.trySetAccessible()) {
          fields.add(field);
        }
      }
    }
    return fields;
  }

  private static boolean isOfJdk(Class<?> type) {
    return type.getName().startsWith("java.");
  }

  /** A proxy of Spring or Hibernate stands for its base class. */
  private static boolean isGenerated(Class<?> type) {
    String name = type.getName();
    return type.isAnonymousClass() || name.contains("$$") || name.contains("$HibernateProxy");
  }

  private Object read(String json, Type type) {
    try {
      return codec.decode(json, type);
    } catch (RuntimeException e) {
      return null;
    }
  }

  /** Returns what a reader would write again, or null if there is nothing. */
  private String reread(String json, Type type) {
    return write(read(json, type));
  }

  /** Returns null if that fails, as for a stream that the payload's own JSON has used up. */
  private String write(Object value) {
    try {
      return value == null ? null : codec.encode(value);
    } catch (RuntimeException e) {
      return null;
    }
  }

  private static boolean hasMask(List<String> leaves) {
    return leaves.stream().anyMatch(MASK.asMatchPredicate());
  }

  /** The items of an array share a path, because a set may be written in another order. */
  private static Map<String, List<String>> leavesOf(String json) {
    Map<String, List<String>> leaves = new TreeMap<>();
    if (json != null) {
      addLeaves(Json.parse(json), "", leaves);
    }
    leaves.values().forEach(Collections::sort);
    return leaves;
  }

  private static void addLeaves(JsonNode node, String path, Map<String, List<String>> leaves) {
    if (node.isObject()) {
      node.properties()
          .forEach(one -> addLeaves(one.getValue(), path + "." + one.getKey(), leaves));
    } else if (node.isArray()) {
      node.forEach(item -> addLeaves(item, path + "[]", leaves));
    } else {
      leaves.computeIfAbsent(path, unused -> new ArrayList<>()).add(node.toString());
    }
  }
}
