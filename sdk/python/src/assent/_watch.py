"""Keeps the application's code from ending the barrier's transaction."""

import asyncio
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import NoReturn

from ._attempt import Attempt, open_attempt, setting
from ._errors import RefusalError, UsageError, open_refusals

_LEAD = r"(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
_ENDING = (
    r"commit|end|abort|begin(?!\s+not\s+atomic)|start\s+transaction|prepare\s+transaction|xa"
    r"|rollback(?!\s+(?:work\s+|transaction\s+)?to\b)|set\s[^;]*\bautocommit"
)
_IMPLICIT = (
    r"(?:create|drop)(?!\s+temporary\b)|alter|rename|truncate|lock|grant|revoke|optimize|flush"
)
_ENDS_POSTGRESQL = re.compile(rf"{_LEAD}(?:{_ENDING})\b", re.I)
_ENDS_MYSQL = re.compile(rf"{_LEAD}(?:{_ENDING}|{_IMPLICIT})\b", re.I)
_UNDOES = re.compile("(ROLLBACK TO|RELEASE) SAVEPOINT ")

_current: ContextVar["Watch | None"] = ContextVar("watch", default=None)


def _task_or_thread() -> object:
    try:
        return asyncio.current_task()
    except RuntimeError:
        return threading.get_ident()


@contextmanager
def reporting_swallowed_refusals() -> Iterator[None]:
    refusals: list[RefusalError] = []
    with setting(open_refusals, refusals):
        yield
    if refusals:
        (open_attempt() or Attempt()).on_swallowed_refusal(
            f"a {type(refusals[0]).__name__} was caught, so what was written before it commits."
            " Raise it, or call its dismiss() if that is intended"
        )


class Watch:
    """Guards one transaction while the application's code runs in it."""

    def __init__(self, *, is_mysql: bool) -> None:
        self.is_active = self.has_run = False
        self.misuse: UsageError | None = None
        self._ends = _ENDS_MYSQL if is_mysql else _ENDS_POSTGRESQL
        self._attempt: Attempt | None = None
        self._owner = _task_or_thread()

    @staticmethod
    def is_nested() -> bool:
        # Another task may have inherited the context, and work for other requests.
        watch = _current.get()
        return watch is not None and watch.is_active and watch._owner == _task_or_thread()

    @contextmanager
    def running(self, attempt: Attempt | None = None) -> Iterator[None]:
        self._attempt = attempt
        self.is_active = self.has_run = True
        try:
            with setting(_current, self), reporting_swallowed_refusals():
                yield
        except Exception as error:
            # Even if the code has caught it, or has turned it into a refusal.
            if self.misuse is None or self.misuse is error:
                raise
        finally:
            self.is_active = False
        self.check()

    def is_outlived(self) -> bool:
        """Whether this task was started by the code, which has returned since."""
        return _current.get() is self and not self.is_active

    def committed(self) -> None:
        if self._attempt:
            self._attempt.has_committed = True

    def check(self) -> None:
        if self.misuse:
            raise self.misuse

    def fail(self, message: str) -> NoReturn:
        self.misuse = self.misuse or UsageError(message)
        raise self.misuse

    def before_statement(self, statement: str) -> None:
        if not _UNDOES.match(statement):
            self.check()
        if self.is_active and self._ends.match(statement):
            self.fail(f"this statement would end the barrier's transaction: {statement[:40]}")
