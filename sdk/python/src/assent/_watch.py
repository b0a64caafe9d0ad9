"""Notices what an application's code does that would lose or repeat an effect."""

import asyncio
import concurrent.futures
import logging
import re
import sys
import threading
import warnings
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cache
from importlib import import_module
from typing import Any, NoReturn
from weakref import ref

from ._errors import RefusalError, UsageError, open_refusals
from ._handoff import (
    Work,
    as_own_code,
    carried,
    handed_off,
    holds,
    is_worker,
    origin,
    setting,
    wrap,
)
from ._io import BlockingIo, Deadline
from ._stable import unstable_part

Sleep = Callable[[float], Awaitable[None]]

_log = logging.getLogger("assent")

REPEATED_WRITE = (
    "a second session or connection writes in a dependency, or in a thread or task of a call that"
    " has not committed, so every retry would repeat it. Write with the barrier's session, or use"
    " outside_barrier() for what may be repeated, and to start a long-lived worker"
)
LEAD = r"(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
READS = re.compile(
    rf"{LEAD}[(\s]*(?:select|show|set|reset|use|pragma|describe|values|savepoint|release|rollback"
    r"|begin|with(?!.*\b(?:insert|delete|merge|(?<!for )(?<!key )update)\b))\b",
    re.I | re.S,
)
_ENDING = (
    r"commit|end|abort|begin(?!\s+not\s+atomic)|start\s+transaction|prepare\s+transaction|xa"
    r"|rollback(?!\s+(?:work\s+|transaction\s+)?to\b)|set\s[^;]*\bautocommit"
)
_IMPLICIT = (
    r"(?:create|drop)(?!\s+temporary\b)|alter|rename|truncate|lock|grant|revoke|optimize|flush"
)
ENDS_POSTGRESQL = re.compile(rf"{LEAD}(?:{_ENDING})\b", re.I)
_ENDS_MYSQL = re.compile(rf"{LEAD}(?:{_ENDING}|{_IMPLICIT})\b", re.I)
_UNDOES = re.compile("(ROLLBACK TO|RELEASE) SAVEPOINT ")
_STRAY_WAIT = 1.0
_COMMIT_WAIT, _COMMIT_POLL = 10.0, 0.005
_REFUSAL_TIME = 60.0
_SESSIONS_MAX = 64
_DETACHED_MAX = 1_000

_current: ContextVar["Watch | None"] = carried("watch")
_attempt: ContextVar["Attempt | None"] = carried("attempt")
_is_outside: ContextVar[bool | None] = carried("is_outside")
_dropped: ContextVar[list[str] | None] = ContextVar("dropped", default=None)
_sessions: ContextVar[tuple[ref[Any], ...]] = ContextVar("sessions", default=())

may_read: set[str] = set()
"""The ORMs that are guarded without the application's asking. Only their writes are stopped."""


def _guard_loaded_orms() -> None:
    for orm, loaded in (("sqlalchemy", "sqlalchemy"), ("django", "django.db")):
        if loaded in sys.modules:
            _guard(orm)


@cache
def _guard(orm: str) -> None:
    if f"{__package__}.{orm}" not in sys.modules:
        may_read.add(orm)
    try:
        import_module(f".{orm}", __package__)
    except Exception:
        _log.warning("a handler's writes through %s are not guarded", orm, exc_info=True)


@contextmanager
def outside_barrier() -> Iterator[None]:
    """Allow other connections, any gid, and threads and tasks of your own in a handler. Each retry
    repeats that work, and no rollback undoes it. That suits an audit log, or a read replica."""
    with setting({_is_outside: True, handed_off: None}):
        yield


@dataclass
class Attempt:
    """One request of a call, with its dependencies, threads and tasks. Others may follow it."""

    gid: str
    data: list[str]
    """What is the same in every attempt."""
    guards_dependencies: bool = False
    is_open: bool = True
    has_committed: bool = False
    """Its function has committed with the barrier, or has succeeded without one."""
    misuse: UsageError | None = None
    background: object = None
    """The jobs that are to run after the response."""
    sessions: list[ref[Any]] = field(default_factory=list)
    lock: threading.RLock = field(default_factory=threading.RLock)
    """Orders its success and the refusal of a gid in another thread."""

    @contextmanager
    def running(self) -> Iterator[None]:
        _guard_loaded_orms()
        with as_own_code(), setting({_attempt: self, _current: None, _is_outside: None}):
            yield

    def close(self) -> None:
        self.is_open = False

    def succeed_without_barrier(self) -> None:
        with self.lock:
            self.check()
            self.has_committed = True

    def check(self) -> None:
        """Fail even if the code has swallowed the error."""
        if self.misuse:
            raise self.misuse


