package assent.spring.agent;

import java.lang.ref.ReferenceQueue;
import java.lang.ref.WeakReference;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.UnaryOperator;

/** A read takes no lock, so the scheduler of virtual threads cannot block on it. */
final class WeakIdentityMap<V> {
  private final Map<Key, V> entries = new ConcurrentHashMap<>();
  private final ReferenceQueue<Object> collected = new ReferenceQueue<>();

  V get(Object key) {
    return entries.isEmpty() ? null : entries.get(new Key(key, null));
  }

  /** Is atomic. Null stands for no entry. */
  V update(Object key, UnaryOperator<V> change) {
    for (Object stale = collected.poll(); stale != null; stale = collected.poll()) {
      entries.remove(stale);
    }
    return entries.compute(new Key(key, collected), (same, value) -> change.apply(value));
  }

  private static final class Key extends WeakReference<Object> {
    private final int hash;

    Key(Object key, ReferenceQueue<Object> queue) {
      super(key, queue);
      hash = System.identityHashCode(key);
    }

    @Override
    public int hashCode() {
      return hash;
    }

    @Override
    public boolean equals(Object other) {
      Object key = get();
      return other == this || key != null && other instanceof Key that && that.refersTo(key);
    }
  }
}
