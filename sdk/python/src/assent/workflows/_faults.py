"""The faults that a test has asked for, each of which strikes after an attempt's effect."""

import threading
from dataclasses import dataclass
from typing import Any, Literal

from .. import _checks
from ._attempts import StepAttempt
from ._code import CodeStep
from ._names import checked_name

Kind = Literal["lost response", "crash"]


@dataclass
class _Fault:
    kind: Kind
    name: str
    is_compensation: bool
    times: int


class Faults:
    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._waiting: list[_Fault] = []

    def add(self, kind: Kind, step: CodeStep[Any, Any] | str, times: int, undo: bool) -> None:
        _checks.require(type(times) is int and times > 0, "times is at least 1")
        name = step.name if isinstance(step, CodeStep) else checked_name(step)
        with self._lock:
            self._waiting.append(_Fault(kind, name, undo, times))

    def take(self, attempt: StepAttempt) -> Kind | None:
        """A name without an item stands for each of its items."""
        name = attempt.task.name
        with self._lock:
            for fault in self._waiting:
                is_named = f"{name}:".startswith(f"{fault.name}:")
                if is_named and fault.times and fault.is_compensation == attempt.is_compensation:
                    fault.times -= 1
                    return fault.kind
        return None

    def check_used(self) -> None:
        """A test whose fault has never struck has not tested what it claims."""
        for fault in self._waiting:
            if fault.times:
                what = "the compensation of " * fault.is_compensation + fault.name
                raise AssertionError(
                    f"a {fault.kind} was to strike {what}, but the worker has not run that often"
                    " enough. Check the name, and note that the cluster calls a compensation's URL"
                )
