"""Runs a function for a call, and turns what it returns or raises into a response."""

import asyncio
import hashlib
import inspect
import logging
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field
from types import NoneType
from typing import Annotated, Any, TypeVar, cast, get_args, get_origin, get_type_hints

import httpx

from . import _checks, _json, _values
from ._attempt import Attempt
from ._barrier import (
    AsyncBaseBarrier,
    BaseBarrier,
    CompensatedError,
    Core,
    Local,
    Results,
    action_result,
)
from ._branch import MESSAGE, Branch
from ._errors import (
    DuplicateTccError,
    GidTakenError,
    OngoingError,
    OutcomeUnknownError,
    RefusalError,
    RolledBackError,
    UsageError,
)
from ._http import Incoming, Response
from ._io import NEVER_SENT
from ._table import Rows
from ._trace import in_trace_of, trace_headers_in
from ._watch import reporting_swallowed_refusals

T = TypeVar("T")

_log = logging.getLogger("assent")

_CAUSES_MAX = 256
_GID_PREFIX_BYTES_MAX = 64
ACTION_RESULT = object()

ActionResult = Annotated[T, ACTION_RESULT]
"""Marks a parameter of a compensation, cancel or confirm. It gets the action's or try's result."""


@dataclass(frozen=True, kw_only=True)
class Call:
    """One call of a handler, or one attempt of a workflow's step."""

    gid: str
    trans_type: str
    """`saga`, `tcc`, `msg` or `workflow`."""
    branch_id: str
    op: str
    """`action`, `compensate`, `rollback`, `try`, `confirm` or `cancel`."""
    callers: tuple[str, ...]
    """The signed names of those who have had the call made, with the creator first."""
    headers: Mapping[str, str] = field(repr=False)
    """They are not signed."""
    attempt: int = 0
    """Of a workflow's step in code, counted from 1. A handler is not told, and gets 0."""
    effects_remain: bool = True
    """False only in a workflow's cleanup, after a rollback that has left nothing."""
    _attempt: Attempt = field(default_factory=Attempt, repr=False, compare=False)

    def __getstate__(self) -> dict[str, object]:
        # A task queue may pickle it, without the request's session.
        return {**vars(self), "_attempt": Attempt(path_params=self.path_params, is_open=False)}

    @property
    def path_params(self) -> Mapping[str, object]:
        """The values in the route's path."""
        return self._attempt.path_params

    @property
    def trace_headers(self) -> dict[str, str]:
        """The W3C trace context, for your own requests. The SDK's requests carry it anyway."""
        return trace_headers_in(self.headers)

    def derive_gid(self, name: str) -> str:
        """Return a gid that is the same in each retry of this call, and differs for each name."""
        parts = (self.gid, self.branch_id, self.op, _checks.text(name, "name"))
        prefix = self.gid.encode()[:_GID_PREFIX_BYTES_MAX].decode(errors="ignore")
        digest = hashlib.sha256("\0".join(parts).encode()).hexdigest()
        derived = f"{prefix}-{digest[:32]}"
        self._attempt.gid_prefixes.add(derived)
        return derived

    def on_commit(self, callback: Callable[[], object]) -> None:
        """Run it after this call's commit, and not after a failure or a repeat.

        An `async def` handler awaits its result. An exception is only logged, and a crash loses it.
        """
        if not self._attempt.is_open:
            raise UsageError("on_commit came after the end of its call")
        self._attempt.on_commit.append(callback)


class _InvalidPayloadError(Exception):
    """An invalid payload is retried, because usually the two sides differ only in version."""


