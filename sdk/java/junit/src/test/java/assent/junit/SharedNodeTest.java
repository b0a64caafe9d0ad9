package assent.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.net.ConnectException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

class SharedNodeTest {
  /** Keeps the first URL, as a cached context of Spring does. */
  abstract static class Base {
    @RegisterExtension static final AssentNode NODE = new AssentNode();
    static final String FIRST_URL = NODE.url();
    static final Set<String> KEYS = new HashSet<>();

    static HttpRequest.Builder to(String path) {
      return HttpRequest.newBuilder(URI.create(FIRST_URL + path));
    }

    static String send(HttpRequest.Builder request) throws Exception {
      var response =
          HttpClient.newHttpClient().send(request.build(), HttpResponse.BodyHandlers.ofString());
      assertEquals(200, response.statusCode(), response.body());
      return response.body();
    }

    @Test
    void reachesAnEmptyNode() throws Exception {
      KEYS.add(send(to("/v1/signing-keys")));
      // A node that knows this gid refuses other content.
      String saga =
          """
          {"gid": "same", "trans_type": "saga", "payloads": ["%s"],
           "steps": [{"action": "", "compensate": ""}]}\
          """
              .formatted(UUID.randomUUID());
      send(to("/api/dtmsvr/submit").POST(HttpRequest.BodyPublishers.ofString(saga)));
    }
  }

  static class First extends Base {}

  static class Second extends Base {}

  @Test
  void eachClassGetsAnEmptyNodeWithTheSameUrlAndKeys() {
    var listener = new SummaryGeneratingListener();
    var request =
        LauncherDiscoveryRequestBuilder.request()
            .selectors(selectClass(First.class), selectClass(Second.class));
    LauncherFactory.create().execute(request.build(), listener);

    var summary = listener.getSummary();
    assertEquals(List.of(), summary.getFailures().stream().map(f -> f.getException()).toList());
    assertEquals(2, summary.getTestsSucceededCount());
    assertEquals(1, Base.KEYS.size());
    assertThrows(ConnectException.class, () -> Base.send(Base.to("/readyz")));
  }

  @Test
  void aNodeWhosePortWasTakenStartsOnAnother() throws Exception {
    var node = new AssentNode();
    try {
      int port = URI.create(node.url()).getPort();
      node.close();
      try (var other = new ServerSocket(port, 1, InetAddress.getByName("127.0.0.1"))) {
        assertNotEquals(other.getLocalPort(), URI.create(node.url()).getPort());
      }
    } finally {
      node.close();
    }
  }
}
