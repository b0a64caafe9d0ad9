package assent.spring;

import assent.AssentClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.health.contributor.Health;
import org.springframework.boot.health.contributor.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Conditional;
import org.springframework.context.annotation.Configuration;

/** The health indicator in the API of Spring Boot 4. */
@Configuration(proxyBeanMethods = false)
@ConditionalOnClass(name = "org.springframework.boot.health.contributor.HealthIndicator")
@Conditional(ClusterHealth.class)
class Boot4Health {
  @Bean
  @ConditionalOnMissingBean(name = "assentHealthIndicator")
  HealthIndicator assentHealthIndicator(ObjectProvider<AssentClient> clients) {
    return () -> Health.status(ClusterHealth.statusOf(clients)).build();
  }
}
