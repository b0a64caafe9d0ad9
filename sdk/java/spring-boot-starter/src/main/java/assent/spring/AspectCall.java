package assent.spring;

import assent.handler.Handlers;
import assent.handler.InvalidPayloadException;
import assent.handler.Passage;
import java.lang.System.Logger.Level;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalInt;
import org.aopalliance.intercept.MethodInterceptor;
import org.aopalliance.intercept.MethodInvocation;
import org.springframework.cache.interceptor.CacheInterceptor;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import org.springframework.util.ReflectionUtils;

/**
 * One call of a handler whose outer aspects run around the barrier's transaction. The barrier
 * decides the outcome: what an aspect returns or refuses in place of the handler goes through it
 * too, and does so within the aspects further out, which may have chosen the database.
 */
final class AspectCall {
  private static final System.Logger LOG = System.getLogger("assent");

  private final BranchMethod handler;
  private final ProxyChain chain;
  private final Passage passage;
  private final boolean wasInTransaction = isInTransaction();
  private Object[] arguments;
  private boolean lacksActionResult;
  private boolean hasEntered;
  private boolean wasSkipped;
  private int lastAspect;
  private OptionalInt transactionAspect = OptionalInt.empty();

  /** How the barrier has last ended, or what an aspect has thrown before it. */
  private Exception failure;

  private String storedResult;

  /** The JSON of what the aspects got from the barrier. */
  private String handedResult;

  AspectCall(BranchMethod handler, ProxyChain chain, Passage passage) {
    this.handler = handler;
    this.chain = chain;
    this.passage = passage;
  }

  /** Returns the JSON of the response. */
  String serve() throws Exception {
    try {
      arguments = handler.earlyArguments(passage.call());
    } catch (InvalidPayloadException e) {
      // A repeat and an empty compensation need no payload.
      return passage.run(throwing(e));
    }
    lacksActionResult = handler.takesActionResult();
    List<Object> interceptors = new ArrayList<>();
    for (int at = 0; at < chain.outer.size(); at++) {
      int position = at;
      if (!BarrierWiring.isBookkeeping(chain.outer.get(at))) {
        interceptors.add((MethodInterceptor) next -> aroundAspect(position, next));
      }
      if (chain.outer.get(at) instanceof CacheInterceptor cache) {
        interceptors.addAll(CacheBypass.around(cache, result -> bypasses(cache, result)));
      } else {
        interceptors.add(chain.outer.get(at));
      }
    }
    interceptors.add((MethodInterceptor) this::aroundHandler);
    interceptors.addAll(chain.inner);
    Object result = chain.invoke(interceptors, arguments);
    if (failure != null) {
      throw failure;
    }
    String json = encode(result);
    return json == null || json.equals(handedResult) ? storedResult : json;
  }

  /**
   * Returns the position of an outer aspect that has begun a transaction, and so ended the call.
   */
  OptionalInt transactionAspect() {
    return transactionAspect;
  }

  /** A repeat still evicts, because the call that has committed may not have come that far. */
  private boolean bypasses(CacheInterceptor cache, Object result) {
    return wasSkipped && (handler.hasResult() && result == null || !chain.onlyEvicts(cache));
  }

  private Object aroundAspect(int position, MethodInvocation next) throws Throwable {
    checkNoTransaction();
    failure = hasEntered ? failure : null;
    lastAspect = position;
    peekActionResult(next);
    Object result;
    try {
      result = next.proceed();
    } catch (Exception e) {
      boolean refuses = e != failure && passage.isRefusal(e) && !passage.call().isSecondPhase();
      // An empty compensation has no result to give the aspect.
      if (transactionAspect.isEmpty() && (refuses || !hasEntered && lacksActionResult)) {
        return enter(throwing(e));
      }
      // An aspect further out may swallow it, and its return is then no result.
      failure = hasEntered ? failure : e;
      throw e;
    }
    return hasEntered || failure != null ? result : enter(call -> handler.checked(chain, result));
  }

  private Object aroundHandler(MethodInvocation next) throws Exception {
    checkNoTransaction();
    return enter(
        call -> {
          handler.complete(call, arguments, next.getArguments());
          try {
            return handler.checked(chain, next.proceed());
          } catch (Throwable e) {
            ReflectionUtils.rethrowException(e);
            throw new IllegalStateException(e);
          }
        });
  }

  private Object enter(Handlers.ResultHandler work) throws Exception {
    hasEntered = true;
    List<Object> returned = new ArrayList<>();
    try {
      storedResult =
          passage.run(
              call -> {
                returned.add(work.handle(call));
                return returned.get(0);
              });
      failure = null;
    } catch (Exception e) {
      failure = e;
      throw e;
    }
    wasSkipped = returned.isEmpty();
    Object result = wasSkipped ? decodeStored() : returned.get(0);
    handedResult = encode(result);
    return result;
  }

  /** A result that only its receiver can read must not fail the repeat. */
  private Object decodeStored() {
    try {
      return storedResult == null
          ? null
          : passage.codec().decode(storedResult, handler.resultType());
    } catch (IllegalArgumentException e) {
      LOG.log(Level.DEBUG, "the aspects of a repeat get no result", e);
      return null;
    }
  }

  private String encode(Object result) {
    return handler.hasResult() ? passage.codec().encode(result) : null;
  }

  /** An aspect may take the key of its lock from the action's result. */
  private void peekActionResult(MethodInvocation next) {
    if (lacksActionResult) {
      try {
        Optional<String> json = passage.peekActionResult();
        json.ifPresent(
            found ->
                handler.setActionResult(
                    type -> passage.codec().decode(found, type), arguments, next.getArguments()));
        lacksActionResult = json.isEmpty();
      } catch (RuntimeException e) {
        LOG.log(Level.DEBUG, "a later aspect may still choose the database", e);
      }
    }
  }

  private void checkNoTransaction() {
    if (transactionAspect.isPresent() || !wasInTransaction && isInTransaction()) {
      transactionAspect = OptionalInt.of(lastAspect);
      hasEntered = true;
      IllegalStateException restart =
          new IllegalStateException("the call starts again, with the barrier around this aspect");
      failure = restart;
      throw restart;
    }
  }

  private static boolean isInTransaction() {
    return TransactionSynchronizationManager.isActualTransactionActive();
  }

  private static Handlers.ResultHandler throwing(Exception e) {
    return call -> {
      throw e;
    };
  }
}
