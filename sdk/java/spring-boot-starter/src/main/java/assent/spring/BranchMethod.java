package assent.spring;

import assent.handler.Call;
import assent.handler.InvalidPayloadException;
import java.lang.annotation.Annotation;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.function.BiConsumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.MethodParameter;
import org.springframework.core.Ordered;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotatedMethod;
import org.springframework.scheduling.annotation.Async;
import org.springframework.validation.BeanPropertyBindingResult;
import org.springframework.validation.Errors;
import org.springframework.validation.FieldError;
import org.springframework.validation.SmartValidator;
import org.springframework.validation.annotation.ValidationAnnotationUtils;
import org.springframework.web.bind.annotation.RequestBody;
import org.springframework.web.bind.annotation.RequestMapping;

/** Calls a {@link BranchHandler}. It rejects at the start what would be misread at a call. */
final class BranchMethod {
  private final BeanFactory beans;
  private final String bean;
  private final Method method;
  private final Type resultType;
  private final boolean acceptsFallback;
  private final List<Function<Call, Object>> early = new ArrayList<>();
  private final Map<Integer, Type> actionResults = new HashMap<>();
  private BiConsumer<Call, Object[]> validation = (call, arguments) -> {};
  private boolean hasPayload;

  BranchMethod(
      BeanFactory beans, String bean, Class<?> type, Method method, boolean acceptsFallback) {
    this.acceptsFallback = acceptsFallback;
    this.beans = beans;
    this.bean = bean;
    this.method = method;
    check(
        (method.getModifiers() & (Modifier.PRIVATE | Modifier.STATIC | Modifier.FINAL)) == 0,
        "must not be private, static or final");
    check(
        !AnnotatedElementUtils.hasAnnotation(method, RequestMapping.class),
        "must not have a request mapping, whose calls would be neither verified nor deduplicated");
    check(
        !AnnotatedElementUtils.hasAnnotation(method, Async.class)
            && !AnnotatedElementUtils.hasAnnotation(type, Async.class),
        "must not be @Async, because it would leave the barrier's transaction");
    checkResult(method.getReturnType());
    resultType = GenericTypeResolver.resolveType(method.getGenericReturnType(), type);
    for (MethodParameter parameter : new AnnotatedMethod(method).getMethodParameters()) {
      early.add(
          argumentOf(
              parameter,
              GenericTypeResolver.resolveType(parameter.getGenericParameterType(), type)));
    }
  }

  boolean hasResult() {
    return method.getReturnType() != void.class;
  }

  Type resultType() {
    return resultType;
  }

  boolean takesActionResult() {
    return !actionResults.isEmpty();
  }

  ProxyChain chainFor(Call call, Predicate<Object> isTransaction, int transactionOrder)
      throws Exception {
    return new ProxyChain(
        beans.getBean(bean), method, isTransaction, transactionOrder, !call.isSecondPhase());
  }

  /** Calls a handler that has no barrier. */
  Object invoke(Call call) throws Exception {
    try (ProxyChain chain = chainFor(call, one -> false, Ordered.HIGHEST_PRECEDENCE)) {
      chain.acceptCachedResult();
      return invoke(chain, call);
    }
  }

  Object invoke(ProxyChain chain, Call call) throws Exception {
    Object[] arguments = earlyArguments(call);
    complete(call, arguments, arguments);
    return checked(chain, chain.invoke(arguments));
  }

  /** Returns the arguments that need no transaction, with null for an action's result. */
  Object[] earlyArguments(Call call) {
    return early.stream().map(argument -> argument.apply(call)).toArray();
  }

  /** Does what is left for a call that runs. An aspect may have copied the first arguments. */
  void complete(Call call, Object[] first, Object[] copy) {
    validation.accept(call, first);
    setActionResult(call::actionResult, first, copy);
  }

  void setActionResult(Function<Type, Object> read, Object[] first, Object[] copy) {
    actionResults.forEach(
        (at, type) -> {
          first[at] = read.apply(type);
          copy[at] = first[at];
        });
  }

  Object checked(ProxyChain chain, Object result) {
    check(
        chain.takeReturn() || acceptsFallback,
        "has not returned, so the result of an aspect, such as a circuit breaker's fallback, is no"
            + " success. If it is one, set acceptsFallback = true");
    if (result != null) {
      checkResult(result.getClass());
    }
    return result;
  }

  private void checkResult(Class<?> type) {
    boolean isLate =
        Stream.of(Future.class, CompletionStage.class, Callable.class, Flow.Publisher.class)
                .anyMatch(late -> late.isAssignableFrom(type))
            || ReactiveAdapterRegistry.getSharedInstance().getAdapter(type) != null;
    check(
        !isLate,
        "must do its work before it returns, and so cannot return " + type.getSimpleName());
    check(
        type != boolean.class
            && type != Boolean.class
            && !type.getName().matches("org\\.springframework\\.(http|web)\\..*"),
        "must not return "
            + type.getSimpleName()
            + ", because every return is a success. Throw a RefusalException to refuse");
  }

  private Function<Call, Object> argumentOf(MethodParameter parameter, Type type) {
    if (type == Call.class) {
      return call -> call;
    }
    if (parameter.hasParameterAnnotation(ActionResult.class)) {
      actionResults.put(parameter.getParameterIndex(), type);
      return call -> null;
    }
    Annotation[] annotations = parameter.getParameterAnnotations();
    boolean isOfMvc =
        Arrays.stream(annotations)
            .map(Annotation::annotationType)
            .anyMatch(
                one ->
                    one != RequestBody.class
                        && one.getPackage().equals(RequestBody.class.getPackage()));
    check(!hasPayload && !isOfMvc, "takes only one payload, an @ActionResult and a Call");
    hasPayload = true;
    for (Annotation annotation : annotations) {
      Object[] groups = ValidationAnnotationUtils.determineValidationHints(annotation);
      if (groups != null) {
        SmartValidator validator =
            beans
                .getBeanProvider(SmartValidator.class)
                .orderedStream()
                .filter(one -> one.supports(parameter.getParameterType()))
                .findFirst()
                .orElse(null);
        check(
            validator != null,
            "has a payload to validate, which needs spring-boot-starter-validation");
        int at = parameter.getParameterIndex();
        validation = (call, arguments) -> validate(call, arguments[at], validator, groups);
        break;
      }
    }
    return call -> call.payload(type);
  }

  /**
   * A second phase must succeed, although a date in a payload that was accepted may have passed.
   */
  private static void validate(
      Call call, Object payload, SmartValidator validator, Object[] groups) {
    if (payload != null && !call.isSecondPhase()) {
      Errors errors = new BeanPropertyBindingResult(payload, "payload");
      validator.validate(payload, errors, groups);
      if (errors.hasErrors()) {
        FieldError field = errors.getFieldError();
        throw new InvalidPayloadException(
            field == null
                ? errors.getAllErrors().get(0).getDefaultMessage()
                : field.getField() + " " + field.getDefaultMessage(),
            null);
      }
    }
  }

  private void check(boolean holds, String rule) {
    if (!holds) {
      throw new IllegalStateException(
          "the @BranchHandler "
              + method.getDeclaringClass().getSimpleName()
              + "."
              + method.getName()
              + " "
              + rule);
    }
  }
}
