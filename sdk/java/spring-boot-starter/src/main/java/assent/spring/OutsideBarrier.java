package assent.spring;

import assent.internal.Attempt;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Supplier;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.transaction.event.TransactionalEventListener;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.transaction.support.TransactionTemplate;

/**
 * Suspends the barrier's transaction. The work is repeated with every retry, and no refusal undoes
 * it. The transactional listeners of its events still follow the barrier's transaction.
 *
 * @deprecated Call the work directly. For a write that must outlast a rollback, use {@code
 *     REQUIRES_NEW}.
 */
@Deprecated
public final class OutsideBarrier {
  private OutsideBarrier() {}

  public static void run(Runnable work) {
    get(
        () -> {
          work.run();
          return null;
        });
  }

  public static <T> T get(Supplier<T> work) {
    SpringSession session = SpringSession.current();
    if (session == null) {
      return Attempt.with(null, work::get);
    }
    TransactionTemplate suspending = new TransactionTemplate(session.transactions.manager);
    suspending.setPropagationBehavior(TransactionDefinition.PROPAGATION_NOT_SUPPORTED);
    List<TransactionSynchronization> listeners = new ArrayList<>();
    try {
      return suspending.execute(none -> collectListeners(work, listeners));
    } finally {
      listeners.forEach(TransactionSynchronizationManager::registerSynchronization);
    }
  }

  /** Without an active transaction, Spring would silently skip them. */
  private static <T> T collectListeners(
      Supplier<T> work, List<TransactionSynchronization> listeners) {
    if (!TransactionSynchronizationManager.isSynchronizationActive()) {
      return Attempt.with(null, work::get);
    }
    TransactionSynchronizationManager.setActualTransactionActive(true);
    try {
      return Attempt.with(null, work::get);
    } finally {
      TransactionSynchronizationManager.setActualTransactionActive(false);
      List<TransactionSynchronization> all =
          TransactionSynchronizationManager.getSynchronizations();
      TransactionSynchronizationManager.clearSynchronization();
      TransactionSynchronizationManager.initSynchronization();
      for (TransactionSynchronization one : all) {
        if (one.getClass().getPackage().equals(TransactionalEventListener.class.getPackage())) {
          listeners.add(one);
        } else {
          TransactionSynchronizationManager.registerSynchronization(one);
        }
      }
    }
  }
}
