package assent.handler;

import assent.AlreadyCommittedException;
import assent.AssentException;
import assent.JsonCodec;
import assent.OngoingException;
import assent.OutcomeUnknownException;
import assent.RefusalException;
import assent.RolledBackException;
import assent.internal.Attempt;
import assent.internal.Checks;
import assent.internal.Probe;
import assent.signature.SignatureRejectedException;
import assent.signature.SignedCall;
import assent.signature.Signer;
import assent.signature.Verifier;
import java.lang.System.Logger.Level;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.Stream;

/**
 * Makes endpoints that verify a call's signature, and run a handler in one transaction with the
 * barrier's rows. It is immutable.
 *
 * <p>A handler that returns commits, and responds with 200. Any exception rolls it back. A {@link
 * RefusalException} or {@link RolledBackException} responds with 409, which rolls the global
 * transaction back. After any other, the cluster retries the call.
 */
public final class Handlers {
  private static final System.Logger LOG = System.getLogger("assent");
  private static final Set<String> METHODS = Set.of("GET", "POST", "PUT", "PATCH", "DELETE");
  private static final int CAUSES_MAX = 32;

  /** The cluster's default limit for a transaction. */
  private static final int BODY_BYTES_MAX = 4 << 20;

  /** A handler without a result. */
  @FunctionalInterface
  public interface Handler {
    void handle(Call call) throws Exception;
  }

  /** A handler whose result is sent as JSON. */
  @FunctionalInterface
  public interface ResultHandler {
    Object handle(Call call) throws Exception;
  }

  /** What a framework runs around the barrier. It returns the JSON of the response, or null. */
  @FunctionalInterface
  public interface Wiring {
    String serve(Passage passage) throws Exception;
  }

  private final Verifier verifier;
  private final JsonCodec codec;
  private final Consumer<Throwable> onError;

  private Handlers(Verifier verifier, JsonCodec codec, Consumer<Throwable> onError) {
    this.verifier = verifier;
    this.codec = codec;
    this.onError = onError;
  }

  public static Handlers verifiedBy(Verifier verifier) {
    return new Handlers(Objects.requireNonNull(verifier), JsonCodec.jackson(), e -> {});
  }

  /** Authenticates nobody: anybody who reaches an endpoint can have a refund made. */
  public static Handlers unverified() {
    return new Handlers(null, JsonCodec.jackson(), e -> {});
  }

  public Handlers withCodec(JsonCodec value) {
    return new Handlers(verifier, Objects.requireNonNull(value), onError);
  }

  /** Adds a listener for the errors that are logged and retried. It must not throw. */
  public Handlers onError(Consumer<Throwable> listener) {
    return new Handlers(verifier, codec, onError.andThen(listener));
  }

  /**
   * The handler is skipped for a repeat, an empty compensation and an action that comes too late.
   * The response to an action or a try whose compensation is on record is a refusal, so that a
   * transaction which reuses a forgotten gid rolls back.
   */
  public Endpoint handle(Barrier barrier, Handler handler) {
    return handleWithin(
        barrier,
        false,
        passage ->
            passage.run(
                call -> {
                  handler.handle(call);
                  return null;
                }));
  }

  /**
   * Is {@link #handle}, and stores the result, as JSON of up to 1 MiB. Every repeat gets it, and so
   * does the compensation, from {@link Call#actionResult}. An action that comes too late is
   * refused.
   */
  public Endpoint handleWithResult(Barrier barrier, ResultHandler handler) {
    return handleWithin(barrier, true, passage -> passage.run(handler));
  }

  /**
   * Runs the handler for every call, without a transaction. That is only for one that is safe to
   * repeat, as when it only reads. Its compensation cannot use a barrier either.
   */
  public Endpoint handleWithoutBarrier(ResultHandler handler) {
    return endpoint(
        false,
        incoming -> {
          try {
            Object result = handler.handle(new Call(incoming, codec));
            String json = codec.encode(result);
            // With this receipt, a barrier in the compensation fails instead of skipping it.
            return Response.success(json).withReceipt(true);
          } catch (Throwable e) {
            return failed(incoming, e).withReceipt(false);
          }
        });
  }