def fail(message: str) -> NoReturn:
    """Stop what the code is doing, and fail its call, unless that has ended."""
    if watch := Watch.current():
        watch.fail(message)
    error = UsageError(message)
    if (watch := _current.get()) and not (watch.is_committing or watch.has_ended):
        # Only a retry can make up for what is stopped here.
        watch.misuse = watch.misuse or error
    if attempt := _attempt.get():
        attempt.misuse = attempt.misuse or error
    has_ended = watch.has_ended if watch else attempt and not attempt.is_open
    if has_ended and (started := origin.get()):
        # Counted from now, so that no timer outlasts it. What still tries after it is a loop.
        started.refused_until = started.refused_until or Deadline(_REFUSAL_TIME)
    # The exception of a thread or task may reach nobody.
    _log.error(message, stack_info=True)
    raise error


def is_left_behind() -> bool:
    """Whether this thread or task has outlived the handler that has started it."""
    watch = _current.get()
    return bool(watch and not watch.is_active and not _is_outside.get())


async def until_decided(sleep: Sleep) -> None:
    """Such work may go on only if the handler's transaction commits."""
    if sleep is BlockingIo.sleep and _is_on_loop():
        # It would stall every request, and the commit that it waits for.
        return
    watch, deadline = _current.get(), Deadline(_COMMIT_WAIT)
    while watch and is_left_behind() and not watch.has_ended and deadline.left:
        await sleep(_COMMIT_POLL)


def _is_on_loop() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True


def _is_released() -> bool:
    """Whether this work has outlived its guards, because no retry might make up for a refusal."""
    watch = _current.get()
    if watch and watch.is_committing and not watch.has_ended:
        # It cannot wait any longer, and it is too late to fail the call.
        return True
    attempt, started = _attempt.get(), origin.get()
    if is_worker.get():
        # Until then it may be one of the handler's own consumers.
        return not (watch.is_active if watch else attempt and attempt.is_open)
    return bool(started and started.refused_until and not started.refused_until.left)


def must_only_read() -> bool:
    """Whether a retry would repeat a write of this code, which is in no barrier's transaction."""
    if _is_outside.get() or _is_released():
        return False
    watch, attempt = _current.get(), _attempt.get()
    if watch:
        return not watch.has_committed
    return attempt is not None and attempt.guards_dependencies and not attempt.has_committed


def is_repeatable() -> bool:
    """Whether a retry of a handler may run this code again."""
    attempt = _attempt.get()
    return attempt is not None and not attempt.has_committed and not _is_released()


async def check_key(key: str, name: str, sleep: Sleep) -> None:
    """In a handler, stop an idempotency key that a retry might not choose again."""
    await until_decided(sleep)
    if (attempt := _attempt.get()) is None:
        return
    with attempt.lock:
        if attempt.has_committed or _is_outside.get() or _is_released():
            return
        if part := unstable_part(key, attempt.gid, attempt.data):
            fail(
                f"{name} has {part!r}, which is not from the call, so a retry might pay again"
                " under another. Build it from the Call and the payload, or use outside_barrier()"
                " if it is the same in every attempt"
            )


def note_session(session: object) -> None:
    """Remember an ORM's session that this request, task or thread has used."""
    if _is_outside.get():
        return
    if (attempt := _attempt.get()) and attempt.is_open:
        if len(attempt.sessions) < _SESSIONS_MAX and ref(session) not in attempt.sessions:
            attempt.sessions.append(ref(session))
    elif (noted := _sessions.get())[-1:] != (ref(session),):
        others = (one for one in noted[-_SESSIONS_MAX:] if one() not in (None, session))
        _sessions.set((*others, ref(session)))


def noted_sessions() -> list[Any]:
    attempt = _attempt.get()
    noted = attempt.sessions if attempt and attempt.is_open else _sessions.get()
    return [session for one in noted if (session := one()) is not None]


@cache
def notice_dropped_coroutines() -> None:
    def note_dropped(warn: Callable[[object], None], coroutine: Any) -> None:
        if (dropped := _dropped.get()) is not None and not dropped:
            dropped.append(coroutine.__qualname__)
        warn(coroutine)

    # CPython calls it for a coroutine that was never awaited, whatever the filters are.
    wrap(warnings, "_warn_unawaited_coroutine", note_dropped)


@contextmanager
def all_awaited() -> Iterator[None]:
    """Fail if the block ends well, but has dropped a coroutine without running it."""
    notice_dropped_coroutines()
    dropped: list[str] = []
    with setting({_dropped: dropped}):
        yield
    if dropped:
        raise UsageError(f"{dropped[0]}() was called without await, so it has not run")


