package assent.internal;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/** One HTTP exchange, bounded in time and size. */
public final class Http {
  private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(3);

  private Http() {}

  /** No response has arrived. The message has no URL, whose query may hold a secret. */
  public static final class Lost extends Exception {
    private static final long serialVersionUID = 1L;
    private final boolean mayHaveArrived;

    Lost(String message, boolean mayHaveArrived) {
      super(message);
      this.mayHaveArrived = mayHaveArrived;
    }

    public boolean mayHaveArrived() {
      return mayHaveArrived;
    }
  }

  public static HttpClient newClient() {
    return newBuilder().build();
  }

  public static HttpClient.Builder newBuilder() {
    return HttpClient.newBuilder()
        .version(HttpClient.Version.HTTP_1_1)
        .connectTimeout(CONNECT_TIMEOUT);
  }

  public static URI url(String text, String name) {
    URI url = URI.create(URI.create(Checks.text(text, name)).toASCIIString());
    Checks.require(
        ("http".equals(url.getScheme()) || "https".equals(url.getScheme()))
            && url.getHost() != null
            && url.getUserInfo() == null
            && url.getFragment() == null,
        name + " must be an HTTP URL without a user or a fragment");
    return url;
  }

  public static String escape(String value) {
    return URLEncoder.encode(value, StandardCharsets.UTF_8);
  }

  /** Unlike the timeout of a request, {@code timeout} also covers the response's body. */
  public static HttpResponse<String> send(
      HttpClient client, HttpRequest request, Duration timeout, int bytesMax) throws Lost {
    if (Thread.currentThread().isInterrupted()) {
      throw new Lost("the thread was interrupted", false);
    }
    CompletableFuture<HttpResponse<String>> response =
        client.sendAsync(request, info -> new LimitedBody(bytesMax));
    try {
      return response.get(timeout.toNanos(), TimeUnit.NANOSECONDS);
    } catch (ExecutionException e) {
      Throwable cause = e.getCause();
      throw new Lost(
          "got no response: " + cause,
          !(cause instanceof ConnectException || cause instanceof HttpConnectTimeoutException));
    } catch (TimeoutException e) {
      throw new Lost("did not respond within " + timeout.toMillis() + " ms", true);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new Lost("the thread was interrupted", true);
    } finally {
      response.cancel(true);
    }
  }

  private static final class LimitedBody implements HttpResponse.BodySubscriber<String> {
    private final CompletableFuture<String> text = new CompletableFuture<>();
    private final ByteArrayOutputStream bytes = new ByteArrayOutputStream();
    private final int bytesMax;
    private Flow.Subscription subscription;

    LimitedBody(int bytesMax) {
      this.bytesMax = bytesMax;
    }

    @Override
    public CompletionStage<String> getBody() {
      return text;
    }

    @Override
    public void onSubscribe(Flow.Subscription given) {
      subscription = given;
      given.request(Long.MAX_VALUE);
    }

    @Override
    public void onNext(List<ByteBuffer> buffers) {
      for (ByteBuffer buffer : buffers) {
        if (buffer.remaining() > bytesMax - bytes.size()) {
          onError(new IOException("the body has more than " + bytesMax + " bytes"));
          subscription.cancel();
          return;
        }
        byte[] chunk = new byte[buffer.remaining()];
        buffer.get(chunk);
        bytes.writeBytes(chunk);
      }
    }

    @Override
    public void onError(Throwable error) {
      text.completeExceptionally(error);
    }

    @Override
    public void onComplete() {
      text.complete(bytes.toString(StandardCharsets.UTF_8));
    }
  }
}
