package assent.spring;

import assent.AssentClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.context.annotation.Condition;
import org.springframework.context.annotation.ConditionContext;
import org.springframework.core.type.AnnotatedTypeMetadata;

/** Whether the application has a health indicator for the cluster, and what that says. */
final class ClusterHealth implements Condition {
  /** Unlike DOWN, this leaves the overall status alone, which many use as their liveness probe. */
  static String statusOf(ObjectProvider<AssentClient> clients) {
    return clients.stream().allMatch(AssentClient::isAvailable) ? "UP" : "UNAVAILABLE";
  }

  @Override
  public boolean matches(ConditionContext context, AnnotatedTypeMetadata metadata) {
    Binder settings = Binder.get(context.getEnvironment());
    boolean byDefault =
        settings.bind("management.health.defaults.enabled", Boolean.class).orElse(true);
    return settings.bind("management.health.assent.enabled", Boolean.class).orElse(byDefault)
        && settings.bind("assent.endpoints", String[].class).orElse(new String[0]).length > 0;
  }
}
