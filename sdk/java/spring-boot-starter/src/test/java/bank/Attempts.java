package bank;

import assent.internal.Http;
import assent.internal.Json;
import assent.junit.AssentNode;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.List;

/** Finds the attempts of a message on commit as an operator does, by the prefix of their gids. */
public final class Attempts {
  private Attempts() {}

  public static List<String> of(AssentNode node, String id)
      throws IOException, InterruptedException {
    URI url = URI.create(node.url() + "/v1/transactions?gidPrefix=" + Http.escape(id + "."));
    String body =
        Http.newClient()
            .send(HttpRequest.newBuilder(url).build(), HttpResponse.BodyHandlers.ofString())
            .body();
    return Json.list(Json.parse(body).path("transactions"), one -> one.path("gid").asText());
  }
}
