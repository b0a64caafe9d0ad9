package assent.spring;

import assent.handler.Call;
import assent.handler.InvalidPayloadException;
import java.lang.annotation.Annotation;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.stream.Stream;
import org.springframework.aop.support.AopUtils;
import org.springframework.beans.factory.BeanFactory;
import org.springframework.core.GenericTypeResolver;
import org.springframework.core.MethodParameter;
import org.springframework.core.ReactiveAdapterRegistry;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.core.annotation.AnnotatedMethod;
import org.springframework.scheduling.annotation.Async;
import org.springframework.util.ReflectionUtils;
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
  private final List<Function<Call, Object>> arguments = new ArrayList<>();
  private boolean hasPayload;

  BranchMethod(BeanFactory beans, String bean, Class<?> type, Method method) {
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
    for (MethodParameter parameter : new AnnotatedMethod(method).getMethodParameters()) {
      arguments.add(
          argumentOf(
              parameter,
              GenericTypeResolver.resolveType(parameter.getGenericParameterType(), type)));
    }
  }

  boolean hasResult() {
    return method.getReturnType() != void.class;
  }

  /** Goes through the bean's proxy, so that its other annotations apply. */
  Object invoke(Call call) throws Exception {
    Object target = beans.getBean(bean);
    Method invocable = AopUtils.selectInvocableMethod(method, target.getClass());
    ReflectionUtils.makeAccessible(invocable);
    try {
      Object result =
          invocable.invoke(
              target, arguments.stream().map(argument -> argument.apply(call)).toArray());
      if (result != null) {
        checkResult(result.getClass());
      }
      return result;
    } catch (InvocationTargetException e) {
      ReflectionUtils.rethrowException(e.getCause());
      throw e;
    }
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
      return call -> call.actionResult(type);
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
        return call -> validated(call, call.payload(type), validator, groups);
      }
    }
    return call -> call.payload(type);
  }

  /**
   * A second phase must succeed, although a date in a payload that was accepted may have passed.
   */
  private static Object validated(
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
    return payload;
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
