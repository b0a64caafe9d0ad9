"""Finds a handler's mistakes by running it under the failures that production has."""

import gc
import inspect
import threading
import uuid
import warnings
from collections.abc import Callable, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from typing_extensions import Required, TypedDict, Unpack

from . import _json
from ._attempt import Attempt
from ._barrier import BaseBarrier
from ._branch import Branch
from ._handler import Handler
from ._http import Incoming
from ._io import Deadline, run_sync

_THREAD_WAIT = 1.0
_INJECTED = "the test kit has failed this call before its commit"


class CheckOptions(TypedDict, total=False):
    barrier: Required[BaseBarrier[Any] | None]
    reset: Required[Callable[[], object]]
    """Restores the data before each scenario."""
    state: Required[Callable[[], object]]
    """Reads what must change only once, such as balances. It waits for the handler's jobs."""
    compensation: Callable[..., object]
    arguments: Mapping[str, object]
    """By name, the values of the parameters that the framework would provide."""
    session: object
    """The session of repositories in `arguments`, in whose transaction the barrier then runs."""


def check_handler(
    action: Callable[..., object], payload: object, **options: Unpack[CheckOptions]
) -> None:
    """Raise an AssertionError if repeats, failures or reordering change what a handler does."""
    if inspect.iscoroutinefunction(action):
        raise TypeError(f"{action.__name__} is async, so await check_async_handler")
    run_sync(check_async_handler(action, payload, **options))


async def check_async_handler(
    action: Callable[..., object], payload: object, **options: Unpack[CheckOptions]
) -> None:
    """Is `check_handler` for an `async def` handler. `reset` and `state` may be async too."""
    functions = {"action": action, "compensate": options.get("compensation")}
    handlers = {op: _handler_of(one, options) for op, one in functions.items() if one}

    async def state_after(calls: str) -> object:
        """An op with `!` fails before its commit."""
        await _value_of(options["reset"])
        gid = f"check-{uuid.uuid4()}"
        sent: dict[str, set[str]] = {}
        for call in calls.split():
            op, attempt = call.rstrip("!"), _Attempt(fails=call.endswith("!"))
            attempt.session = options.get("session", getattr(functions[op], "assent_session", None))
            incoming = Incoming(
                Branch(gid, "saga", "01", op), (), {}, _json.encode(payload).encode()
            )
            await _deliver(handlers[op], incoming, attempt, options.get("arguments", {}))
            if new := attempt.sent - sent.setdefault(op, attempt.sent):
                raise AssertionError(f"a retry has sent the new gid {min(new)}. Use derive_gid")
        return deepcopy(await _value_of(options["state"]))

    scenarios = [
        ("a failure after the commit, and a repeat", "action action", "action"),
        ("a failure before the commit, and a retry", "action! action", "action"),
    ]
    if "compensate" in handlers:
        scenarios += [
            (
                "a repeated compensation",
                "action compensate! compensate compensate",
                "action compensate",
            ),
            ("a compensation before its action", "compensate action", ""),
        ]
    with warnings.catch_warnings(record=True) as caught:
        warnings.filterwarnings("always", "coroutine .* was never awaited")
        for what, calls, equivalent in scenarios:
            expected, found = await state_after(equivalent), await state_after(calls)
            if found != expected:
                raise AssertionError(f"after {what}, the state is {found!r}, not {expected!r}")
        gc.collect()
    for warning in caught:
        if str(warning.message).endswith("was never awaited"):
            raise AssertionError(warning.message)


@dataclass(eq=False)
class _Attempt(Attempt):
    fails: bool = False
    sent: set[str] = field(default_factory=set)

    def before_commit(self) -> None:
        if self.fails:
            raise RuntimeError(_INJECTED)

    def on_swallowed_refusal(self, message: str) -> None:
        raise AssertionError(message)

    def on_send(self, idempotency_key: str) -> None:
        self.sent.add(idempotency_key)


def _handler_of(function: Callable[..., object], options: CheckOptions) -> Handler:
    # Not by `__wrapped__`, which would also remove the application's decorators.
    function = getattr(function, "assent_function", function)
    return Handler(
        function, options["barrier"], lambda one: one.name in options.get("arguments", {})
    )


async def _value_of(function: Callable[[], object]) -> object:
    value = function()
    return await value if inspect.isawaitable(value) else value


async def _deliver(
    handler: Handler, incoming: Incoming, attempt: Attempt, arguments: Mapping[str, object]
) -> None:
    threads = set(threading.enumerate())
    with attempt.running():
        injected = {one.name: arguments[one.name] for one in handler.injected}
        response = await handler.serve(incoming, attempt, injected)
    deadline = Deadline(_THREAD_WAIT)
    for thread in set(threading.enumerate()) - threads:
        if thread.is_alive():
            thread.join(deadline.left)
    is_refusal = response.status == 409 and incoming.branch.op == "action"
    if response.status != 200 and not is_refusal and _INJECTED not in response.body:
        raise AssertionError(f"{incoming.branch} got {response.status}: {response.body}")
