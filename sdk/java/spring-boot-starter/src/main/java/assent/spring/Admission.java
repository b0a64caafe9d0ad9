package assent.spring;

import assent.OngoingException;
import assent.handler.Handlers;
import java.lang.reflect.Method;
import java.util.IdentityHashMap;
import java.util.Map;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import javax.sql.DataSource;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * Lets handlers take all connections of a HikariCP pool but one. A backlog of calls would otherwise
 * take the whole pool, and deadlock if a handler needs a second connection, as for REQUIRES_NEW.
 */
final class Admission {
  /** HikariCP's defaults. */
  private static final int POOL_SIZE = 10;

  private static final long WAIT_SECONDS_MAX = 30;

  private final Map<DataSource, Semaphore> permits = new IdentityHashMap<>();

  Handlers.Wiring limit(DataSource pool, Handlers.Wiring wiring) {
    Method size = ClassUtils.getMethodIfAvailable(pool.getClass(), "getMaximumPoolSize");
    if (size == null || !(ReflectionUtils.invokeMethod(size, pool) instanceof Integer max)) {
      return wiring;
    }
    // Before its first connection, an older pool reports -1 for its default.
    int count = Math.max(1, (max > 0 ? max : POOL_SIZE) - 1);
    Semaphore free = permits.computeIfAbsent(pool, none -> new Semaphore(count, true));
    return passage -> {
      if (!free.tryAcquire(WAIT_SECONDS_MAX, TimeUnit.SECONDS)) {
        throw new OngoingException("other calls hold the connections of the handler's pool");
      }
      try {
        return wiring.serve(passage);
      } finally {
        free.release();
      }
    };
  }
}
