"""Steps in code: their decorator, and how a function is called for an attempt."""

from __future__ import annotations

import inspect
import logging
from collections.abc import Awaitable, Callable, Coroutine
from copy import deepcopy
from dataclasses import dataclass
from types import NoneType
from typing import (
    TYPE_CHECKING,
    Annotated,
    Any,
    Generic,
    Literal,
    Protocol,
    TypedDict,
    TypeVar,
    get_args,
    get_origin,
    get_type_hints,
    overload,
)
from uuid import UUID

from typing_extensions import Concatenate, ParamSpec, Unpack  # noqa: UP035

from .. import _checks, _json
from .._attempt import Attempt
from .._barrier import AsyncBaseBarrier, BaseBarrier, Local, Results, action_result
from .._branch import Branch
from .._checks import Duration
from .._errors import UsageError
from .._handler import ACTION_RESULT, Call, without_alias
from .._json import Object
from .._receipts import ReceiptRule
from .._steps import NO_COMPENSATION, NoCompensation
from .._table import Rows
from . import _results
from ._calls import SendingTask
from ._fingerprints import content_of, fingerprint_of
from ._function import raise_misuse
from ._names import checked_name, step_name
from ._tasks import CALL_TIMEOUT, Retry, Task, Work, checked_timeout

Input = TypeVar("Input")
Input_contra = TypeVar("Input_contra", contravariant=True)
Result = TypeVar("Result")
Result_co = TypeVar("Result_co", covariant=True)
P = ParamSpec("P")

_log = logging.getLogger("assent")

_TIMEOUT = 300
_KEY = object()

IdempotencyKey = Annotated[str, _KEY]
"""Marks a parameter that gets the key for a provider. It is the same in every attempt.

A compensation gets another key than its step. A step with such a parameter is never repeated after
its `key_lifetime`, and a rollback first learns its outcome.
"""


@dataclass(frozen=True, kw_only=True)
class Invocation:
    """What one attempt gives to a function."""

    branch: Branch
    attempt: Attempt
    number: int
    key: str
    value: object
    recorded_result: str | None
    """For a compensation: that of its step, if the cluster has one."""


class Code:
    """Binds a function's first parameter to the input, and the others by their annotations."""

    def __init__(self, function: Callable[..., object], barrier: BaseBarrier[Any] | None) -> None:
        if not callable(function) or not hasattr(function, "__name__"):
            raise TypeError(f"a step or a compensation is a plain function, not {function!r}")
        self.function, self.barrier, self.name = function, barrier, function.__name__
        self.is_read_only = False
        """Such a step may run again if its result cannot be recorded."""
        self.is_async = inspect.iscoroutinefunction(function)
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{self.name} is a generator, so its code would not run")
        if barrier and self.is_async != isinstance(barrier, AsyncBaseBarrier):
            kind = "a def" if self.is_async else "an async def"
            raise TypeError(f"{self.name} must be {kind}, because of its {type(barrier).__name__}")
        hints = get_type_hints(function, include_extras=True)
        self.returns: Any = hints.get("return")
        self.roles: dict[str, tuple[str, Any]] = {}
        parameters = list(inspect.signature(function).parameters)
        for position, name in enumerate(parameters or [""]):
            annotation = without_alias(hints.get(name, Any))
            role = self._role_of(annotation)
            if position == 0 and (role or not name):
                raise TypeError(f"the first parameter of {self.name} must be its input")
            if position > 0 and (not role or role in self.roles):
                raise TypeError(
                    f"{self.name} takes one input, so {name} must be its only session (which needs"
                    " barrier=), IdempotencyKey, ActionResult[T] or ActionResult[T | None], or Call"
                )
            if role:
                self.roles[role] = name, annotation

    def _role_of(self, annotation: Any) -> str:
        bare, *marks = get_args(annotation) if get_origin(annotation) is Annotated else [annotation]
        if any(mark is ACTION_RESULT for mark in marks):
            _json.adapter(annotation)
            return "action result"
        if any(mark is _KEY for mark in marks):
            return "key"
        if self.barrier and self.barrier._core.database.is_session(bare):
            return "session"
        return "call" if bare is Call else ""

    async def run(self, given: Invocation) -> str:
        """Return the record of the result. It suspends only if the function is async."""
        branch, attempt = given.branch, given.attempt

        async def in_barrier(local: Local[Any], rows: Rows) -> str | None:
            needs_result = "action result" in self.roles
            stored = await action_result(rows) if needs_result else None
            result = await self._call(given, local.session, stored)
            # An ORM's object may get its id only now.
            await local.flush()
            record, change = self._record_of(result, given)
            if change:
                raise change
            return record or None

        if self.barrier:
            results = Results.NEVER if self.returns is NoneType else Results.MAYBE
            core = self.barrier._core
            record = await core.run(branch, attempt, results, in_barrier, try_has_barrier=True)
        else:
            result = await self._call(given, None, given.recorded_result)
            attempt.has_committed = True
            try:
                record, change = self._record_of(result, given)
                if change and self.is_read_only:
                    raise change
            except Exception as error:
                if self.is_read_only:
                    raise
                _log.exception("the result of %s cannot be recorded", branch)
                record = _results.unrecorded(str(error))
        for callback in attempt.on_commit:
            try:
                if inspect.isawaitable(pending := callback()) and self.is_async:
                    await pending
            except Exception:
                _log.exception("an on_commit callback has failed after %s", branch)
        return _results.bounded(record or "")

    async def _call(self, given: Invocation, session: object, stored: str | None) -> object:
        branch = given.branch
        values: dict[str, object] = {"session": session, "key": given.key}
        if "call" in self.roles:
            values["call"] = Call(
                gid=branch.gid,
                trans_type=branch.trans_type,
                branch_id=branch.branch_id,
                op=branch.op,
                effects_remain=branch.effects_remain,
                callers=(),
                headers=given.attempt.headers,
                attempt=given.number,
                _attempt=given.attempt,
            )
        if "action result" in self.roles:
            try:
                annotation = self.roles["action result"][1]
                values["action result"] = _results.read_for_compensation(stored or "", annotation)
            except ValueError as error:
                why = f"does not fit: {error}" if stored else "is not on record"
                raise UsageError(f"the result that {self.name} needs {why}") from None
        own = {name: values[role] for role, (name, _) in self.roles.items()}
        result: Any = self.function(deepcopy(given.value), **own)
        if self.is_async:
            result = await result
        if inspect.isawaitable(result):
            raise UsageError(f"{self.name} has returned an awaitable without awaiting it")
        return result

    def _record_of(self, result: object, given: Invocation) -> tuple[str, ValueError | None]:
        if given.branch.undoes:
            return "", None
        record, change = _results.record_of_result(self.name, result, self.returns)
        given.attempt.on_step_result(self.name, change, self.returns)
        return record, change


