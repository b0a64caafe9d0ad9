"""The declarations and the status of typed workflows."""

from __future__ import annotations

import hashlib
import re
from dataclasses import KW_ONLY, dataclass, replace
from datetime import datetime, timezone
from enum import Enum
from typing import Any, ClassVar, Generic, cast

from typing_extensions import TypeVar

from . import _checks
from ._json import Object
from ._records import State

Input = TypeVar("Input", default=Any)
Result = TypeVar("Result", default=Any)
Progress = TypeVar("Progress", default=Any)
Data = TypeVar("Data", default=Any)

_ANY = cast(Any, Any)
NAME = re.compile(r"[A-Za-z][\w.:-]{0,99}", re.ASCII)


@dataclass(frozen=True)
class Workflow(Generic[Input, Result, Progress]):
    """Declares a workflow by its name in the workers' definition. Pydantic validates the types."""

    name: str
    _: KW_ONLY
    input: type[Input] = _ANY
    """`types.NoneType` declares a workflow without an input."""
    result: type[Result] = _ANY
    progress: type[Progress] = _ANY

    _is_defined_here: ClassVar[bool] = False

    def __post_init__(self) -> None:
        _checks.text(self.name, "a workflow's name")


@dataclass(frozen=True)
class Signal(Generic[Data]):
    """Declares a signal. Its name and `repeatable` must be those of the workers' definition."""

    name: str
    data: type[Data] = _ANY
    _: KW_ONLY
    repeatable: bool = False

    def __post_init__(self) -> None:
        _checks.require(
            NAME.fullmatch(self.name),
            "a signal's name and key are a letter, then at most 99 letters, digits and _ . : -",
        )

    def with_key(self, key: str) -> Signal[Data]:
        """Tell several signals of one kind apart, such as the approvals of two people."""
        name = f"{self.name}:{_checks.text(key, 'key')}"
        return replace(
            self, name=name if NAME.fullmatch(name) else f"{self.name}:{encoded_key(key)}"
        )


def encoded_key(key: str) -> str:
    """Fit any key, such as an e-mail address, into a name, as every SDK does."""
    units = key.encode("utf-16-le")
    start = "".join(
        chr(low | high << 8) for low, high in zip(units[:50:2], units[1:50:2], strict=True)
    )
    readable = re.sub(r"[^\w.-]", "_", start, flags=re.ASCII)
    return f"{readable}:{hashlib.sha256(units).hexdigest()[:32]}"


class Cancellation(Enum):
    """What a rollback can undo. In every case the workflow takes no further step."""

    ACCEPTED = "accepted"
    """No pivot is in its way."""
    PENDING = "pending"
    """It waits for a pivot's outcome, or after `cancel` for a stopping point."""
    TOO_LATE = "too_late"
    """A pivot has succeeded, so it and the steps before it stay. Or the workflow has succeeded."""


@dataclass(frozen=True, kw_only=True)
class Pending:
    """One thing that a workflow waits for, such as a `step`, `signal`, `sleep` or `provider`."""

    kind: str
    name: str
    gid: str
    until: datetime | None
    attempts: int
    error: str


@dataclass(frozen=True)
class UntakenSignal:
    """The accepted signals of one name that were not received, and how many are invalid."""

    name: str
    count: int
    rejected: int


@dataclass(frozen=True, kw_only=True)
class WorkflowStatus:
    """How far a workflow has got (docs/reference/workflows.md)."""

    state: State
    activity: str
    """A word such as `running` or `waiting`, and empty after the end."""
    pending: tuple[Pending, ...]
    is_cancelled: bool
    waiting_for: str
    error: str
    """The last one of the step, compensation or callback that is being retried."""
    committed: tuple[str, ...]
    generation: int
    """It counts from 1, and grows when the workflow continues as new."""
    untaken_signals: tuple[UntakenSignal, ...]


def status_of(state: State, view: Object) -> WorkflowStatus:
    return WorkflowStatus(
        state=State.RUNNING if state is State.PREPARED else state,
        activity=view.get("activity", ""),
        pending=tuple(map(_pending_of, view.get("pending", ()))),
        is_cancelled=view.get("cancelled", False),
        waiting_for=view.get("waiting_for", ""),
        error=view.get("error", ""),
        committed=tuple(view.get("committed", ())),
        generation=max(1, view.get("generation", 1)),
        untaken_signals=tuple(
            UntakenSignal(one["name"], one.get("count", 0), one.get("rejected", 0))
            for one in view.get("untaken_signals", ())
        ),
    )


def _pending_of(one: Object) -> Pending:
    until = one.get("until_ms")
    return Pending(
        kind=one["kind"],
        name=one.get("name", ""),
        gid=one.get("gid", ""),
        until=datetime.fromtimestamp(until / 1000, timezone.utc) if until else None,
        attempts=one.get("attempts", 0),
        error=one.get("error", ""),
    )
