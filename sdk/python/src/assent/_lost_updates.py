"""Runs the calls of two gids at the same time, for `check_handler`.

The first commit is delayed, so that the other call reads the old state, unless a lock that lasts
until the commit stops it.
"""

import asyncio
import sys
import threading
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from ._io import Deadline, run_sync

PAIRS = (("do", "do"), ("do", "undo"), ("undo", "undo"), ("confirm", "confirm"))

_COMMIT_DELAY = 0.2
"""A call that has not reached its commit by then is taken to wait for a lock."""
_POLL = 0.005

Delivery = Callable[[], Coroutine[Any, Any, object]]


class CommitGate:
    """Holds the first commit until the other call reaches its own, ends, or takes too long."""

    def __init__(self) -> None:
        self._first = threading.Lock()
        self._open = threading.Event()

    async def arrive(self, *, is_async: bool) -> None:
        if self._first.acquire(blocking=False):
            deadline = Deadline(_COMMIT_DELAY)
            while not self._open.wait(0 if is_async else deadline.left) and deadline.left > 0:
                if is_async:
                    await asyncio.sleep(_POLL)
        self.open()

    def open(self) -> None:
        self._open.set()


async def together(deliveries: Sequence[Delivery], *, is_async: bool) -> None:
    """Wait for all, so that none outlives a failure, and raise the first error."""
    if is_async:
        for end in await asyncio.gather(*(one() for one in deliveries), return_exceptions=True):
            if isinstance(end, BaseException):
                raise end
        return
    with ThreadPoolExecutor(len(deliveries)) as threads:
        for future in [threads.submit(_in_thread, one) for one in deliveries]:
            future.result()


def _in_thread(delivery: Delivery) -> None:
    try:
        run_sync(delivery())
    finally:
        # An open connection of this thread would keep Django from dropping its test database.
        if django := sys.modules.get("django.db"):
            django.connections.close_all()