class StepOptions(TypedDict, total=False):
    barrier: BaseBarrier[Any]
    """Runs the step and its compensation in transactions that each commit once."""
    idempotent: bool
    """The step needs no barrier or key: a repeat does no harm, nor does a needless compensation."""
    name: str
    """What the cluster stores. By default, the function's name."""
    timeout: Duration
    """It cancels async code. A thread is only reported, and awaited. Default: 5 minutes."""
    retry: Retry
    key_lifetime: Duration
    """How long the provider keeps an `IdempotencyKey`. Default: a day."""


class CodeStep(Generic[Input_contra, Result_co]):
    """A function with `@step`. A workflow runs it with `flow.run`."""

    def __init__(self, function: Callable[..., object], options: dict[str, Any]) -> None:
        self.function = function
        """The plain function, for unit tests."""
        self._code = code = Code(function, options.get("barrier"))
        self.name: str = checked_name(options.get("name", code.name))
        self._timeout = checked_timeout(options.get("timeout", _TIMEOUT))
        self._retry: Retry = options.get("retry", Retry())
        if code.returns is None or "action result" in code.roles:
            raise TypeError(f"{code.name} needs a return annotation, and no ActionResult")
        _json.adapter(code.returns)
        is_pivot, is_read_only = bool(options.get("pivot")), bool(options.get("read_only"))
        code.is_read_only = is_read_only
        self._event: Object = {"type": "step"} | ({"read_only": True} if is_read_only else {})
        self._is_keyed = "key" in code.roles and not is_read_only
        is_repeatable = bool(code.barrier or options.get("idempotent"))
        if not (is_repeatable or self._is_keyed or is_pivot or is_read_only):
            raise TypeError(
                f"{code.name} may run more than once, so it needs barrier=, a parameter of the type"
                " IdempotencyKey, or idempotent=True"
            )
        self._has_key_lifetime = "key_lifetime" in options
        if self._is_keyed:
            lifetime_ms = _checks.milliseconds(options.get("key_lifetime", 86_400), "key_lifetime")
            self._event |= {"type": "keyed_step", "idempotency": {"lifetime_ms": lifetime_ms}}
        elif self._has_key_lifetime:
            raise TypeError(f"{code.name} has a key_lifetime, but no IdempotencyKey")
        if is_pivot:
            self._event |= {"type": "pivot_step", "barrier": is_repeatable and not self._is_keyed}
        self._compensation: Code | None = None
        self._compensation_url = ""
        self._add_compensation(options.get("compensate", NO_COMPENSATION))
        if self._compensation_url:
            timeout = options.get("timeout", CALL_TIMEOUT)
            self._event["timeout_ms"] = _checks.milliseconds(timeout, "timeout")

    def _add_compensation(self, compensate: Any) -> None:
        if isinstance(compensate, str):
            _checks.url(compensate, "compensate")
            _checks.require(not self._is_keyed, "a step with a key is compensated by a function")
            self._compensation_url = compensate
        elif compensate is not NO_COMPENSATION:
            self._compensation = undo = Code(compensate, self._code.barrier)
            key = {"idempotency": self._event["idempotency"]} if self._is_keyed else {}
            self._event["compensation"] = key
            if "action result" in undo.roles and not (undo.barrier or self._is_keyed):
                try:
                    _json.decode("null", undo.roles["action result"][1])
                except ValueError:
                    raise TypeError(
                        f"{undo.name} also runs if {self.name} has no result, because that has no"
                        " barrier or key. Let its ActionResult allow None"
                    ) from None

    if not TYPE_CHECKING:

        def __call__(self, *_, **__):
            raise_misuse(UsageError(f"a step is not called directly. Use flow.run({self.name}, …)"))


