"""Makes workflows of the suite's definitions."""

from datetime import datetime, timedelta, timezone
from typing import Annotated, Any

from pydantic import BaseModel, FutureDatetime, PlainSerializer, ValidationError, WrapValidator
from pydantic_core import PydanticCustomError
from wire import ASYNC_HTTP, dumps, obey, problem_of

from assent import (
    NO_COMPENSATION,
    ActionResult,
    Call,
    EffectsRemainError,
    Follow,
    Idempotency,
    Match,
    OutcomeRule,
    RefusalError,
    RolledBackError,
    Signal,
    Workflow,
)
from assent.providers import Adyen, PayPal, Square, Stripe
from assent.workflows import (
    Flow,
    IdempotencyKey,
    Retry,
    SignalTimeoutError,
    StepExhaustedError,
    step,
    workflow,
)

EPOCH = datetime.fromtimestamp(0, timezone.utc)
MILLISECOND = timedelta(milliseconds=1)
ANY_2XX = OutcomeRule(success=["2xx"])
CHILD_FAILURES = (RolledBackError, EffectsRemainError)
PRESETS = {"stripe": Stripe, "adyen": Adyen, "paypal": PayPal, "square": Square}
METHODS = {"paymentIntent": "payment_intent", "captureOrder": "capture_order"}


def _expiry(value, validate):
    try:
        if isinstance(value, dict) and "validUntil" in value:
            validate(value["validUntil"])
    except ValidationError:
        raise PydanticCustomError("expired", "it has expired") from None
    return value


Checked = Annotated[FutureDatetime, WrapValidator(_expiry), PlainSerializer(lambda value: value)]


def workflow_of(definition, known):
    """`known` has the definition and the workflow for each name of the app."""

    @workflow(
        definition["name"],
        progress=Checked,
        changed_steps=definition.get("changedSteps", ()),
        restartable=definition.get("restartable", False),
    )
    async def function(flow: Flow, value: Checked) -> Any:
        returned = await Interpreter(flow, definition, known, value).block(definition["body"])
        return returned and returned[0]

    return function


def signal_of(definition, name, key=None):
    declared = definition.get("signals", {}).get(name, {})
    data = str if declared.get("isText") else Any
    signal = Signal(name, data, repeatable=declared.get("repeatable", False))
    return signal if key is None else signal.with_key(key)


async def run_code(url, call, argument, key=None):
    query = {name: getattr(call, name) for name in ("gid", "trans_type", "branch_id", "op")}
    report = {"argument": argument, "attempt": call.attempt} | (
        {"idempotencyKey": key} if key else {}
    )
    report |= {} if call.effects_remain else {"isAllUndone": True}
    response = await ASYNC_HTTP.post(url, params=query, content=dumps(report))
    return object() if response.json().get("unrecordable") else obey(response)


def matches_of(listed):
    return [one if isinstance(one, int) else Match(**one) for one in listed]


def rule_of(field):
    if field is None:
        return ANY_2XX
    return OutcomeRule(
        path=field["path"],
        success_values=field["success"],
        refusal_values=field["failure"],
        ongoing_values=field.get("ongoing", ()),
    )


def follow_of(given):
    return given and Follow(
        id=given["id"],
        url=given.get("url", ""),
        cancel_url=given.get("cancelUrl", ""),
        webhooks=given.get("webhooks", ""),
    )


def attempt_options_of(given):
    retry = given.get("retry", {})
    options = {
        "retry": Retry(
            max_attempts=retry.get("maxAttempts"),
            initial_interval=retry.get("initialMs", 1000) / 1000,
            on_exhausted="raise" if given.get("optional") else "roll_back",
        )
    }
    options |= {"timeout": given["timeoutMs"] / 1000} if "timeoutMs" in given else {}
    if given.get("pivot") or given.get("readOnly"):
        return options | {"pivot" if given.get("pivot") else "read_only": True}
    return options | {"compensate": given.get("compensate", {}).get("url", NO_COMPENSATION)}


