"""Finds a handler's mistakes by running it under the failures that production has."""

import asyncio
import dataclasses
import gc
import inspect
import threading
import uuid
import warnings
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from functools import partial
from typing import Any, get_args

import httpx
from pydantic import BaseModel
from typing_extensions import Required, TypedDict, Unpack

from . import _json, _lost_updates
from ._attempt import Attempt, Purpose
from ._barrier import BaseBarrier
from ._branch import Branch
from ._handler import Handler
from ._http import Check, Incoming, Response
from ._io import Deadline, run_sync
from ._lost_updates import CommitGate

Target = Callable[..., object] | str
"""A handler, or with `app` its path."""

_LISTS = (list, tuple)
_THREAD_WAIT = 1.0
_ROLE_NAMES = {"do": "an action", "undo": "a compensation", "confirm": "a confirm"}
_ID_CHARS_MAX = 85
"""With a scenario's gid, an id then has at most 128 characters."""
_INJECTED = "the test kit has failed this call before its commit"


class CheckOptions(TypedDict, total=False):
    reset: Required[Callable[[], object]]
    """Restores the data before each scenario."""
    state: Required[Callable[[], object]]
    """Reads what must change only once, such as balances. It waits for the handler's jobs."""
    lost_updates: bool
    """True by default. That check runs two calls at once, so each needs its own connection."""
    compensation: Target
    confirm: Target
    """With it, the action is a TCC's try, and the compensation its cancel."""
    expected: object
    """The state after the action."""
    restores: bool
    """The action must change the state, and its compensation must restore it."""
    headers: Mapping[str, str]
    app: Callable[..., Any]
    """An ASGI or WSGI application, through whose middleware and dependencies the calls then go."""
    barrier: BaseBarrier[Any] | None
    """It is required without `app`. This option and the following ones stand in for that."""
    try_has_barrier: bool
    """With False, only the confirm has the barrier."""
    arguments: Mapping[str, object]
    """By name, the values of the parameters that the framework would provide."""
    path_params: Mapping[str, object]
    session: object
    """The session of repositories in `arguments`, in whose transaction the barrier then runs."""


def check_handler(action: Target, payload: object, **options: Unpack[CheckOptions]) -> None:
    """Raise an AssertionError if repeats, failures or reordering change what a handler does."""
    if inspect.iscoroutinefunction(action):
        raise TypeError(f"{action.__name__} is async, so await check_async_handler")
    run = asyncio.run if "app" in options and _is_asgi(options["app"]) else run_sync
    run(check_async_handler(action, payload, **options))


async def check_async_handler(
    action: Target, payload: object, **options: Unpack[CheckOptions]
) -> None:
    """Is `check_handler` for an `async def` handler. `reset` and `state` may be async too."""
    targets = {"do": action, "undo": options.get("compensation"), "confirm": options.get("confirm")}
    given = {role: target for role, target in targets.items() if target}
    if any(isinstance(target, str) != ("app" in options) for target in given.values()):
        raise TypeError("name the handlers by their paths with app, and pass functions without it")
    if "app" not in options and "barrier" not in options:
        raise TypeError("the check needs barrier, which may be None, or app")
    if options.get("restores") and "undo" not in given:
        raise TypeError("restores needs a compensation")
    state_after = partial(_state_after, given, payload, options)

    with warnings.catch_warnings(record=True) as caught:
        warnings.filterwarnings("always", "coroutine .* was never awaited")
        if "expected" in options:
            _compare("the action", await state_after("do"), options["expected"])
        if options.get("restores"):
            first = await state_after("")
            if await state_after("do") == first:
                raise AssertionError(f"the action has left the state at {first!r}")
            _compare("the compensation", await state_after("do undo"), first)
        for what, calls, equivalent in _SCENARIOS:
            if given.keys() >= set(calls.replace("!", "").split()):
                expected = await state_after(equivalent)
                _compare(what, await state_after(calls), expected)
        if options.get("lost_updates", True):
            await _check_lost_updates(given, payload, options)
        gc.collect()
    for warning in caught:
        if str(warning.message).endswith("was never awaited"):
            raise AssertionError(warning.message)


_SCENARIOS = (
    ("a failure after the commit, and a repeat", "do do", "do"),
    ("a failure before the commit, and a retry", "do! do", "do"),
    ("a repeated compensation", "do undo! undo undo", "do undo"),
    ("a compensation before its action", "undo do", ""),
    ("a repeated confirm", "do confirm! confirm confirm", "do confirm"),
)
"""Calls, and those that must leave the same state. One with `!` fails before its commit."""


