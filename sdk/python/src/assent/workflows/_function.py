"""Drives a workflow's coroutine with `send`, on a thread of the worker.

While the function runs, that thread's running loop is a `_Trap`. Whatever asyncio schedules then
stops the workflow, in a way that no `except` can turn into a fallback. Django's ORM also refuses to
run beside a loop. Nothing is patched, and no other thread is affected.
"""

import asyncio
import contextvars
import logging
import sys
import threading
import traceback
from collections.abc import Callable, Coroutine, Generator
from types import FrameType
from typing import Any, NoReturn

from .._errors import UsageError

_log = logging.getLogger("assent")

_CLOSES_MAX = 16
_ASYNC_LIBRARIES = ("asyncio", "anyio", "sniffio", "aiohttp")
_IN_A_STEP = "Put I/O into a step, and use flow.run"
_REPLACEMENTS = {
    "sleep": "Use flow.sleep",
    "gather": "Use flow.gather",
    "wait": "Use flow.gather or flow.race",
    "as_completed": "Use flow.race",
    "create_task": "A step starts at flow.run, so await its result later, or use flow.gather",
    "ensure_future": "A step starts at flow.run, so await its result later, or use flow.gather",
    "wait_for": "Use the timeout of the step or of flow.wait_for",
    "timeout": "Use the timeout of the step or of flow.wait_for",
}


class Unwinding(BaseException):
    """Ends the function where a call cannot return. The execution has already noted why."""


class Blocked:
    """What the function yields while it waits."""

    def __await__(self) -> Generator["Blocked", None, None]:
        yield self


def _foreign(what: str, name: str) -> UsageError:
    # The remedy comes first, because "assent stuck" shows only the beginning.
    remedy = _REPLACEMENTS.get(name, _IN_A_STEP)
    return UsageError(f"{remedy}. A workflow cannot use {what}, because a replay would differ")


def _is_in_asyncio(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__", "")).startswith("asyncio.")


def _refuse(method: str) -> Callable[..., NoReturn]:
    def refuse(loop: "_Trap", *arguments: object, **_: object) -> NoReturn:
        for argument in arguments:
            if isinstance(argument, Coroutine):
                argument.close()
        name, what = method, f"the event loop's {method}"
        frame: FrameType | None = sys._getframe(1)
        while frame and _is_in_asyncio(frame):
            name = frame.f_code.co_name
            what = f"asyncio.{name}"
            frame = frame.f_back
        loop.on_misuse(_foreign(what, name))
        raise Unwinding

    return refuse


class _Trap(asyncio.AbstractEventLoop):
    def __init__(self, on_misuse: Callable[[UsageError], None]) -> None:
        self.on_misuse = on_misuse

    def get_debug(self) -> bool:
        return False

    def is_running(self) -> bool:
        return True

    def is_closed(self) -> bool:
        return False


for _method in vars(asyncio.AbstractEventLoop).keys() - vars(_Trap).keys():
    if not _method.startswith("_"):
        setattr(_Trap, _method, _refuse(_method))


def raise_misuse(error: UsageError) -> NoReturn:
    """In a workflow's function, it stops the workflow instead."""
    if isinstance(loop := asyncio._get_running_loop(), _Trap):
        loop.on_misuse(error)
        raise Unwinding
    raise error


def explained(error: BaseException) -> BaseException:
    """Some I/O fails in its own way before it reaches the trap, and gives the wrong advice."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    module = str(frames[-1].f_globals.get("__name__")) if frames else ""
    if type(error).__name__ == "SynchronousOnlyOperation":
        problem = _foreign("Django's ORM", "")
    elif not isinstance(error, RuntimeError) or module.partition(".")[0] not in _ASYNC_LIBRARIES:
        return error
    elif module == "asyncio.taskgroups":
        problem = _foreign("asyncio.TaskGroup", "gather")
    else:
        problem = _foreign("async I/O", "")
    problem.__cause__ = error
    return problem


class Function:
    """One call of a workflow's function. It has context variables of its own."""

    def __init__(
        self, coroutine: Coroutine[Any, Any, None], on_misuse: Callable[[UsageError], None]
    ) -> None:
        self._coroutine = coroutine
        self._on_misuse = on_misuse
        self._trap = _Trap(on_misuse)  # type: ignore[abstract]
        self._context = contextvars.Context()
        self._thread: int | None = None
        self._has_ended = False

    @property
    def is_current(self) -> bool:
        return self._thread == threading.get_ident()

    def resume(self) -> None:
        """Run it until it waits or ends."""
        if self._has_ended:
            return
        try:
            awaited = self._inside(self._coroutine.send, None)
        except StopIteration:
            self._has_ended = True
            return
        if not isinstance(awaited, Blocked):
            # Only asyncio.sleep(0) yields None.
            name = "sleep" if awaited is None else ""
            self._on_misuse(_foreign("an await that is not of its flow", name))

    def close(self) -> None:
        """Run its `finally` blocks now, and not in whichever thread collects the coroutine."""
        self._has_ended = True
        for _ in range(_CLOSES_MAX):
            try:
                self._inside(self._coroutine.close)
            except RuntimeError:
                # It has awaited a step, which does not begin. The next close ends that await.
                continue
            return
        _log.warning("a workflow's function swallows GeneratorExit in a loop, and is abandoned")

    def _inside(self, call: Callable[..., object], *arguments: object) -> object:
        outer = asyncio._get_running_loop()
        self._thread = threading.get_ident()
        asyncio._set_running_loop(self._trap)
        try:
            return self._context.run(call, *arguments)
        finally:
            asyncio._set_running_loop(outer)
            self._thread = None
