"""One request of a call, which the code that serves it finds in its context."""

import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import lru_cache
from typing import TypeVar

T = TypeVar("T")

current_attempt: ContextVar["Attempt | None"] = ContextVar("attempt", default=None)

_running: set["Attempt"] = set()


class Purpose(Enum):
    """What a barrier runs in the application's session."""

    CALL = auto()
    MESSAGE = auto()
    CHECK = auto()
    """A call by the test kit."""


@dataclass(eq=False)
class Attempt:
    headers: Mapping[str, str] = field(default_factory=dict)
    path_params: Mapping[str, object] = field(default_factory=dict)
    session: object = None
    """The application's session, if the barrier is to run in its transaction."""
    purpose: Purpose = Purpose.CALL
    barrier: object = None
    gid_prefixes: set[str] = field(default_factory=set)
    """The call's gid with its branch id, and its derived gids. The bare gid is too general."""
    is_open: bool = True
    has_committed: bool = False
    """Its function has committed with the barrier, or has succeeded without one."""
    on_commit: list[Callable[[], object]] = field(default_factory=list)
    endpoint: str = ""
    """The test kit's node, which replaces the endpoints of each client that a step uses."""
    on_wait: Callable[[], None] = lambda: None
    """Its code waits for a workflow, which may need the room that this code takes."""

    def before_commit(self) -> None:
        """The test kit overrides it, to fail a call."""

    async def delay_commit(self, *, is_async: bool) -> None:
        """The test kit overrides it, to let the call of another gid overtake."""

    def on_read(self, role: str, value: object) -> None:
        """The test kit overrides it, to compare a payload or a result with what was sent."""

    def on_result(self, result: object) -> None:
        """The test kit overrides it, for the same comparison."""

    def on_step_result(self, name: str, change: Exception | None, annotation: object) -> None:
        """The test kit overrides it, to fail if JSON may change the result of a workflow's step."""

    def on_send(self, idempotency_key: str) -> None:
        """The test kit overrides it, to compare the gids of two attempts."""

    def id_on_commit(self, given: str) -> str:
        """The test kit overrides it, because each of its scenarios needs an id of its own."""
        return given

    def on_swallowed_refusal(self, message: str) -> None:
        """The test kit overrides it, to fail the check."""
        warn_once(message)

    @contextmanager
    def running(self) -> Iterator[None]:
        _running.add(self)
        try:
            with setting(current_attempt, self):
                yield
        finally:
            # A task that it has started keeps the context, and may then serve other requests.
            self.is_open = False
            _running.discard(self)


@contextmanager
def setting(variable: ContextVar[T], value: T) -> Iterator[None]:
    # Restore the value without `reset(token)`, which fails if a framework ends the block in a copy
    # of the context.
    before = variable.get()
    variable.set(value)
    try:
        yield
    finally:
        variable.set(before)


def open_attempt() -> Attempt | None:
    attempt = current_attempt.get()
    return attempt if attempt and attempt.is_open else None


def is_repeatable(gid: str = "") -> bool:
    """Whether a retry of a handler may run this code, or send a request for `gid`, again."""
    if attempt := open_attempt():
        return not attempt.has_committed
    # A plain thread has no context, but a gid can name the call to which it belongs.
    return any(
        not one.has_committed and f"{gid}-".startswith(tuple(one.gid_prefixes))
        for one in _running.copy()
    )


def note_sent(idempotency_key: str) -> None:
    if (attempt := open_attempt()) and not attempt.has_committed:
        attempt.on_send(idempotency_key)


@lru_cache(maxsize=256)
def warn_once(message: str) -> None:
    logging.getLogger("assent").warning(message, stack_info=True)
