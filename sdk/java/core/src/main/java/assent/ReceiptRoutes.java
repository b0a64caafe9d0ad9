package assent;

import java.net.URI;
import java.util.LinkedHashSet;
import java.util.Set;

/**
 * The routes that have sent this client a receipt. A route is a URL with its query, which may
 * choose the service. The routes that were used last are kept. It is thread-safe.
 */
final class ReceiptRoutes {
  static final int ROUTES_MAX = 1_024;

  /** In the order of their last use. */
  private final Set<String> routes = new LinkedHashSet<>();

  synchronized void add(URI url) {
    String route = url.toString();
    routes.remove(route);
    routes.add(route);
    if (routes.size() > ROUTES_MAX) {
      routes.remove(routes.iterator().next());
    }
  }

  synchronized boolean has(URI url) {
    String route = url.toString();
    return routes.remove(route) && routes.add(route);
  }
}
