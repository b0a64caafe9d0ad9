package assent.conformance;

import assent.AssentClient;
import assent.EffectsRemainException;
import assent.Failure;
import assent.Idempotency;
import assent.Message;
import assent.OutcomeRule;
import assent.RefusalException;
import assent.RolledBackException;
import assent.Saga;
import assent.Step;
import assent.Tcc;
import assent.TransactionBuilder;
import com.fasterxml.jackson.databind.JsonNode;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** The commands that start sagas, TCCs and messages. */
final class Patterns {
  static final Duration WAIT = Duration.ofMinutes(2);

  private Patterns() {}

  static void ifPresent(JsonNode parent, String field, Consumer<JsonNode> use) {
    if (parent.hasNonNull(field) && !parent.get(field).toString().equals("false")) {
      use.accept(parent.get(field));
    }
  }

  static void forEach(JsonNode object, BiConsumer<String, JsonNode> use) {
    object.properties().forEach(entry -> use.accept(entry.getKey(), entry.getValue()));
  }

  static <B extends TransactionBuilder<B>> B withOptions(B builder, JsonNode given) {
    ifPresent(given, "name", name -> builder.name(name.asText()));
    if (given.has("requireReceipt")) {
      builder.requireReceipt(given.get("requireReceipt").asBoolean());
    }
    ifPresent(given, "waitResult", yes -> builder.waitForBranches());
    ifPresent(given, "concurrencyKey", key -> builder.concurrencyKey(key.asText()));
    ifPresent(given, "refusesIfHeld", yes -> builder.rejectIfKeyHeld());
    ifPresent(given, "timeoutMs", ms -> builder.timeout(Duration.ofMillis(ms.asLong())));
    ifPresent(
        given, "retryIntervalMs", ms -> builder.retryInterval(Duration.ofMillis(ms.asLong())));
    forEach(given.path("labels"), (key, value) -> builder.label(key, value.asText()));
    forEach(given.path("headers"), (name, value) -> builder.header(name, value.asText()));
    return builder;
  }

  static Object saga(AssentClient client, JsonNode given) {
    Saga saga = withOptions(client.saga(given.get("gid").asText()), given);
    ifPresent(given, "concurrent", yes -> saga.concurrent());
    ifPresent(given, "retryLimit", limit -> saga.retryLimit(limit.asInt()));
    given.get("steps").forEach(step -> saga.add(stepOf(step)));
    if (!given.path("run").asBoolean()) {
      saga.submit();
      return null;
    }
    return endOf(() -> saga.run(WAIT));
  }

  static Object endOf(Runnable awaitSuccess) {
    try {
      awaitSuccess.run();
      return Map.of("status", "succeeded");
    } catch (RolledBackException e) {
      Failure why = e.failure();
      return Map.of(
          "status",
          "rolled-back",
          "refusal",
          Map.of("step", why.step(), "status", why.responseStatus(), "body", why.responseBody()));
    } catch (EffectsRemainException e) {
      return Map.of("status", "stopped");
    }
  }

  private static Step stepOf(JsonNode given) {
    Step action = Step.of(given.get("action").asText(), given.get("payload"));
    String undo = given.get("compensate").asText();
    Step step = undo.isEmpty() ? action.withoutCompensation() : action.compensate(undo);
    ifPresent(given, "name", name -> step.name(name.asText()));
    if (given.has("requireReceipt")) {
      step.requireReceipt(given.get("requireReceipt").asBoolean());
    }
    given.path("after").forEach(name -> step.after(name.asText()));
    forEach(
        given.path("inputs"),
        (field, input) ->
            step.input(field, input.get("step").asText(), input.get("path").asText()));
    forEach(
        given.path("compensateInputs"),
        (field, path) -> step.compensateInput(field, path.asText()));
    ifPresent(
        given,
        "outcome",
        rule ->
            step.outcome(
                OutcomeRule.create()
                    .success(statuses(rule.get("success")))
                    .refusal(statuses(rule.get("failure")))));
    ifPresent(
        given,
        "idempotency",
        options -> {
          Idempotency key = Idempotency.key().refusedBy(statuses(given.get("refusedBy")));
          ifPresent(options, "header", header -> key.header(header.asText()));
          step.idempotency(key);
          if (!given.has("unproven")) {
            OutcomeRule any2xx = OutcomeRule.create().successOnAny2xx();
            if (!given.has("outcome")) {
              step.outcome(any2xx);
            }
            if (!undo.isEmpty()) {
              step.compensateOutcome(any2xx);
            }
          }
        });
    return step;
  }

  private static int[] statuses(JsonNode list) {
    return list == null ? new int[0] : Main.JSON.convertValue(list, int[].class);
  }

  static Object tcc(AssentClient client, JsonNode given) {
    return withOptions(client.tcc(given.get("gid").asText()), given)
        .run(
            tries -> {
              List<Object> responses = new ArrayList<>();
              for (JsonNode one : given.get("branches")) {
                try {
                  Tcc.Branch branch =
                      new Tcc.Branch(
                          one.get("try").asText(),
                          one.get("confirm").asText(),
                          one.get("cancel").asText(),
                          one.get("payload"));
                  responses.add(
                      one.has("barrier")
                          ? tries.call(branch.usesBarrier(), Object.class)
                          : tries.call(branch, Object.class));
                } catch (RuntimeException e) {
                  if (!given.path("ignoresErrors").asBoolean()) {
                    throw e;
                  }
                }
              }
              if (given.has("fail")) {
                throw new RefusalException(given.get("fail").asText());
              }
              return responses;
            });
  }

  static Object message(AssentClient client, JsonNode given) {
    Message message = withOptions(client.message(given.get("gid").asText()), given);
    ifPresent(given, "delayMs", ms -> message.delay(Duration.ofMillis(ms.asLong())));
    given
        .get("steps")
        .forEach(step -> message.add(step.get("action").asText(), step.get("payload")));
    message.submit();
    return null;
  }
}
