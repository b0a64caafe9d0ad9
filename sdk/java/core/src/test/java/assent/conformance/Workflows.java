package assent.conformance;

import assent.AssentClient;
import assent.Progress;
import assent.RepeatableSignal;
import assent.Signal;
import assent.Workflow;
import assent.WorkflowHandle;
import assent.WorkflowStart;
import assent.WorkflowStatus;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Instant;
import java.util.Locale;
import java.util.UUID;

/** The commands of a workflow's handle. */
final class Workflows {
  private final AssentClient client;
  private final JsonNode definitions;

  Workflows(AssentClient client, JsonNode definitions) {
    this.client = client;
    this.definitions = definitions;
  }

  WorkflowStart<Object, Object> startOf(JsonNode given) {
    WorkflowStart<Object, Object> start =
        client.workflow(workflowOf(given), given.get("gid").asText());
    Patterns.withOptions(start, definitionOf(given));
    Patterns.withOptions(start, given);
    Patterns.ifPresent(definitionOf(given), "onTimeout", cancel -> start.allOrNothing(false));
    return given.has("queue")
        ? start.queue(given.get("queue").asText())
        : start.callback(given.get("callback").asText());
  }

  private static Workflow<Object, Object> workflowOf(JsonNode given) {
    return new Workflow<>(given.get("workflow").asText(), Object.class, Object.class);
  }

  private JsonNode definitionOf(JsonNode given) {
    ObjectNode definition = Main.JSON.createObjectNode();
    for (JsonNode one : definitions) {
      if (one.get("name").equals(given.get("workflow"))) {
        definition.setAll((ObjectNode) one);
        definition.remove("name");
      }
    }
    return definition;
  }

  Object execute(String command, JsonNode given) {
    WorkflowHandle<Object> handle = client.handle(workflowOf(given), given.get("gid").asText());
    switch (command) {
      case "start", "signalWithStart" -> {
        WorkflowStart<Object, Object> start = startOf(given);
        JsonNode input = given.get("input");
        if (!given.has("signal")) {
          start.start(input);
        } else if (isRepeatable(given)) {
          start.signalWithStart(input, repeatableOf(given), given.get("data"), idOf(given));
        } else {
          start.signalWithStart(input, signalOf(given), given.get("data"));
        }
        return null;
      }
      case "signal" -> {
        if (isRepeatable(given)) {
          handle.signal(repeatableOf(given), given.get("data"), idOf(given));
        } else {
          handle.signal(signalOf(given), given.get("data"));
        }
        return null;
      }
      case "tryCancel" -> {
        return handle.tryCancel(given.get("reason").asText()).name().toLowerCase(Locale.ROOT);
      }
      case "cancel" -> {
        return handle.cancel(given.get("reason").asText()).name().toLowerCase(Locale.ROOT);
      }
      case "status" -> {
        return statusOf(handle.status());
      }
      case "progress" -> {
        return given.has("equals")
            ? awaitProgress(handle, given.get("equals").asText())
            : handle.progress(Object.class).map(Progress::value).orElse(null);
      }
      case "result" -> {
        return handle.result(Patterns.WAIT);
      }
      default -> throw new UnsupportedOperationException(command);
    }
  }

  private boolean isRepeatable(JsonNode given) {
    String name = given.get("signal").asText();
    return definitionOf(given).path("signals").path(name).path("repeatable").asBoolean();
  }

  private static Signal<Object> signalOf(JsonNode given) {
    Signal<Object> signal = Signal.once(given.get("signal").asText(), Object.class);
    return given.has("key") ? signal.withKey(given.get("key").asText()) : signal;
  }

  private static RepeatableSignal<Object> repeatableOf(JsonNode given) {
    RepeatableSignal<Object> signal =
        RepeatableSignal.of(given.get("signal").asText(), Object.class);
    return given.has("key") ? signal.withKey(given.get("key").asText()) : signal;
  }

  /** Java requires an id. */
  private static String idOf(JsonNode given) {
    return given.path("id").asText(UUID.randomUUID().toString());
  }

  private static Object statusOf(WorkflowStatus status) {
    String state =
        switch (status.state()) {
          case PREPARED, RUNNING -> "running";
          case ROLLING_BACK -> "aborting";
          case SUCCEEDED -> "succeed";
          case FAILED -> "failed";
        };
    ObjectNode fields =
        Main.JSON
            .createObjectNode()
            .put("status", state)
            .put("waitingFor", status.waitingFor())
            .put("error", status.error())
            .put("generation", status.generation())
            .put("activity", status.activity())
            .put("cancelled", status.isCancelled())
            .putPOJO("committed", status.committed())
            .putPOJO("untakenSignals", status.untakenSignals());
    ArrayNode pending = fields.putArray("pending");
    for (WorkflowStatus.Pending one : status.pending()) {
      pending
          .addObject()
          .put("kind", one.kind())
          .put("name", one.name())
          .put("gid", one.gid())
          .put("untilMs", one.until().map(Instant::toEpochMilli).orElse(0L))
          .put("attempts", one.attempts())
          .put("error", one.error());
    }
    return fields;
  }

  private static Object awaitProgress(WorkflowHandle<Object> handle, String wanted) {
    Progress<Object> last = new Progress<>(null, 0);
    while (!wanted.equals(last.value())) {
      last = handle.awaitProgress(Object.class, last.version(), Patterns.WAIT).orElseThrow();
    }
    return last.value();
  }
}
