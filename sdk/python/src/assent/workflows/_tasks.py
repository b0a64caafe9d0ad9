"""What a function takes under a name, and the work that the worker does for it."""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Literal

from .. import _checks
from .._checks import Duration
from .._json import Object
from ._names import Fingerprint

if TYPE_CHECKING:
    from ._code import Code
    from ._services import Request

BACKOFF_MS_MAX = 3_650 * 86_400_000
"""The longest that the protocol allows."""
_JITTER = 0.1
CALL_TIMEOUT = 10
_TIMEOUT_MAX = 7 * 86_400


@dataclass(frozen=True, kw_only=True)
class Retry:
    """How a step is retried after anything but a result or a refusal. By default, for ever."""

    max_attempts: int | None = None
    """A crash uses one up only if the workflow keeps causing it. With 1, nothing is repeated."""
    initial_interval: Duration = 1
    """The backoff after the first attempt. Each further attempt doubles it."""
    max_interval: Duration = 300
    on_exhausted: Literal["roll_back", "raise"] = "roll_back"
    """With `raise`, the step is compensated alone, and the function gets `StepExhaustedError`."""

    def __post_init__(self) -> None:
        _checks.seconds(self.initial_interval, "initial_interval")
        _checks.seconds(self.max_interval, "max_interval")
        is_limited = self.max_attempts is not None
        _checks.require(
            not is_limited or (self.max_attempts or 0) > 0, "max_attempts is at least 1"
        )
        _checks.require(
            self.on_exhausted == "roll_back" or (self.on_exhausted == "raise" and is_limited),
            'on_exhausted is "roll_back", or "raise" with max_attempts',
        )

    def _backoff_ms(self, attempts: int, seed: str) -> int:
        """The jitter is a hash, so that a test repeats exactly."""
        initial = _checks.milliseconds(self.initial_interval, "initial_interval")
        limit = max(initial, _checks.milliseconds(self.max_interval, "max_interval"))
        full = min(BACKOFF_MS_MAX, limit, initial << min(attempts, 64))
        share = hashlib.sha256(f"{seed} {attempts}".encode()).digest()[0] / 255
        return max(1, round(full * (1 - _JITTER * share)))


def checked_timeout(timeout: Duration) -> float:
    seconds = _checks.seconds(timeout, "timeout")
    _checks.require(seconds <= _TIMEOUT_MAX, "a step's timeout is at most 7 days")
    return seconds


@dataclass(frozen=True, kw_only=True)
class Work:
    """It has a request or code. A cleanup has only a compensation."""

    timeout: float
    retry: Retry = field(default_factory=Retry)
    request: Request | None = None
    keeps_body: bool = False
    code: Code | None = None
    compensation: Code | None = None
    value: object = None
    """A copy of the input of the code."""


@dataclass(eq=False, slots=True)
class Promise:
    """All slots of one wait for a repeatable signal share it."""

    order: int = 0
    """It counts the settled promises of an execution from 1, and is 0 while this one is pending."""
    value: object = None
    error: Exception | None = None
    is_awaited: bool = False
    is_seen: bool = False
    """The function has got the value or the error."""
    is_handled: bool = False
    """The function has got another failure of the same `gather`, which stands for this one."""
    on_settled: Callable[[], None] | None = None


class Verbatim:
    """As the type of a result, it asks for the recorded text."""


@dataclass(eq=False, slots=True)
class Task:
    """A step, a child, a timer, a wait or a cleanup."""

    name: str
    op: Literal["action", "child", "sleep", "wait", "cleanup"]
    event: Object
    """What records its beginning."""
    result_type: Any = None
    """None if it has no value."""
    work: Work | None = None
    slot: int = 0
    """It counts the waits for a repeatable signal from 1."""
    promise: Promise = field(default_factory=Promise)
    whole: Promise | None = None
    """Of a slice: the promise of its fan-out, which is what the function awaits."""
    may_fail_alone: bool = False
    """Of a child: the function also gets a failure after which steps stand."""
    is_foreign: bool = False
    """Of a child: another program writes its result."""
    is_begun: bool = False
    is_delivered: bool = False

    def __post_init__(self) -> None:
        self.event = {**self.event, "name": self.name}

    @property
    def has_effect(self) -> bool:
        """A commit point and the workflow's end need its result."""
        return self.op in ("action", "child")

    @property
    def is_pivot(self) -> bool:
        return bool(self.event["type"] == "pivot_step")

    @property
    def has_compensation(self) -> bool:
        return self.op == "action" and "compensation" in self.event

    @property
    def is_optional(self) -> bool:
        return self.work is not None and self.work.retry.on_exhausted == "raise"

    @property
    def fingerprint(self) -> Fingerprint:
        return Fingerprint.parse(self.event.get("fingerprint", ""))
