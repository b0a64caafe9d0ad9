"""Keeps transactions on commit from holding connections while the cluster is down."""

import time
from collections.abc import Iterator
from contextlib import contextmanager

_SLOW_SECONDS = 0.1


class Prepares:
    """Those of a client's transactions on commit. Threads share it."""

    def __init__(self) -> None:
        self._open: dict[object, float] = {}
        self.has_failed = False
        """The last one has not reached the cluster."""
        self.failure_count = 0

    @contextmanager
    def watching(self) -> Iterator[None]:
        own = object()
        self._open[own] = time.monotonic()
        try:
            yield
        finally:
            del self._open[own]

    @property
    def suggest_outage(self) -> bool:
        oldest = min(self._open.copy().values(), default=None)
        is_slow = oldest is not None and time.monotonic() - oldest >= _SLOW_SECONDS
        return self.has_failed or is_slow

    @property
    def are_retrying(self) -> bool:
        """The cluster was down, and another prepare is finding out whether it is back."""
        return self.has_failed and bool(self._open)