@contextmanager
def nothing_swallowed() -> Iterator[None]:
    """Fail if the block ends well, but has swallowed a refusal or dropped a coroutine."""
    refusals: list[RefusalError] = []
    with all_awaited(), setting({open_refusals: refusals}):
        yield
    if refusals:
        raise UsageError(
            f"a refusal was swallowed. Raise it, or call its dismiss() to go on: {refusals[0]}"
        ) from refusals[0]


class Watch:
    """Guards one transaction while the application's code runs in it."""

    def __init__(self, *, is_mysql: bool) -> None:
        self.is_active = self.is_committing = self.has_ended = self.has_committed = False
        self.misuse: UsageError | None = None
        self.detached: set[Any] = set()
        """The objects without a session that the code has changed."""
        self._ends = _ENDS_MYSQL if is_mysql else ENDS_POSTGRESQL
        self._attempt: Attempt | None = None
        self._work: Work = {}
        self._tasks: set[asyncio.Task[Any]] = set()

    @staticmethod
    def current() -> "Watch | None":
        # A task that a handler has started inherits its context, and may outlive it.
        watch = _current.get()
        return watch if watch and watch.is_active else None

    @contextmanager
    def running(self, attempt: Attempt | None = None) -> Iterator[None]:
        _guard_loaded_orms()
        self._attempt = attempt
        # A worker's own transaction must not revive the call that has started that worker.
        outer = _attempt.get()
        inherited = attempt or (outer if outer and outer.is_open and not is_worker.get() else None)
        self.is_active = True
        try:
            with (
                setting({_current: self, _is_outside: None, handed_off: self._work}),
                setting({_attempt: inherited}),
                as_own_code(),
                nothing_swallowed(),
            ):
                yield
        except Exception as error:
            # Even if the code has caught it, or has turned it into a refusal.
            if self.misuse is None or self.misuse is error:
                raise
        finally:
            self.is_active = False
        if self.misuse:
            raise self.misuse

    def has_left_behind(self) -> bool:
        return _current.get() is self and not self.is_active

    def before_commit(self) -> None:
        """Work that the code has left behind may have been stopped since its return."""
        if self.misuse:
            raise self.misuse
        self.is_committing = True

    def end(self, *, has_committed: bool) -> None:
        self.has_committed |= has_committed
        if self._attempt:
            self._attempt.has_committed = self.has_committed
        self.has_ended = True

    def fail(self, message: str) -> NoReturn:
        self.misuse = self.misuse or UsageError(message)
        raise self.misuse

    def before_own_statement(self, statement: str) -> None:
        if self.misuse and not _UNDOES.match(statement):
            raise self.misuse
        if self.is_active and self._ends.match(statement):
            self.fail(f"this statement would end the barrier's transaction: {statement[:40]}")

    def before_other_statement(self) -> None:
        if _is_outside.get():
            return
        self.misuse = self.misuse or UsageError(
            "a second session or connection is outside the barrier's transaction. Use the one"
            " that the barrier provides, or outside_barrier() for what may be repeated"
        )
        # If the handler has returned meanwhile, it may commit, so this thread awaits that outcome.
        if self.is_active:
            raise self.misuse

    def before_detached_change(self, state: object) -> None:
        if not _is_outside.get() and len(self.detached) < _DETACHED_MAX:
            self.detached.add(state)

    def note_task(self) -> None:
        """Remember that the current task uses the transaction."""
        if task := asyncio.current_task():
            self._tasks.add(task)

    async def check_work(self, session: object, *, is_async: bool) -> None:
        """Fail if a thread or task could use the session after the commit, and lose its write."""
        if is_async:
            # A task that was only just created gets to its first statement.
            await asyncio.sleep(0)
        if self._attempt and holds(self._attempt.background, session):
            self.fail("a background task has the barrier's session, which ends before it runs")
        users: set[Any] = {one for one, job in self._work.copy().items() if holds(job, session)}
        if is_async:
            users = (users | self._tasks) - {asyncio.current_task()}
        if strays := {one for one in users if not one.done()}:
            try:
                self.fail("a task or thread that has the barrier's session was not awaited")
            finally:
                # Their next statements fail, so they leave the connection before its rollback.
                tasks = {one for one in strays if asyncio.isfuture(one)}
                if not is_async:
                    concurrent.futures.wait(strays - tasks, timeout=_STRAY_WAIT)
                elif tasks:
                    await asyncio.wait(tasks, timeout=_STRAY_WAIT)