  /**
   * Serves the check-back of messages and starts. While their transaction is open, it responds with
   * 425.
   */
  public Endpoint checkBack(Barrier barrier) {
    return endpoint(
        true,
        incoming -> {
          try {
            Checks.require(
                incoming.branch().op().equals(Branch.MESSAGE), "this URL serves only check-backs");
            Response response =
                barrier.checkBackBriefly(incoming.branch())
                    ? Response.success(null)
                    : Response.error(409, "the local transaction has not committed");
            return response.withReceipt(false);
          } catch (Throwable e) {
            return failed(incoming, e);
          }
        });
  }

  /**
   * Is for integrations with frameworks. The wiring may return only if its last {@link Passage#run}
   * has, and must throw a refusal from within that method.
   */
  public Endpoint handleWithin(Barrier barrier, boolean hasResult, Wiring wiring) {
    Objects.requireNonNull(barrier);
    return endpoint(
        true,
        incoming -> {
          Passage passage = new Passage(barrier, incoming, hasResult, codec);
          try {
            Checks.require(
                !incoming.branch().op().equals(Branch.MESSAGE), "this URL serves no check-backs");
            String result = wiring.serve(passage);
            // Only the response changes: an aspect could catch a refusal, and pay in another way.
            Response response =
                passage.isCompensated()
                    ? Response.error(
                        409, incoming.branch() + " was compensated under this gid before")
                    : Response.success(result);
            return response.withReceipt(true);
          } catch (Throwable e) {
            return passage
                .storedRefusal()
                .map(refusal -> Response.error(409, refusal.getMessage()).withReceipt(true))
                .orElseGet(() -> failed(incoming, e).withReceipt(false));
          }
        });
  }

  private Response failed(Incoming incoming, Throwable e) {
    if (isRefusal(e)) {
      return Response.error(409, e.getMessage());
    }
    if (e instanceof OngoingException) {
      return Response.error(425, e.getMessage());
    }
    // The advice comes first, because "assent stuck" shows only the beginning.
    String advice = adviceOn(incoming.branch(), e);
    LOG.log(Level.ERROR, advice + incoming.branch() + " has failed, and will be retried", e);
    onError.accept(e);
    return Response.error(e instanceof InvalidPayloadException ? 400 : 500, advice + e);
  }

  /** Any exception may be meant as a decline, such as a framework's for the status 409. */
  private static String adviceOn(Branch branch, Throwable e) {
    if (causesOf(e).anyMatch(RefusalException.class::isInstance)) {
      return "a refusal counts only if it is thrown as it is, and is certain: ";
    }
    boolean isOfSdk = e instanceof BarrierException || e instanceof AssentException;
    return branch.hasFinalRefusal() && !isOfSdk
        ? "not declined, because only a RefusalException declines: "
        : "";
  }

  /**
   * A wrapped refusal does not count, because the wrapper may also stand for other work, such as
   * another thread's.
   */
  static boolean isRefusal(Throwable e) {
    return (e instanceof RefusalException || e instanceof RolledBackException)
        && causesOf(e)
            .noneMatch(
                cause ->
                    cause instanceof OutcomeUnknownException
                        || cause instanceof AlreadyCommittedException);
  }

  private static Stream<Throwable> causesOf(Throwable e) {
    return Stream.iterate(e, Objects::nonNull, Throwable::getCause).limit(CAUSES_MAX);
  }

  private Endpoint endpoint(boolean hasBarrier, Function<Incoming, Response> serve) {
    return request -> {
      if (!METHODS.contains(request.method())) {
        return Response.error(405, "a handler does not take " + request.method());
      }
      Incoming incoming;
      try {
        SignedCall signed =
            verifier == null
                ? null
                : verifier.verify(
                    request.headers().apply(Signer.HEADER), request.method(), request.target());
        byte[] body = request.body().readNBytes(BODY_BYTES_MAX + 1);
        if (body.length > BODY_BYTES_MAX) {
          return Response.error(413, "the body has more than " + BODY_BYTES_MAX + " bytes");
        }
        incoming = Incoming.of(request, signed, body);
      } catch (SignatureRejectedException e) {
        return Response.error(401, e.getMessage()).withHeader("WWW-Authenticate", Signer.HEADER);
      } catch (IllegalArgumentException e) {
        return Response.error(400, e.getMessage());
      }
      Branch branch = incoming.branch();
      return new Attempt(hasBarrier, incoming.traceHeaders(), Probe.of(branch.gid()))
          .serve(branch.gid(), branch.id(), () -> serve.apply(incoming));
    };
  }
}