class Handler:
    """Binds a function's parameters by their annotations. The one that is left is the payload."""

    def __init__(
        self,
        function: Callable[..., object],
        barrier: BaseBarrier[Any] | None,
        is_injected: Callable[[inspect.Parameter], bool] = lambda _: False,
        *,
        try_has_barrier: bool = True,
    ) -> None:
        self._try_has_barrier = try_has_barrier
        self._function = function
        self._barrier = barrier
        self.is_async = inspect.iscoroutinefunction(function)
        name = function.__name__
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError(f"{name} is a generator, so its code would not run")
        if barrier and self.is_async != isinstance(barrier, AsyncBaseBarrier):
            kind = "def" if self.is_async else "async def"
            raise TypeError(f"{name} must be a {kind}, because it has a {type(barrier).__name__}")
        hints = get_type_hints(function, include_extras=True)
        self._typed = hints.keys()
        self._returns = hints.get("return", Any)
        self._results = Results.ALWAYS if "return" in hints else Results.MAYBE
        if self._returns is NoneType:
            self._results = Results.NEVER
        elif self._returns is bool:
            raise TypeError(f"every return of {name} is a success. To refuse, raise RefusalError")
        _json.adapter(self._returns)

        self.injected: list[inspect.Parameter] = []
        """The parameters that the framework provides."""
        self._roles: dict[str, tuple[str, Any]] = {}
        for given in inspect.signature(function).parameters.values():
            parameter = given.replace(annotation=without_alias(hints.get(given.name, Any)))
            if given.kind not in (given.POSITIONAL_OR_KEYWORD, given.KEYWORD_ONLY):
                raise TypeError(f"the parameter {given} of {name} cannot be passed by its name")
            role = self._role_of(parameter.annotation)
            if role in ("payload", "session") and is_injected(parameter):
                self.injected.append(parameter.replace(kind=given.KEYWORD_ONLY))
                if role == "payload":
                    continue
            self._roles[role] = self._check_role(role, parameter)

    def _role_of(self, annotation: Any) -> str:
        bare, *marks = get_args(annotation) if get_origin(annotation) is Annotated else [annotation]
        if any(mark is ACTION_RESULT for mark in marks):
            return "action result"
        if self._barrier and self._barrier._core.database.is_session(bare):
            return "session"
        return "call" if bare is Call else "payload"

    def _check_role(self, role: str, parameter: inspect.Parameter) -> tuple[str, Any]:
        where = f"the parameter {parameter.name} of {self._function.__name__}"
        if role in self._roles:
            raise TypeError(f"{where} is a second {role}. Annotate each with its type")
        if role == "action result" and self._barrier is None:
            raise TypeError(f"{where} needs a barrier")
        if role in ("payload", "action result"):
            _json.adapter(parameter.annotation)
        return parameter.name, parameter.annotation

    async def serve(
        self, incoming: Incoming, attempt: Attempt, injected: Mapping[str, object]
    ) -> Response:
        """It suspends only if the function is async."""
        branch = incoming.branch
        attempt.gid_prefixes.add(f"{branch.gid}-{branch.branch_id}-")
        with in_trace_of(incoming.headers):
            core = None
            try:
                core = self._core_for(attempt, injected)
                result = await self._run(core, incoming, attempt, injected)
            except Exception as error:
                return await _after(core, error, branch)
            for callback in attempt.on_commit:
                try:
                    if inspect.isawaitable(pending := callback()) and self.is_async:
                        await pending
                except Exception:
                    _log.exception("an on_commit callback has failed after %s", branch)
        # Send a receipt even without a barrier. If the compensation has a barrier, it then fails,
        # instead of skipping the undo because it finds no record.
        return Response.success(result).with_receipt(True)

    def _core_for(self, attempt: Attempt, injected: Mapping[str, object]) -> Core[Any] | None:
        name, _ = self._roles.get("session", ("", None))
        if name in injected:
            if attempt.session not in (None, injected[name]):
                raise UsageError(f"the dependency of {name} and barrier.session give two sessions")
            attempt.session = injected[name]
        if self._barrier is None:
            return None
        core = self._barrier._core
        if attempt.session is None and not name:
            # A dependency's parameter needs no type. Two sessions leave open which one is meant.
            untyped = (injected[name] for name in injected.keys() - self._typed)
            found = set(filter(core.database.is_own_session, untyped))
            attempt.session = found.pop() if len(found) == 1 else None
        return core.in_session(attempt.session, attempt.purpose)

    async def _run(
        self,
        core: Core[Any] | None,
        incoming: Incoming,
        attempt: Attempt,
        injected: Mapping[str, object],
    ) -> str | None:
        branch = incoming.branch

        async def in_barrier(local: Local[Any], rows: Rows) -> str | None:
            values = {"session": local.session}
            if "action result" in self._roles:
                stored = await action_result(rows)
                values["action result"] = _json.decode(
                    stored, self._roles["action result"][1], is_result=True, was_accepted=True
                )
            result = await self._call(incoming, attempt, injected, values)
            # An ORM's object may get its id only now.
            await local.flush()
            await attempt.delay_commit(is_async=self.is_async)
            return self._encode(result, attempt, is_read=_has_reader(branch))

        if branch.op == MESSAGE:
            raise UsageError("this URL serves no check-backs")
        if not self._try_has_barrier and branch.op != "confirm":
            # A barrier would skip the cancel of such a try.
            raise UsageError("try_has_barrier is only for a confirm. Give a cancel no barrier")
        if core:
            return await core.run(
                branch, attempt, self._results, in_barrier, try_has_barrier=self._try_has_barrier
            )
        with reporting_swallowed_refusals():
            result = self._encode(await self._call(incoming, attempt, injected, {}), attempt)
        attempt.before_commit()
        attempt.has_committed = True
        return result

    async def _call(
        self,
        incoming: Incoming,
        attempt: Attempt,
        injected: Mapping[str, object],
        values: dict[str, Any],
    ) -> object:
        branch = incoming.branch
        values["call"] = Call(
            gid=branch.gid,
            trans_type=branch.trans_type,
            branch_id=branch.branch_id,
            op=branch.op,
            effects_remain=branch.effects_remain,
            callers=incoming.callers,
            headers=incoming.headers,
            _attempt=attempt,
        )
        if "payload" in self._roles:
            # The barrier runs these calls only after their action or try has committed.
            follows = branch.undoes or (branch.op == "confirm" and self._try_has_barrier)
            try:
                text = incoming.body.decode("utf-8-sig").strip() or "null"
                values["payload"] = _json.decode(
                    text, self._roles["payload"][1], was_accepted=follows and bool(self._barrier)
                )
            except (ValueError, RecursionError) as error:
                raise _InvalidPayloadError(f"invalid payload: {error}") from None
        for role in values.keys() & {"payload", "action result"}:
            attempt.on_read(role, values[role])
        own = {name: values[role] for role, (name, _) in self._roles.items()}
        result: Any = self._function(**{**injected, **own})
        return await result if self.is_async else result

    def _encode(self, result: object, attempt: Attempt, *, is_read: bool = False) -> str | None:
        name = self._function.__name__
        if inspect.isawaitable(result):
            raise UsageError(f"{name} has returned an awaitable without awaiting it")
        is_status = isinstance(result, tuple) and len(result) == 2 and self._returns is Any
        if (
            result is False
            or is_status
            or isinstance(result, Exception)
            or hasattr(type(result), "set_cookie")
        ):
            raise UsageError(
                f"{name} has returned a {type(result).__name__}, but every return is a success."
                " Return data, or raise RefusalError"
            )
        if self._results is Results.NEVER and result is not None:
            raise UsageError(f"{name} is declared to return None, but has a result")
        if result is None and self._results is not Results.ALWAYS:
            return None
        result = _json.conformed(result, self._returns)
        attempt.on_result(result)
        text = _json.encode(result, keeps_order=True)
        if is_read:
            # The barrier stores the result for an ActionResult. An error here still rolls back.
            _values.check_response(result, text, self._returns, f"{name}()")
        return text


