package assent.spring;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import assent.AssentClient;
import assent.internal.Json;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.core.NestedExceptionUtils;
import org.springframework.core.env.MapPropertySource;
import org.springframework.http.ResponseEntity;
import org.springframework.scheduling.annotation.Async;
import org.springframework.transaction.annotation.Propagation;
import org.springframework.transaction.annotation.Transactional;
import org.springframework.validation.annotation.Validated;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;

/** What would be misread at a call stops the application's start. */
class StartupTest {
  static class Reads {
    @BranchHandler(value = "/a", barrier = false)
    void handle() {}
  }

  static class ReturnsEntity {
    @BranchHandler("/a")
    ResponseEntity<String> handle() {
      return ResponseEntity.status(409).build();
    }
  }

  static class ReturnsFalse {
    @BranchHandler("/a")
    boolean handle() {
      return false;
    }
  }

  static class ReturnsFuture {
    @BranchHandler("/a")
    CompletableFuture<String> handle() {
      return new CompletableFuture<>();
    }
  }

  static class RunsLater {
    @BranchHandler("/a")
    @Async
    void handle() {}
  }

  static class IsMapped {
    @BranchHandler("/a")
    @PostMapping("/b")
    void handle() {}
  }

  static class TakesParameter {
    @BranchHandler("/a")
    void handle(@RequestParam String gid) {}
  }

  static class LacksValidator {
    @BranchHandler("/a")
    void handle(@Validated String payload) {}
  }

  static class LeavesTransaction {
    @BranchHandler("/a")
    @Transactional(propagation = Propagation.REQUIRES_NEW)
    void handle() {}
  }

  static Stream<Arguments> mistakes() {
    return Stream.of(
        Arguments.of(ReturnsEntity.class, "every return is a success"),
        Arguments.of(ReturnsFalse.class, "every return is a success"),
        Arguments.of(ReturnsFuture.class, "before it returns"),
        Arguments.of(RunsLater.class, "@Async"),
        Arguments.of(IsMapped.class, "request mapping"),
        Arguments.of(TakesParameter.class, "only one payload"),
        Arguments.of(LacksValidator.class, "spring-boot-starter-validation"),
        Arguments.of(LeavesTransaction.class, "propagation"));
  }

  @ParameterizedTest
  @MethodSource
  void mistakes(Class<?> handler, String message) {
    expectFailure(handler, Map.of("assent.signature.verify", "false"), message);
  }

  @Test
  void everyPropertyHasMetadata() throws IOException {
    Path file = Path.of("src/main/resources/META-INF/spring-configuration-metadata.json");
    assertEquals(
        namesIn(AssentProperties.class, "assent").sorted().toList(),
        Json.parse(Files.readString(file)).findValuesAsText("name").stream()
            .filter(name -> name.startsWith("assent."))
            .sorted()
            .toList());
  }

  private static Stream<String> namesIn(Class<?> type, String name) {
    return type.isRecord()
        ? Stream.of(type.getRecordComponents())
            .flatMap(one -> namesIn(one.getType(), name + "." + one.getName()))
        : Stream.of(name.replaceAll("[A-Z]", "-$0").toLowerCase(Locale.ROOT));
  }

  @Test
  void signaturesAreRequiredByDefault() {
    expectFailure(Reads.class, Map.of(), "handlers serve only signed calls");
  }

  @Test
  void aMisspelledPropertyIsNotIgnored() {
    expectFailure(
        Reads.class,
        Map.of("assent.signature.verify", "false", "assent.barier.table", "b"),
        "assent.barier.table");
  }

  @Test
  void settingsThatWorkAgainstTheStarterGetAWarning() {
    try (AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext()) {
      Map<String, Object> properties =
          Map.of(
              "assent.without-receipts", "http://mail", "assent.endpoints", "http://127.0.0.1:1");
      context
          .getEnvironment()
          .getPropertySources()
          .addFirst(new MapPropertySource("test", properties));
      context.register(AssentAutoConfiguration.class);
      context.refresh();
      Supplier<String> warnings =
          () ->
              StartupWarnings.of(
                      context.getBeanFactory(), context.getBean(AssentProperties.class), true)
                  .toString();
      assertEquals("[]", warnings.get());
      context.registerBean("openEntityManagerInViewInterceptor", Object.class);
      context.registerBean("own", AssentClient.class);
      assertTrue(warnings.get().matches(".*open-in-view=false.*your own AssentClient.*"));
    }
  }

  private static void expectFailure(
      Class<?> handler, Map<String, Object> properties, String message) {
    try (AnnotationConfigApplicationContext context = new AnnotationConfigApplicationContext()) {
      context
          .getEnvironment()
          .getPropertySources()
          .addFirst(new MapPropertySource("test", properties));
      context.register(AssentAutoConfiguration.class, handler);
      RuntimeException e =
          assertThrows(
              RuntimeException.class,
              () -> {
                context.refresh();
                new Routes(context.getBeanFactory(), context.getBean(AssentProperties.class))
                    .find();
              });
      String cause = NestedExceptionUtils.getMostSpecificCause(e).getMessage();
      assertTrue(cause.contains(message), cause);
    }
  }
}
