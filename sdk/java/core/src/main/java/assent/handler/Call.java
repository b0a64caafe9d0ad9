package assent.handler;

import assent.JsonCodec;
import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Names;
import assent.internal.Values;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.charset.CharacterCodingException;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.function.Supplier;

/** One call of a handler. It is valid until the handler returns. */
public final class Call {
  private final Incoming incoming;
  private final JsonCodec codec;
  private final Attempt attempt = Attempt.current();
  private volatile Connection connection;
  private volatile Supplier<String> actionResult;

  Call(Incoming incoming, JsonCodec codec) {
    this.incoming = incoming;
    this.codec = codec;
  }

  void enter(Connection ofBarrier, Supplier<String> storedResult) {
    connection = ofBarrier;
    actionResult = storedResult;
  }

  public String gid() {
    return incoming.branch().gid();
  }

  /** Returns {@code saga}, {@code tcc}, {@code msg} or {@code workflow}. */
  public String transType() {
    return incoming.branch().transType();
  }

  public String branchId() {
    return incoming.branch().id();
  }

  /**
   * Returns {@code action}, {@code compensate}, {@code rollback}, {@code try}, {@code confirm} or
   * {@code cancel}.
   */
  public String op() {
    return incoming.branch().op();
  }

  /**
   * Returns a gid for a transaction that the handler starts. It is the same in every attempt and
   * every SDK, and differs for each call and name.
   */
  public String deriveGid(String name) {
    String derived = Names.derivedGid(gid(), branchId(), op(), Checks.text(name, "name"));
    attempt.gidPrefixes.add(derived);
    return derived;
  }

  /** Returns the call's W3C {@code traceparent} and {@code tracestate}, if it has them. */
  public Map<String, String> traceHeaders() {
    return attempt.traceHeaders;
  }

  /**
   * Returns an executor whose tasks start transactions and send signals as the handler's own thread
   * does. They are not in the barrier's transaction.
   */
  public Executor executor(Executor target) {
    return task ->
        target.execute(
            () ->
                Attempt.with(
                    attempt,
                    () -> {
                      task.run();
                      return null;
                    }));
  }

  /**
   * Tells a workflow's cleanup whether steps remain or may remain, as after a payout. It is false
   * only if the cluster has stated that nothing remains.
   */
  public boolean effectsRemain() {
    return !incoming.branch().isAllUndone();
  }

  /** Returns whether it follows an action or a try, and so must succeed in the end. */
  public boolean isSecondPhase() {
    return incoming.branch().undoes() || op().equals("confirm");
  }

  /** Returns the signed names of those who have had the call made, with the creator first. */
  public List<String> callers() {
    return incoming.callers();
  }

  /** Returns a header of the request. Headers are not signed. */
  public Optional<String> header(String name) {
    return Optional.ofNullable(incoming.request().headers().apply(name));
  }

  /** Returns the connection of the barrier's transaction. Writes on any other are not covered. */
  public Connection connection() {
    checkBarrier();
    return connection;
  }

  /**
   * Returns the payload, which is null only for the type {@code Object}.
   *
   * @throws InvalidPayloadException if it is missing, or does not fit
   */
  @SuppressWarnings("unchecked")
  public <T> T payload(Class<T> type) {
    return (T) payload((Type) type);
  }

  /** Is {@link #payload(Class)} for a generic type. */
  public Object payload(Type type) {
    Object payload;
    try {
      String text =
          StandardCharsets.UTF_8
              .newDecoder()
              .decode(ByteBuffer.wrap(incoming.body()))
              .toString()
              .replaceFirst("^\\uFEFF", "");
      payload = text.isBlank() ? null : codec.decode(text, type);
    } catch (CharacterCodingException e) {
      throw new InvalidPayloadException("it is not UTF-8", e);
    } catch (IllegalArgumentException e) {
      throw new InvalidPayloadException(e.getMessage(), e);
    }
    if (payload == null && type != Object.class) {
      throw new InvalidPayloadException("it is missing", null);
    }
    return payload;
  }

  /** Returns, in a compensation, what the handler of its action has returned. */
  @SuppressWarnings("unchecked")
  public <T> T actionResult(Class<T> type) {
    return (T) actionResult((Type) type);
  }

  /** Is {@link #actionResult(Class)} for a generic type. */
  public Object actionResult(Type type) {
    checkBarrier();
    String json = actionResult.get();
    Object result = codec.decode(json, type);
    Values.checkStored(codec, json, type);
    if (attempt.probe != null) {
      attempt.probe.actionResult = result;
    }
    return result;
  }

  private void checkBarrier() {
    if (connection == null) {
      throw new IllegalStateException(
          "this handler has no barrier, or its transaction has not begun");
    }
  }
}