def _has_reader(branch: Branch) -> bool:
    """Nothing reads the result of a call that must succeed, so no check may hold that call up."""
    return branch.op in ("action", "try") and branch.trans_type != MESSAGE


def without_alias(annotation: Any) -> Any:
    """Look through a `type` statement, which may hide a dependency, a session or a mark."""
    origin = get_origin(annotation)
    if origin is Annotated:
        bare, *marks = get_args(annotation)
        return cast(Any, Annotated)[(without_alias(bare), *marks)]
    # typing and typing_extensions each have this class.
    if type(origin or annotation).__name__ != "TypeAliasType":
        return annotation
    value = (origin or annotation).__value__
    if origin is None:
        return without_alias(value)
    if get_origin(value) is not Annotated:
        return annotation
    given = dict(zip(origin.__type_params__, get_args(annotation), strict=False))
    used = tuple(given.get(one, one) for one in value.__parameters__)
    return without_alias(value[used] if used else value)


async def _after(core: Core[Any] | None, error: Exception, branch: Branch) -> Response:
    if isinstance(error, CompensatedError):
        return Response.error(409, str(error)).with_receipt(True)
    if not is_refusal(error):
        return failed(error, branch)
    try:
        is_stored = core is not None and await core.settle_refusal(branch)
    except Exception as unsettled:
        return failed(unsettled, branch)
    return Response.error(409, str(error)).with_receipt(is_stored)


