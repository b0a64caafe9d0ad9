package assent.spring;

import assent.AssentClient;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.springframework.beans.factory.annotation.AnnotatedBeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;

/** Finds the settings of an application that work against the starter. */
final class StartupWarnings {
  private StartupWarnings() {}

  static List<String> of(
      ConfigurableListableBeanFactory beans, AssentProperties properties, boolean hasHandlers) {
    List<String> warnings = new ArrayList<>();
    boolean hasOwnClient =
        Stream.of(beans.getBeanNamesForType(AssentClient.class, true, false))
            .anyMatch(name -> !isOfStarter(beans, name));
    boolean hasClient = hasOwnClient || !properties.endpoints().isEmpty();
    if (hasHandlers && hasClient && beans.containsBean("openEntityManagerInViewInterceptor")) {
      warnings.add(
          "set spring.jpa.open-in-view=false. With it, a request that waits for a transaction keeps"
              + " its database connection, and under load none is left for the handlers");
    }
    if (hasOwnClient
        && (properties.requireReceipt() != null || !properties.withoutReceipts().isEmpty())) {
      warnings.add(
          "assent.require-receipt and assent.without-receipts do not apply to your own AssentClient"
              + " bean. Set them on its builder");
    }
    return warnings;
  }

  private static boolean isOfStarter(ConfigurableListableBeanFactory beans, String name) {
    return beans.containsBeanDefinition(name)
        && beans.getBeanDefinition(name) instanceof AnnotatedBeanDefinition definition
        && definition.getMetadata().getClassName().equals(AssentAutoConfiguration.class.getName());
  }
}