def _compare(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise AssertionError(f"after {what}, the state is {found!r}, not {expected!r}")


async def _state_after(
    targets: Mapping[str, Target], payload: object, options: CheckOptions, calls: str
) -> object:
    await _value_of(options["reset"])
    transaction = _Transaction(targets, payload, options)
    for call in calls.split():
        await transaction.deliver(call)
    return deepcopy(await _value_of(options["state"]))


async def _check_lost_updates(
    targets: Mapping[str, Target], payload: object, options: CheckOptions
) -> None:
    if "session" in options or getattr(targets["do"], "assent_session", None) is not None:
        raise TypeError("two calls cannot share a session. Pass app, or lost_updates=False")
    app = options.get("app")
    is_async = _is_asgi(app) if app else inspect.iscoroutinefunction(targets["do"])

    async def state_after(roles: tuple[str, str], order: tuple[int, int] | None) -> object:
        await _value_of(options["reset"])
        pair = [_Transaction(targets, payload, options) for _ in roles]
        for transaction, role in zip(pair, roles, strict=True):
            if role != "do":
                await transaction.deliver("do")
        # A refused try is not confirmed.
        due = [at for at in order or (0, 1) if roles[at] != "confirm" or not pair[at].is_refused]
        if order is None and due:
            gate = CommitGate()
            deliveries = [partial(pair[at].compete, roles[at], gate) for at in due]
            await _lost_updates.together(deliveries, is_async=is_async)
        for at in due:
            if order is not None or pair[at].needs_retry:
                await pair[at].deliver(roles[at])
        return deepcopy(await _value_of(options["state"]))

    for roles in (pair for pair in _lost_updates.PAIRS if targets.keys() >= set(pair)):
        try:
            serial = [await state_after(roles, order) for order in ((0, 1), (1, 0))]
        except _FailedCallError:
            # The payload is for one transaction only, as when it has a unique id.
            continue
        if (found := await state_after(roles, None)) not in serial:
            names = " and ".join(_ROLE_NAMES[role] for role in roles)
            raise AssertionError(
                f"a lost update: after {names} of two gids at once, the state is {found!r}."
                f" One after the other, they give {' or '.join(sorted(set(map(repr, serial))))}."
                " Change a row in one UPDATE, or read it with a lock that lasts until the commit"
            )


class _FailedCallError(AssertionError):
    """A call got a response after which the cluster would retry it."""


class _Transaction:
    """Delivers the calls of one gid."""

    def __init__(
        self, targets: Mapping[str, Target], payload: object, options: CheckOptions
    ) -> None:
        self.is_refused = self.needs_retry = False
        self._targets = targets
        self._options = options
        self._gid = f"check-{uuid.uuid4()}"
        self._body = _json.encode(payload).encode()
        self._gids: dict[str, set[str]] = {}
        self._values = {"payload": payload}

    async def deliver(self, call: str) -> None:
        threads = set(threading.enumerate())
        try:
            await self._send(call, None)
        finally:
            deadline = Deadline(_THREAD_WAIT)
            for thread in set(threading.enumerate()) - threads:
                if thread.is_alive():
                    thread.join(deadline.left)

    async def compete(self, role: str, gate: CommitGate) -> None:
        """A deadlock or a serialization failure is correct, because the cluster retries."""
        try:
            await self._send(role, gate)
        except _FailedCallError:
            self.needs_retry = True
        finally:
            gate.open()

    async def _send(self, call: str, gate: CommitGate | None) -> None:
        kind, do, undo = ("saga", "action", "compensate")
        if "confirm" in self._targets:
            kind, do, undo = ("tcc", "try", "cancel")
        role, sent = call.rstrip("!"), set[str]()
        branch = Branch(self._gid, kind, "01", {"do": do, "undo": undo}.get(role, role))
        new_attempt = partial(
            _Attempt,
            purpose=Purpose.CHECK,
            gid=self._gid,
            call=call,
            sent=sent,
            gate=gate,
            values=self._values,
        )
        if isinstance(target := self._targets[role], str):
            response = await _request(target, branch, self._body, new_attempt, self._options)
        else:
            response = await _call(target, branch, self._body, new_attempt, self._options)
        is_refusal = response.status == 409 and role == "do"
        self.is_refused |= is_refusal
        if response.status != 200 and not is_refusal and _INJECTED not in response.body:
            raise _FailedCallError(f"{branch} got {response.status}: {response.body}")
        if new := sent - self._gids.setdefault(role, sent):
            raise AssertionError(f"a retry has sent the new gid {min(new)}. Use derive_gid")


@dataclass(eq=False, kw_only=True)
class _Attempt(Attempt):
    gid: str
    call: str
    sent: set[str]
    gate: CommitGate | None
    values: dict[str, object] = field(repr=False)
    """The payload that was sent, and what the action has returned."""

    def before_commit(self) -> None:
        if self.call.endswith("!"):
            raise RuntimeError(_INJECTED)

    async def delay_commit(self, *, is_async: bool) -> None:
        if self.gate:
            await self.gate.arrive(is_async=is_async)

    def id_on_commit(self, given: str) -> str:
        return given if given.startswith(self.gid) else f"{given[:_ID_CHARS_MAX]}-{self.gid}"

    def on_swallowed_refusal(self, message: str) -> None:
        raise AssertionError(message)

    def on_send(self, idempotency_key: str) -> None:
        self.sent.add(idempotency_key)

    def on_result(self, result: object) -> None:
        if self.call == "do":
            self.values["action result"] = result

    def on_read(self, role: str, value: object) -> None:
        if lost := next(_losses(self.values.get(role), value, role), None):
            raise AssertionError(f"the {lost} is not read back from JSON as it was written")


def _losses(written: Any, read: Any, path: str, *, is_field: bool = False) -> Iterator[str]:
    """Compare the fields of equal classes. Yield only paths, since the values may be secret."""
    parts: dict[object, tuple[object, object]] = {}
    if isinstance(read, BaseModel) or dataclasses.is_dataclass(read):
        if isinstance(written, type(read)):
            parts = {name: (getattr(written, name), getattr(read, name)) for name in _fields(read)}
            is_field = True
            yield from (f"{path}.{name}" for name in _unconverted(written, read))
    elif isinstance(written, dict) and isinstance(read, dict) and len(written) == len(read):
        parts = {key: (written[key], read[key]) for key in written.keys() & read.keys()}
    elif isinstance(written, _LISTS) and isinstance(read, _LISTS) and len(written) == len(read):
        parts = dict(enumerate(zip(written, read, strict=True)))
    elif is_field and written != read and not _is_converted(written, read):
        yield path
    for name, pair in parts.items():
        yield from _losses(*pair, f"{path}.{name}", is_field=is_field)


def _fields(value: Any) -> list[str]:
    if isinstance(value, BaseModel):
        return list(type(value).model_fields)
    return [one.name for one in dataclasses.fields(value)]


def _unconverted(written: object, read: object) -> Iterator[str]:
    """A model's own `__init__` may skip the conversion to the declared types, as in SQLModel."""
    if isinstance(read, BaseModel) and read.__pydantic_custom_init__:
        for name, declared in type(read).model_fields.items():
            types = (declared.annotation, *get_args(declared.annotation))
            before, after = getattr(written, name), getattr(read, name)
            if before != after and type(before) in types and type(after) not in types:
                yield name


def _is_converted(written: object, read: object) -> bool:
    """Whether only the type differs, as for a `Decimal` in a field of the type `Any`."""
    if type(written) is type(read):
        return False
    return _json.encode(written).strip('"') == _json.encode(read).strip('"')


async def _value_of(function: Callable[[], object]) -> object:
    value = function()
    return await value if inspect.isawaitable(value) else value


async def _call(
    function: Callable[..., object],
    branch: Branch,
    body: bytes,
    new_attempt: Callable[..., Attempt],
    options: CheckOptions,
) -> Response:
    arguments, headers = options.get("arguments", {}), httpx.Headers(options.get("headers"))
    has_barrier, is_confirm = options.get("try_has_barrier", True), branch.op == "confirm"
    handler = Handler(
        # Not by `__wrapped__`, which would also remove the application's decorators.
        getattr(function, "assent_function", function),
        options["barrier"] if has_barrier or is_confirm else None,
        lambda one: one.name in arguments,
        try_has_barrier=has_barrier or not is_confirm,
    )
    session = options.get("session", getattr(function, "assent_session", None))
    attempt = new_attempt(headers, options.get("path_params", {}), session)
    with attempt.running():
        injected = {one.name: arguments[one.name] for one in handler.injected}
        return await handler.serve(Incoming(branch, (), headers, body), attempt, injected)


def _is_asgi(app: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(app) or inspect.iscoroutinefunction(type(app).__call__)


async def _request(
    path: str,
    branch: Branch,
    body: bytes,
    new_attempt: Callable[..., Attempt],
    options: CheckOptions,
) -> Response:
    app = options["app"]

    def marked(scope: dict[str, Any], *more: Any) -> Any:
        return app({**scope, Check.KEY: Check(new_attempt)}, *more)

    ids = {name: getattr(branch, name) for name in ("gid", "trans_type", "branch_id", "op")}
    request = httpx.Request(
        "POST",
        httpx.URL("http://testserver").join(path).copy_merge_params(ids),
        headers={"Content-Type": "application/json", **options.get("headers", {})},
        content=body,
    )
    if _is_asgi(app):
        response = await httpx.ASGITransport(marked).handle_async_request(request)  # type: ignore[arg-type]
        await response.aread()
    else:
        response = httpx.WSGITransport(marked).handle_request(request)
        response.read()
    if "Assent-Barrier" not in response.headers:
        raise AssertionError(f"no handler has answered at {path}, but {response.status_code}")
    if response.headers.get("Assent-Verdict") != "success" and response.is_success:
        raise AssertionError(
            f"the handler at {path} gave no success, but a middleware has made its response a"
            f" {response.status_code}. Exempt the handlers' paths from that middleware"
        )
    return Response(response.status_code, response.text)
