package assent.junit;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;

import java.net.ConnectException;
import java.net.Socket;
import java.net.URI;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;

class SharedNodeTest {
  /** Keeps the first URL, as a cached context of Spring does. */
  abstract static class Base {
    @RegisterExtension static final AssentNode NODE = new AssentNode();
    static final URI FIRST_URL = URI.create(NODE.url());

    static void connect() throws Exception {
      new Socket(FIRST_URL.getHost(), FIRST_URL.getPort()).close();
    }

    @Test
    void reachesTheNode() throws Exception {
      connect();
    }
  }

  static class First extends Base {}

  static class Second extends Base {}

  @Test
  void theNodeServesEveryClassAndEndsWithTheRun() {
    var listener = new SummaryGeneratingListener();
    var request =
        LauncherDiscoveryRequestBuilder.request()
            .selectors(selectClass(First.class), selectClass(Second.class));
    LauncherFactory.create().execute(request.build(), listener);

    var summary = listener.getSummary();
    assertEquals(List.of(), summary.getFailures().stream().map(f -> f.getException()).toList());
    assertEquals(2, summary.getTestsSucceededCount());
    assertThrows(ConnectException.class, Base::connect);
  }
}
