"""Lets a backlog of calls wait on the event loop, so that it exhausts no pool of its host.

FastAPI runs each blocking dependency and the handler in a thread of their own, while the request
keeps its connection. Once all threads wait for connections, the requests that hold them get no
thread, and nothing moves.
"""

import asyncio
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any
from weakref import WeakKeyDictionary

from anyio import move_on_after
from anyio.to_thread import current_default_thread_limiter

from ._barrier import BaseBarrier
from ._http import NotAcceptedError

_WAIT_SECONDS_MAX = 30
_THREAD_SHARE = 3 / 4


class _Limit:
    def __init__(self, size: Callable[[], float]) -> None:
        self._size = size
        self._current: tuple[object, asyncio.Semaphore] | None = None

    def semaphore(self) -> asyncio.Semaphore:
        """Tests run each case in a new loop, and a semaphore belongs to one."""
        size = int(min(self._size(), 1 << 30))
        key = (asyncio.get_running_loop(), size)
        if self._current is None or self._current[0] != key:
            self._current = (key, asyncio.Semaphore(max(1, size)))
        return self._current[1]


_threads = _Limit(lambda: current_default_thread_limiter().total_tokens * _THREAD_SHARE)
_connections: WeakKeyDictionary[BaseBarrier[Any], _Limit] = WeakKeyDictionary()


async def admit(barrier: BaseBarrier[Any] | None, *, is_async: bool) -> ExitStack:
    """Wait for the call's turn, and return what ends it. Other routes keep a share of each pool."""
    limits = [] if is_async else [_threads]
    if barrier is not None:
        database = barrier._core.database
        limit = _connections.setdefault(barrier, _Limit(lambda: database.connections_max() - 1))
        limits.insert(0, limit)
    with ExitStack() as turn:
        for semaphore in (one.semaphore() for one in limits):
            await _acquire(semaphore)
            turn.callback(semaphore.release)
        return turn.pop_all()


async def _acquire(semaphore: asyncio.Semaphore) -> None:
    with move_on_after(_WAIT_SECONDS_MAX):
        await semaphore.acquire()
        return
    raise NotAcceptedError(503, "too many calls wait for a database connection or a thread")