class Interpreter:
    def __init__(self, flow, definition, known, value):
        self.flow, self.definition, self.known = flow, definition, known
        self.variables, self.futures = {"input": value}, {}

    async def block(self, statements):
        """Return the function's result in a tuple, or None if it goes on."""
        for statement in statements:
            if returned := await self.execute(statement):
                return returned
        return None

    async def execute(self, given):
        match given["do"]:
            case "return":
                return (self.value(given.get("value")),)
            case "patched":
                return await self.block(
                    given.get("yes" if self.flow.patched(given["id"]) else "no", ())
                )
            case "if":
                is_equal = self.value(given["value"]) == given["equals"]
                return await self.block(given.get("yes" if is_equal else "no", ()))
            case "try":
                try:
                    return await self.block(given["body"])
                finally:
                    await self.block(given["finally"])
            case "await":
                await self.settle(given, self.futures[given["name"]])
            case "all":
                await self.settle(given, self.all([self.futures[name] for name in given["of"]]))
            case "select":
                racers = {self.futures[name]: name for name in given["of"]}
                self.variables[given["name"]] = racers[await self.flow.race(*racers)]
            case "fanOut":
                await self.settle(given, self.fan_out(given))
            case "closeSignal":
                await self.settle(
                    given, self.flow.close(signal_of(self.definition, given["signal"]))
                )
            case "call" | "preset" | "code" | "child" | "sleep" | "wait":
                self.futures[given["name"]] = future = getattr(self, given["do"])(given)
                if not given.get("async"):
                    await self.settle(given, future)
            case _:
                self.execute_at_once(given)
        return None

    def execute_at_once(self, given):
        flow = self.flow
        match given["do"]:
            case "continueAsNew":
                on_timeout = self.definition.get("onTimeout", "try_cancel")
                flow.continue_as_new(self.value(given["value"]), on_timeout=on_timeout)
            case "progress":
                flow.set_progress(self.value(given["value"]))
            case "fail" if given.get("joined"):
                raise ExceptionGroup("both", [RefusalError(given["message"]), RefusalError("too")])  # noqa: F821
            case "fail":
                raise RefusalError(given["message"])
            case "throw":
                raise RuntimeError(given["message"])
            case "commit":
                flow.commit()
            case "onRollback":
                self.on_rollback(given)
            case "random":
                self.variables[given["name"]] = flow.random()
            case "now" | "scheduledTime":
                time = flow.now() if given["do"] == "now" else flow.scheduled_time
                self.variables[given["name"]] = time and (time - EPOCH) // MILLISECOND
            case other:
                raise NotImplementedError(other)

    async def all(self, futures):
        return list(await self.flow.gather(*futures))

    async def settle(self, given, awaitable):
        try:
            value = await awaitable
            is_preset = isinstance(value, BaseModel)
            self.variables[given["name"]] = (
                getattr(value, "status", None) or None if is_preset else value
            )
        except SignalTimeoutError:
            if given.get("failsOnTimeout"):
                raise
            self.variables[given["name"]] = "timed out"
        except (RefusalError, StepExhaustedError, *CHILD_FAILURES) as error:
            if not given.get("catch"):
                raise
            self.variables[given["name"]] = problem_of(error)

    def child_named(self, name):
        """Return the workflow, and the options that other SDKs take from its definition."""
        definition, child = self.known.get(name, ({}, Workflow(name)))
        names = {"headers": "headers", "onTimeout": "on_timeout"}
        options = {own: definition[field] for field, own in names.items() if field in definition}
        for field, own in (("timeoutMs", "timeout"), ("retryIntervalMs", "retry_interval")):
            options |= {own: definition[field] / 1000} if field in definition else {}
        return child, options

    def child(self, given):
        child, options = self.child_named(given["workflow"])
        own = given.keys() & {"gid", "queue", "callback", "optional"}
        options |= {name: given[name] for name in own}
        return self.flow.child(given["name"], child, self.value(given.get("input")), **options)

    async def fan_out(self, given):
        child, options = self.child_named(given["workflow"])
        options |= {"concurrency": given["concurrency"], "independent": "independent" in given}
        if label := given.get("label"):
            options["labels"] = lambda item: {label: item[label]}
        results = await self.flow.fan_out(given["name"], child, given["items"], **options)
        if "independent" not in given:
            return results
        return [
            {"problem": problem_of(one)} if isinstance(one, CHILD_FAILURES) else {"value": one}
            for one in results
        ]

    def sleep(self, given):
        if "after" not in given:
            return self.flow.sleep(given["name"], given["ms"] / 1000)
        until_ms = self.value(given["after"]) + given["ms"]
        return self.flow.sleep_until(given["name"], EPOCH + until_ms * MILLISECOND)

    def wait(self, given):
        signal = signal_of(self.definition, given["signal"], given.get("key"))
        return self.flow.wait_for(signal, timeout=given.get("timeoutMs", 0) / 1000 or None)

    def call(self, given):
        options, undo = attempt_options_of(given), given.get("compensate", {})
        options["headers"] = self.definition.get("headers", {}) | given.get("headers", {})
        options |= {"method": given["method"]} if "method" in given else {}
        options |= {"uses_barrier": True} if given.get("barrier") else {}
        options |= {"compensate_payload": self.value(undo["payload"])} if "payload" in undo else {}
        if given.get("result"):
            options["returns"] = Any if given.get("unchecked") else Checked
        if "idempotency" in given:
            options |= self.provider_options_of(given, undo)
        else:
            options["outcome"] = OutcomeRule(refusal=given.get("refusedBy", ()))
            if "requireReceipt" in given:
                options["require_receipt"] = given["requireReceipt"]
        return self.flow.call(
            given["name"], given["url"], self.value(given.get("payload")), **options
        )

    def provider_options_of(self, given, undo):
        key = given["idempotency"]
        idempotency = Idempotency(
            header=key.get("header", ""),
            lifetime=key.get("lifetimeMs", 0) / 1000 or None,
            lookup_url=key.get("lookup", {}).get("url", ""),
            lookup_result=key.get("lookup", {}).get("result", ""),
            form_encoded=given.get("encoding") == "form",
            refused_by=matches_of(given.get("refusedBy", ())),
            already_undone=matches_of(undo.get("alreadyUndone", ())),
            follow=follow_of(given.get("follow")),
            compensate_follow=follow_of(undo.get("follow")),
        )
        options = {"idempotency": idempotency, "compensate_inputs": undo.get("inputs", {})}
        if not given.get("unproven"):
            options["outcome"] = rule_of(given.get("field"))
            options["compensate_outcome"] = rule_of(undo.get("field"))
        return options

    def preset(self, given):
        preset, operation = PRESETS[given["provider"]](given["url"]), given["operation"]
        resource = [self.value(given["id"])] if "id" in given else []
        call = getattr(preset, METHODS.get(operation, operation))(
            *resource, self.value(given["payload"]), accept_pending="acceptPending" in given
        )
        return self.flow.call(given["name"], call)

    def code(self, given):
        argument, undo = self.value(given.get("argument")), given.get("compensate", {})
        has_key = "idempotency" in given or given.get("usesKey")

        async def plain(_: Any, call: Call) -> Any:
            return await run_code(given["url"], call, argument)

        async def keyed(_: Any, call: Call, key: IdempotencyKey) -> Any:
            return await run_code(given["url"], call, argument, key)

        async def undo_plain(_: Any, call: Call, result: ActionResult[Any]) -> None:
            await run_code(undo["url"], call, result)

        async def undo_keyed(
            _: Any, call: Call, result: ActionResult[Any], key: IdempotencyKey
        ) -> None:
            await run_code(undo["url"], call, result, key)

        options = attempt_options_of(given) | {"name": given["name"]}
        options["idempotent"] = not has_key and (given.get("barrier") or not given.get("pivot"))
        if lifetime_ms := given.get("idempotency", {}).get("lifetimeMs"):
            options["key_lifetime"] = lifetime_ms / 1000
        if undo.get("isCode"):
            options["compensate"] = undo_keyed if has_key else undo_plain
        # A compensation at a URL gets the step's input.
        value = self.value(undo.get("payload", {})) if undo and not undo.get("isCode") else argument
        return self.flow.run(step(**options)(keyed if has_key else plain), value)

    def on_rollback(self, given):
        if not given.get("isCode"):
            self.flow.on_rollback(given["name"], given["url"], self.value(given.get("payload")))
            return

        @step(name=given["name"], compensate=NO_COMPENSATION, idempotent=True)
        async def cleanup(_: None, call: Call) -> None:
            await run_code(given["url"], call, None)

        self.flow.on_rollback(cleanup, None)

    def value(self, expression):
        if isinstance(expression, list):
            return [self.value(one) for one in expression]
        if not isinstance(expression, dict):
            return expression
        if "$" not in expression:
            return {key: self.value(one) for key, one in expression.items()}
        value = self.variables
        for key in expression["$"].split("."):
            value = value.get(key) if isinstance(value, dict) else None
        return value
