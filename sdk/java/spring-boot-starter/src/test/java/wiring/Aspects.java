package wiring;

import assent.RefusalException;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import org.aspectj.lang.ProceedingJoinPoint;
import org.aspectj.lang.annotation.Around;
import org.aspectj.lang.annotation.Aspect;
import org.aspectj.lang.annotation.Before;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.core.annotation.Order;
import org.springframework.stereotype.Component;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;
import org.springframework.util.function.ThrowingSupplier;

/** The aspects of {@link Hotel}. They note when they run, and whether in a transaction. */
final class Aspects {
  static final List<String> HOOKS = new CopyOnWriteArrayList<>();

  @Retention(RetentionPolicy.RUNTIME)
  @interface Locked {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface LockedByBill {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface Audited {}

  @Retention(RetentionPolicy.RUNTIME)
  @interface InTemplate {}

  private Aspects() {}

  static void note(String hook) {
    HOOKS.add(
        hook + (TransactionSynchronizationManager.isActualTransactionActive() ? " inside" : ""));
  }

  /** It is ordered outside the transaction, as lock and retry libraries order theirs. */
  @Aspect
  @Component
  @Order(0)
  static class Outer {
    @Around("@annotation(wiring.Aspects.Locked) && args(stay)")
    Object lock(ProceedingJoinPoint point, Hotel.Stay stay) throws Throwable {
      note("lock");
      try {
        return switch (stay.act()) {
          case "veto" -> throw new RefusalException("closed");
          case "cached" -> new Hotel.Bill(stay.guest(), 1);
          case "discount" -> new Hotel.Bill(((Hotel.Bill) point.proceed()).guest(), 400);
          case "swallow" -> point.proceed(new Object[] {new Hotel.Stay(stay.hotel(), "", "fail")});
          default -> point.proceed();
        };
      } catch (ArithmeticException e) {
        note("retry or give up");
        return switch (stay.act()) {
          case "retry" -> point.proceed();
          case "translate" -> throw new RefusalException("sold out");
          case "swallow", "busy" -> null;
          default -> throw e;
        };
      } finally {
        note("unlock");
      }
    }

    @Before("@annotation(wiring.Aspects.LockedByBill) && args(*, bill)")
    void lockByBill(Hotel.Bill bill) {
      note("lock " + bill.cents());
    }
  }

  @Aspect
  @Component
  @Order(1)
  static class Template {
    @Autowired TransactionTemplate transactions;

    @Around("@annotation(wiring.Aspects.InTemplate)")
    Object transact(ProceedingJoinPoint point) {
      ThrowingSupplier<Object> work =
          () -> {
            try {
              return point.proceed();
            } catch (Exception e) {
              throw e;
            } catch (Throwable e) {
              throw new IllegalStateException(e);
            }
          };
      return transactions.execute(status -> work.get());
    }
  }

  /** It fails before the barrier, as a lock does that is not granted in time. */
  @Aspect
  @Component
  @Order(2)
  static class Limit {
    @Before("@annotation(wiring.Aspects.Locked) && args(stay)")
    void admit(Hotel.Stay stay) {
      if (stay.act().equals("busy")) {
        throw new ArithmeticException("busy");
      }
    }
  }

  /** Without an order, it runs inside the transaction. */
  @Aspect
  @Component
  static class Inner {
    @Before("@annotation(wiring.Aspects.Audited)")
    void audit() {
      note("audit");
    }
  }
}