class _Decorator(Protocol):
    @overload
    def __call__(
        self, function: Callable[Concatenate[Input, P], Coroutine[Any, Any, Result]], /
    ) -> CodeStep[Input, Result]: ...
    @overload
    def __call__(
        self, function: Callable[Concatenate[Input, P], Result], /
    ) -> CodeStep[Input, Result]: ...


Compensation = Callable[..., Awaitable[None] | None] | str | NoCompensation


@overload
def step(*, compensate: Compensation, **options: Unpack[StepOptions]) -> _Decorator: ...
@overload
def step(*, pivot: Literal[True], **options: Unpack[StepOptions]) -> _Decorator: ...
@overload
def step(*, read_only: Literal[True], **options: Unpack[StepOptions]) -> _Decorator: ...
def step(*positional: object, **options: Any) -> Any:
    """Make a `def` or an `async def` a step, and declare what a rollback does about it.

    The first parameter is the input. The others are bound by their annotations: the barrier's
    session, an `IdempotencyKey`, a `Call`, and in a compensation an `ActionResult`.

    A `RefusalError` refuses the step. After any other exception, the step is retried.

    Args:
        compensate: The function that undoes it, which gets the same input, and is retried until it
            succeeds. Or the URL to which the cluster posts the input, or `NO_COMPENSATION`.
        pivot: It cannot be undone, and its success commits all earlier steps. Without a barrier, a
            key or `idempotent`, it runs at most once.
        read_only: It has no effect.
    """
    effects = [name for name in ("compensate", "pivot", "read_only") if options.get(name)]
    if positional or len(effects) != 1:
        raise TypeError("@step(…) needs exactly one of compensate=, pivot=True and read_only=True")
    known = {"compensate", "pivot", "read_only", *StepOptions.__annotations__}
    if unknown := options.keys() - known:
        raise TypeError(f"a step has no option {min(unknown)!r}")
    return lambda function: CodeStep(function, options)


def task_of(
    step: object, value: object, item: str | int | UUID | None, receipts: ReceiptRule
) -> Task:
    if not isinstance(step, CodeStep):
        raise TypeError("flow.run takes a function with @step(…), and then its input")
    name = step_name(step.name, item)
    fingerprint = fingerprint_of(
        "code", value, lambda omit: f"{name} {content_of(value, omit)}", is_keyed=step._is_keyed
    )
    event = step._event | {"fingerprint": fingerprint}
    if url := step._compensation_url:
        event["compensation"] = {"url": url, "payload": _json.encode(value)}
        event["require_receipt"] = not receipts.is_listed(url)
    work = Work(
        code=step._code,
        compensation=step._compensation,
        # Neither the function nor an attempt can change what the compensation gets.
        value=deepcopy(value),
        timeout=step._timeout,
        retry=step._retry,
    )
    returns = None if step._code.returns is NoneType else step._code.returns
    sent = [(value, bool(event["require_receipt"]))] if url else []
    return SendingTask(name, "action", event, returns, work, payloads=sent)


def cleanup_of(step: object, value: object) -> Task:
    if not isinstance(step, CodeStep):
        raise TypeError("flow.on_rollback takes a function with @step(…), and then its input")
    _checks.require(
        step._event["type"] != "pivot_step" and not step._has_key_lifetime,
        "a cleanup is retried until it succeeds, so it is no pivot, and has no key_lifetime",
    )
    content_of(value)
    work = Work(
        compensation=step._code, value=deepcopy(value), timeout=step._timeout, retry=step._retry
    )
    return Task(step.name, "cleanup", {"type": "cleanup", "compensation": {}}, work=work)
