package assent.spring;

import assent.AssentClient;
import assent.JsonCodec;
import assent.handler.Barrier;
import assent.handler.Handlers;
import assent.internal.Http;
import assent.signature.Keys;
import assent.signature.Verifier;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.net.http.HttpClient;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.springframework.aop.Advisor;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanDefinition;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnWebApplication;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.ssl.SslBundles;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.context.annotation.Import;
import org.springframework.context.annotation.Lazy;
import org.springframework.context.annotation.Role;
import org.springframework.transaction.PlatformTransactionManager;
import org.springframework.transaction.TransactionDefinition;
import org.springframework.util.Assert;
import org.springframework.util.ClassUtils;
import org.springframework.web.HttpRequestHandler;
import org.springframework.web.servlet.HandlerInterceptor;
import org.springframework.web.servlet.handler.SimpleUrlHandlerMapping;

/** Its beans are lazy, so an application needs only the properties of those that it uses. */
@AutoConfiguration
@EnableConfigurationProperties(AssentProperties.class)
@Import({Boot3Health.class, Boot4Health.class})
public class AssentAutoConfiguration {
  static final String CHECK_BACK_PATH = "/assent/check-back";

  @Bean
  @Lazy
  @ConditionalOnMissingBean
  JsonCodec assentJsonCodec(BeanFactory beans) {
    boolean hasJackson3 =
        ClassUtils.isPresent(
            "tools.jackson.databind.json.JsonMapper",
            AssentAutoConfiguration.class.getClassLoader());
    JsonCodec codec = hasJackson3 ? Jackson3Codec.of(beans) : null;
    if (codec != null) {
      return codec;
    }
    ObjectMapper mapper = beans.getBeanProvider(ObjectMapper.class).getIfAvailable();
    return mapper == null ? JsonCodec.jackson() : JsonCodec.jackson(mapper);
  }

  @Bean
  @Lazy
  @ConditionalOnMissingBean
  AssentClient assentClient(AssentProperties properties, JsonCodec codec, BeanFactory beans) {
    Assert.state(
        !properties.endpoints().isEmpty(), "set assent.endpoints to the URLs of the nodes");
    Assert.state(
        properties.token() == null || properties.tokenFile() == null,
        "set either assent.token or assent.token-file");
    AssentClient.Builder client =
        AssentClient.builder(properties.endpoints())
            .codec(codec)
            .withoutReceipts(properties.withoutReceipts())
            .observer(Observations.ofClient(beans));
    Optional.ofNullable(properties.requireReceipt()).ifPresent(client::requireReceipt);
    clusterHttpOf(properties, beans).ifPresent(client::clusterHttpClient);
    Optional.ofNullable(properties.token()).ifPresent(client::token);
    Optional.ofNullable(properties.tokenFile()).map(Path::of).ifPresent(client::tokenFile);
    Optional.ofNullable(properties.signingKeysFile())
        .map(Path::of)
        .map(Keys::file)
        .ifPresent(client::signingKeys);
    Optional.ofNullable(properties.attemptTimeout()).ifPresent(client::attemptTimeout);
    Optional.ofNullable(properties.totalTimeout()).ifPresent(client::totalTimeout);
    Optional.ofNullable(properties.callTimeout()).ifPresent(client::callTimeout);
    return client.build();
  }

  private static Optional<HttpClient> clusterHttpOf(
      AssentProperties properties, BeanFactory beans) {
    return Optional.ofNullable(properties.sslBundle())
        .map(name -> beans.getBean(SslBundles.class).getBundle(name).createSslContext())
        .map(tls -> Http.newBuilder().sslContext(tls).build());
  }

  @Bean
  @Lazy
  @ConditionalOnMissingBean
  Handlers assentHandlers(AssentProperties properties, JsonCodec codec, BeanFactory beans) {
    AssentProperties.Signature signature = properties.signature();
    if (!signature.verify()) {
      return Handlers.unverified().withCodec(codec);
    }
    Verifier.Builder verifier = Verifier.builder().strippedPrefix(signature.strippedPrefix());
    signature.audience().forEach(verifier::audience);
    signature.callers().forEach(verifier::caller);
    signature
        .workerKeysFiles()
        .forEach((worker, file) -> verifier.workerKeys(worker, Keys.file(Path.of(file))));
    Optional.ofNullable(signature.keysFile())
        .map(Path::of)
        .map(Keys::file)
        .ifPresent(verifier::clusterKeys);
    if (!signature.keysUrls().isEmpty()) {
      verifier.clusterKeys(
          Keys.urls(
              signature.keysUrls(), clusterHttpOf(properties, beans).orElseGet(Http::newClient)));
    }
    if (signature.anyCaller()) {
      verifier.anyCaller();
    }
    try {
      return Handlers.verifiedBy(verifier.build()).withCodec(codec);
    } catch (IllegalArgumentException e) {
      throw new IllegalStateException(
          "handlers serve only signed calls. Under assent.signature, set audience, keys-file or"
              + " keys-urls, and callers or any-caller: "
              + e.getMessage());
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnClass(name = "org.springframework.jdbc.datasource.ConnectionHolder")
  static class Database {
    @Bean
    @Role(BeanDefinition.ROLE_INFRASTRUCTURE)
    static Advisor assentJoiningAdvisor() {
      return new JoiningAdvisor();
    }

    @Bean
    @Lazy
    Barrier assentBarrier(AssentProperties properties, PlatformTransactionManager manager) {
      return Barrier.of(new SpringTransactions(manager, TransactionDefinition.withDefaults()))
          .withTable(properties.barrier().table());
    }

    @Bean
    SmartInitializingSingleton assentBarrierTable(AssentProperties properties, BeanFactory beans) {
      return () -> {
        if (properties.barrier().createTable()) {
          beans.getBean("assentBarrier", Barrier.class).createTable();
        }
      };
    }

    @Bean
    @Lazy
    TransactionalMessages assentMessages(AssentProperties properties, BeanFactory beans) {
      String url = properties.checkBackUrl();
      Assert.state(
          url != null && url.endsWith(CHECK_BACK_PATH),
          "set assent.check-back-url to the URL at which the cluster reaches "
              + CHECK_BACK_PATH
              + " of this application");
      return new TransactionalMessages(beans.getBean("assentBarrier", Barrier.class), url);
    }
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnWebApplication(type = ConditionalOnWebApplication.Type.SERVLET)
  @ConditionalOnClass(name = "org.springframework.web.servlet.DispatcherServlet")
  static class Web {
    /** It comes before the application's controllers, which may have a pattern for all paths. */
    @Bean
    @Lazy(false)
    SimpleUrlHandlerMapping assentHandlerMapping(
        ConfigurableListableBeanFactory beans, AssentProperties properties) {
      Map<String, HttpRequestHandler> routes = new Routes(beans, properties).find();
      for (String warning : StartupWarnings.of(beans, properties, !routes.isEmpty())) {
        System.getLogger("assent").log(System.Logger.Level.WARNING, warning);
      }
      return new SimpleUrlHandlerMapping(routes, -1) {
        /** Each {@link Route} runs the interceptors itself. */
        @Override
        protected void detectMappedInterceptors(List<HandlerInterceptor> found) {}
      };
    }
  }
}
