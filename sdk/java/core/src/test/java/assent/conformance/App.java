package assent.conformance;

import static java.nio.charset.StandardCharsets.UTF_8;

import assent.AssentClient;
import assent.Databases;
import assent.JsonCodec;
import assent.Message;
import assent.OngoingException;
import assent.RefusalException;
import assent.SagaHandle;
import assent.Sent;
import assent.WorkflowHandle;
import assent.handler.Barrier;
import assent.handler.Call;
import assent.handler.Endpoint;
import assent.handler.Handlers;
import assent.signature.Keys;
import assent.signature.Verifier;
import com.fasterxml.jackson.databind.JsonNode;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.SQLException;
import java.time.Duration;
import java.util.Collections;
import java.util.List;

/** One deployment: a client and the handlers. */
final class App {
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

  private final String handlerUrl;
  private final AssentClient client;
  private final Workflows workflows;
  private final Handlers handlers;
  private final Barrier barrier;

  private record Ids(String gid, String type, String branch, String op) {
    static Ids of(Call call) {
      return new Ids(call.gid(), call.transType(), call.branchId(), call.op());
    }
  }

  App(JsonNode deployment) throws SQLException {
    String[] endpoints = Main.JSON.convertValue(deployment.get("endpoints"), String[].class);
    AssentClient.Builder builder = AssentClient.builder(endpoints);
    Patterns.ifPresent(
        deployment,
        "withoutReceipts",
        list -> builder.withoutReceipts(List.of(Main.JSON.convertValue(list, String[].class))));
    Patterns.ifPresent(
        deployment, "totalTimeoutMs", ms -> builder.totalTimeout(Duration.ofMillis(ms.asLong())));
    Patterns.ifPresent(deployment, "signingKeysFile", file -> builder.signingKeys(keysIn(file)));
    client = builder.build();
    handlerUrl = deployment.get("handlerUrl").asText();
    workflows = new Workflows(client, deployment.get("workflows"));
    handlers =
        deployment.has("signature")
            ? Handlers.verifiedBy(verifierOf(deployment.get("signature")))
            : Handlers.unverified();
    barrier =
        deployment.has("database")
            ? Barrier.of(Databases.poolAt(deployment.get("database").asText()))
            : null;
  }

  Endpoint route(String name) {
    return switch (name) {
      case "plain" ->
          handlers.handleWithoutBarrier(call -> runCode(Ids.of(call), call.payload(Object.class)));
      case "result" ->
          handlers.handleWithoutBarrier(
              call -> workflows.execute("result", call.payload(JsonNode.class)));
      case "call" ->
          handlers.handle(
              barrier,
              call -> business(call.connection(), Ids.of(call), call.payload(Object.class)));
      case "remember" ->
          handlers.handleWithResult(
              barrier,
              call -> business(call.connection(), Ids.of(call), call.payload(Object.class)));
      case "undo" ->
          handlers.handle(
              barrier,
              call -> business(call.connection(), Ids.of(call), call.actionResult(Object.class)));
      case "send-on-commit" -> handlers.handle(barrier, this::sendOnCommitWithin);
      case "check-back" -> handlers.checkBack(barrier);
      default -> throw new UnsupportedOperationException(name);
    };
  }

  Object execute(String command, JsonNode given) throws Exception {
    return switch (command) {
      case "saga" -> Patterns.saga(client, given);
      case "tcc" -> Patterns.tcc(client, given);
      case "message" -> Patterns.message(client, given);
      case "sendOnCommit" -> sendOnCommit(given);
      case "sagaOnCommit" -> sagaOnCommit(given);
      case "workflowOnCommit" -> workflowOnCommit(given);
      case "prune" ->
          client
              .pruneBarrier(barrier, given.get("clusterId").asText())
              .olderThan(Duration.ofDays(1))
              .run()
              .deletedRows();
      default -> workflows.execute(command, given);
    };
  }