async def check_back(barrier: BaseBarrier[Any], incoming: Incoming) -> Response:
    try:
        if incoming.branch.op != MESSAGE:
            raise UsageError("this URL serves only check-backs")
        barrier._core.check_outside_transaction()
        if await barrier._core.check_back(incoming.branch.gid, incoming.branch.database_id):
            return Response.success(None).with_receipt(False)
    except Exception as error:
        return failed(error, incoming.branch)
    return Response.error(409, "the local transaction has not committed").with_receipt(False)


def failed(error: Exception, branch: Branch) -> Response:
    """The cluster retries the call after each of these."""
    if isinstance(error, OngoingError):
        return Response.error(425, str(error)).with_receipt(False)
    _log.error("%s has failed, and will be retried", branch, exc_info=error)
    if isinstance(error, _InvalidPayloadError):
        return Response.error(400, str(error)).with_receipt(False)
    # The advice comes first, because "assent stuck" shows only the beginning.
    parts = (refusal_advice(error), type(error).__name__)
    return Response.error(500, f"{': '.join(filter(None, parts))}: {error}").with_receipt(False)


def refusal_advice(error: BaseException) -> str:
    """Say how to refuse, if that seems to be what the error was meant for."""
    if not isinstance(error, UsageError) and any(
        isinstance(one, RefusalError) for one in _causes(error)
    ):
        return "a refusal counts only if the handler raises it as it is, and it is certain"
    is_client_error = getattr(error, "status_code", 500) in range(400, 500)
    return "to refuse, raise RefusalError" if is_client_error else ""


def is_refusal(error: Exception) -> bool:
    """A wrapped refusal is none: an ExceptionGroup also stands for the tasks that it cancelled."""
    return isinstance(error, RefusalError | RolledBackError) and not any(
        map(_is_in_doubt, _causes(error))
    )


def _is_in_doubt(error: BaseException) -> bool:
    if isinstance(error, httpx.TransportError):
        return not isinstance(error, NEVER_SENT)
    if isinstance(error, GidTakenError | DuplicateTccError):
        return True
    return isinstance(error, OutcomeUnknownError | TimeoutError | asyncio.TimeoutError)


def _causes(error: BaseException) -> Iterator[BaseException]:
    """Yield it, and what it was raised from or while handling."""
    found = [error]
    for one in found:
        yield one
        if isinstance(one, NEVER_SENT):
            continue
        members = getattr(one, "exceptions", ())
        for cause in (
            one.__cause__,
            one.__context__,
            *(members if isinstance(members, tuple) else ()),
        ):
            is_new = isinstance(cause, BaseException) and not any(cause is old for old in found)
            if cause is not None and is_new and len(found) < _CAUSES_MAX:
                found.append(cause)
