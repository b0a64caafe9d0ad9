"""What the runs of one started worker share."""

from __future__ import annotations

import threading
from collections.abc import Callable
from dataclasses import dataclass, field

from .._attempt import Attempt
from .._cluster import Cluster
from .._json import Object
from ._attempts import StepAttempt
from ._execution import Execution
from ._executor import Executor, Slots
from ._services import Services
from ._suspended import SuspendedFunctions

_WAITING_MAX = 1_000
"""Each attempt that waits keeps a thread or a task, and a connection to a node."""


class Observer:
    """The test kit overrides it."""

    replays_steps = False
    """The function begins again after each attempt and each suspension."""

    def new_context(self, headers: dict[str, str]) -> Attempt:
        return Attempt(headers)

    def on_step_error(self, gid: str, error: BaseException) -> None:
        """The step is retried."""

    def on_attempt_end(self, attempt: StepAttempt, event: Object) -> Object:
        """Return what the run learns of the attempt."""
        return event

    def on_stuck(self, gid: str, error: BaseException) -> None:
        """The workflow waits for other code."""

    def on_return(self, execution: Execution) -> None:
        """The workflow completes or continues as new."""


@dataclass(kw_only=True)
class Host:
    cluster: Cluster
    services: Services
    executor: Executor
    slots: Slots
    suspended: SuspendedFunctions
    observer: Observer
    workflow_names: frozenset[str]
    abandoned: set[StepAttempt] = field(default_factory=set)
    """The attempts that still execute, although their runs have lost their leases."""
    waiting: set[StepAttempt] = field(default_factory=set)
    """The attempts that have given their slots back, because they wait for other workflows."""
    checkpoints: threading.Semaphore = field(default_factory=lambda: threading.Semaphore(96))
    """Bounds the requests in flight, each of which takes a connection."""
    lease_requests: threading.Semaphore = field(default_factory=lambda: threading.Semaphore(32))
    """Bounded separately: they wait longer for a hung node, and must not delay lease renewals."""
    on_room: Callable[[], None] = lambda: None
    has_room: Callable[[], bool] = lambda: True


class Running:
    """An attempt, which keeps its slot until its code has ended."""

    def __init__(
        self, host: Host, attempt: StepAttempt, on_end: Callable[[Running, Object], None]
    ) -> None:
        self.attempt = attempt
        self.is_overdue = False
        """Its timeout has passed, and is reported."""
        self._host, self._on_end = host, on_end
        self._lock = threading.Lock()
        self._has_ended = False
        self._cancel: Callable[[], None] = lambda: None

    def start(self) -> None:
        host, attempt = self._host, self.attempt
        attempt.on_wait = self._make_room
        try:
            if code := attempt.code:
                self._cancel = host.executor.start(
                    lambda: attempt.run_code(code), self._end, is_async=code.is_async
                )
            else:
                host.executor.threads.submit(lambda: self._end(attempt.run_call(host.services)))
        except RuntimeError as error:
            # The process has no more threads, or the application has closed its loop.
            self._end(attempt.unknown(f"could not begin: {error}", "other", delivery="unsent"))

    def cancel(self) -> None:
        if not self.attempt.must_finish:
            self._interrupt()

    def _interrupt(self) -> None:
        """A thread cannot be cancelled, so `def` code and calls go on."""
        if not self.attempt.is_cancelled and (code := self.attempt.code) and code.is_async:
            self.attempt.is_cancelled = True
            self._cancel()

    def abandon(self) -> None:
        # Another worker may compensate now, so the sooner this attempt stops, the better.
        if self.attempt.is_repeatable:
            self._interrupt()
        with self._lock:
            if not self._has_ended:
                self._host.abandoned.add(self.attempt)

    def _make_room(self) -> None:
        """The attempt never takes its slot again, because that wait could be a deadlock too."""
        host = self._host
        with self._lock:
            if self._has_ended or self.attempt in host.waiting or len(host.waiting) >= _WAITING_MAX:
                return
            host.waiting.add(self.attempt)
        host.slots.give_back()
        host.on_room()

    def _end(self, event: Object) -> None:
        host, code = self._host, self.attempt.code
        with self._lock:
            self._has_ended = True
            was_abandoned = self.attempt in host.abandoned
            host.abandoned.discard(self.attempt)
            has_slot = self.attempt not in host.waiting
            host.waiting.discard(self.attempt)
        host.slots.give_back(code.barrier if code else None, has_slot=has_slot)
        if was_abandoned:
            host.on_room()
        self._on_end(self, host.observer.on_attempt_end(self.attempt, event))