  private Object sendOnCommit(JsonNode given) throws Exception {
    Sent<Message> sent =
        Patterns.withOptions(client.message(given.get("id").asText()), given)
            .sendOnCommit(
                barrier,
                given.get("checkBack").asText(),
                (connection, message) ->
                    message.add(
                        given.get("action").asText(), save(connection, message.gid(), given)));
    return sent.isRepeat() ? "repeated" : "done";
  }

  private Object sagaOnCommit(JsonNode given) throws Exception {
    SagaHandle handle =
        Patterns.withOptions(client.saga(given.get("gid").asText()), given)
            .startOnCommit(
                barrier,
                given.get("checkBack").asText(),
                (connection, saga) -> {
                  Object payload = save(connection, saga.gid(), given);
                  for (JsonNode step : given.get("steps")) {
                    saga.add(step.get("action").asText(), step.get("compensate").asText(), payload);
                  }
                });
    return given.path("run").asBoolean()
        ? Patterns.endOf(() -> handle.awaitSuccess(Patterns.WAIT))
        : null;
  }

  private Object workflowOnCommit(JsonNode given) throws Exception {
    WorkflowHandle<Object> handle =
        workflows
            .startOf(given)
            .startOnCommit(
                barrier,
                given.get("checkBack").asText(),
                connection -> save(connection, given.get("gid").asText(), given));
    return given.path("run").asBoolean() ? handle.result(Patterns.WAIT) : null;
  }

  private Object save(Connection connection, String id, JsonNode given) throws Exception {
    return business(connection, new Ids(id, "msg", "00", "msg"), given.get("argument"));
  }

  private void sendOnCommitWithin(Call call) throws Exception {
    JsonNode given = call.payload(JsonNode.class);
    client
        .message(given.path("id").asText(call.deriveGid("message")))
        .sendOnCommit(
            barrier,
            given.get("checkBack").asText(),
            (connection, message) ->
                message.add(
                    given.get("action").asText(), business(connection, Ids.of(call), given)));
  }

  private Object business(Connection connection, Ids ids, Object argument) throws Exception {
    try (PreparedStatement insert =
        connection.prepareStatement("INSERT INTO effect (gid, op) VALUES (?, ?)")) {
      insert.setString(1, ids.gid());
      insert.setString(2, ids.op());
      insert.executeUpdate();
    }
    return runCode(ids, argument);
  }

  private Object runCode(Ids ids, Object argument) throws Exception {
    String query =
        "?gid=%s&trans_type=%s&branch_id=%s&op=%s"
            .formatted(
                URLEncoder.encode(ids.gid(), UTF_8),
                ids.type(),
                URLEncoder.encode(ids.branch(), UTF_8),
                ids.op());
    String report = JsonCodec.jackson().encode(Collections.singletonMap("argument", argument));
    HttpRequest request =
        HttpRequest.newBuilder(URI.create(handlerUrl + query))
            .POST(HttpRequest.BodyPublishers.ofString(report))
            .build();
    JsonNode instruction =
        Main.JSON.readTree(HTTP.send(request, HttpResponse.BodyHandlers.ofString()).body());
    if (instruction.has("fail")) {
      throw new RefusalException(instruction.get("fail").asText());
    }
    if (instruction.has("ongoing")) {
      throw new OngoingException(instruction.get("ongoing").asText());
    }
    if (instruction.has("throw")) {
      throw new Exception(instruction.get("throw").asText());
    }
    return instruction.get("return");
  }

  private static Verifier verifierOf(JsonNode given) {
    Verifier.Builder verifier =
        Verifier.builder()
            .audience(given.get("audience").asText())
            .clusterKeys(keysIn(given.get("keysFile")));
    Patterns.forEach(
        given.path("workerKeysFiles"), (worker, file) -> verifier.workerKeys(worker, keysIn(file)));
    given.path("callers").forEach(caller -> verifier.caller(caller.asText()));
    return (given.has("callers") ? verifier : verifier.anyCaller()).build();
  }

  private static Keys keysIn(JsonNode file) {
    return Keys.file(Path.of(file.asText()));
  }
}
