"""Where a worker's runs and attempts execute: its own threads, and an event loop for async code."""

from __future__ import annotations

import asyncio
import contextvars
import logging
import math
import sys
import threading
from collections import Counter
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager, suppress
from typing import Any, TypeVar

from .._barrier import BaseBarrier
from .._io import run_sync

T = TypeVar("T")

_log = logging.getLogger("assent")

_IDLE_SECONDS, _CLOSE_SECONDS = 5.0, 1.0


class _Idle:
    def __init__(self, job: Callable[[], object] | None) -> None:
        self.job = job
        self.thread = threading.current_thread()
        self.has_job = threading.Lock()
        self.has_job.acquire()


class Threads:
    """Reuses threads, and ends idle ones. They are daemons, so a step that hangs blocks no exit."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._lock = threading.Lock()
        self._idle: list[_Idle] = []
        self._is_closed = False

    def submit(self, job: Callable[[], object]) -> None:
        with self._lock:
            # The latest goes first, so that the others can end.
            if self._idle:
                idle = self._idle.pop()
                idle.job = job
                idle.has_job.release()
                return
        threading.Thread(target=self._work, args=[[job]], name=self._name, daemon=True).start()

    def close(self) -> None:
        """Wait for the idle threads to close their connections, as a test's teardown needs."""
        with self._lock:
            idle, self._idle, self._is_closed = self._idle, [], True
        for one in idle:
            one.has_job.release()
        for one in idle:
            one.thread.join(_CLOSE_SECONDS)

    def _work(self, jobs: list[Callable[[], object]]) -> None:
        # In a list, so that the thread does not keep its first job alive.
        idle = _Idle(jobs.pop())
        while idle.job is not None:
            try:
                contextvars.Context().run(idle.job)
            except Exception:
                _log.exception("a thread of the worker has failed")
            idle.job = None
            with self._lock:
                if self._is_closed:
                    break
                self._idle.append(idle)
            if not idle.has_job.acquire(timeout=_IDLE_SECONDS):
                with self._lock:
                    if idle in self._idle:
                        self._idle.remove(idle)
                        break
                idle.has_job.acquire()
        _close_connections()


def _django() -> Any:
    """Return `django.db`, if the application uses it."""
    database = sys.modules.get("django.db")
    return database if database and sys.modules["django.conf"].settings.configured else None


def _close_stale_connections() -> None:
    """Django does this around each request, and a worker has no requests."""
    if database := _django():
        try:
            database.reset_queries()
            database.close_old_connections()
        except Exception:
            _log.warning("a connection of Django cannot be closed", exc_info=True)


def _close_connections() -> None:
    if database := _django():
        database.connections.close_all()


@asynccontextmanager
async def _own_connections() -> AsyncIterator[None]:
    """Django's async queries share one thread and its connections, except in such a context."""
    if not _django():
        yield
        return
    asgiref = sys.modules["asgiref.sync"]
    async with asgiref.ThreadSensitiveContext():
        try:
            yield
        finally:
            # It also waits for a query that a cancellation has left running in that thread.
            await asgiref.sync_to_async(_close_connections)()


class Executor:
    """Runs `def` code in threads, and `async def` code on the application's loop or on its own."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None) -> None:
        self.threads = Threads("assent-step")
        self._lock = threading.Lock()
        self._loop = loop
        self._own_loop: tuple[asyncio.AbstractEventLoop, asyncio.Event] | None = None
        self._tasks: set[asyncio.Task[None]] = set()

    def start(
        self,
        work: Callable[[], Coroutine[Any, Any, T]],
        on_end: Callable[[T], None],
        *,
        is_async: bool,
    ) -> Callable[[], None]:
        """`work` must not raise. Return what cancels it, if it is async and has begun."""
        if is_async:
            return self._start_async(work, on_end)

        def job() -> None:
            _close_stale_connections()
            end = run_sync(work())
            _close_stale_connections()
            on_end(end)

        self.threads.submit(job)
        return lambda: None

    def _start_async(
        self, work: Callable[[], Coroutine[Any, Any, T]], on_end: Callable[[T], None]
    ) -> Callable[[], None]:
        loop = self._event_loop()
        working: list[asyncio.Task[Any] | None] = []

        async def run() -> None:
            ends: list[T] = []
            try:
                async with _own_connections():
                    working.append(asyncio.current_task())
                    ends.append(await work())
                    working.clear()
            finally:
                for end in ends:
                    on_end(end)

        def begin() -> None:
            task = loop.create_task(run())
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

        def cancel() -> None:
            # The application may have closed its loop.
            with suppress(RuntimeError):
                loop.call_soon_threadsafe(lambda: [task.cancel() for task in working if task])

        loop.call_soon_threadsafe(begin, context=contextvars.Context())
        return cancel

    def _event_loop(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                is_ready = threading.Event()

                async def serve() -> None:
                    self._own_loop = asyncio.get_running_loop(), asyncio.Event()
                    is_ready.set()
                    await self._own_loop[1].wait()

                self._loop_thread = threading.Thread(
                    target=asyncio.run, args=[serve()], name="assent-loop", daemon=True
                )
                self._loop_thread.start()
                is_ready.wait()
                assert self._own_loop is not None
                self._loop = self._own_loop[0]
            return self._loop

    def close(self) -> None:
        self.threads.close()
        if self._own_loop:
            loop, is_over = self._own_loop
            loop.call_soon_threadsafe(is_over.set)
            self._loop_thread.join(_CLOSE_SECONDS)


class Slots:
    """Admits attempts, so that a backlog exhausts no pool of the application.

    An attempt that waits has not begun, so its timeout does not run.
    """

    def __init__(self, size: int) -> None:
        self._size = size
        self._lock = threading.Lock()
        self._total = 0
        self._of_barriers: Counter[BaseBarrier[Any] | None] = Counter()
        self._waiting: dict[Callable[[], None], None] = {}

    def take(self, barrier: BaseBarrier[Any] | None, wake: Callable[[], None] | None) -> bool:
        """After False, `wake` is called when a slot is free. Without it, there is no limit."""
        # The application's other work keeps a connection.
        limit = max(1, barrier._core.database.connections_max() - 1) if barrier else math.inf
        with self._lock:
            if wake and (self._total >= self._size or self._of_barriers[barrier] >= limit):
                self._waiting[wake] = None
                return False
            self._total += 1
            self._of_barriers[barrier] += bool(barrier)
            return True

    def give_back(self, barrier: BaseBarrier[Any] | None = None, *, has_slot: bool = True) -> None:
        """An attempt can give back its slot before the connection of its barrier."""
        with self._lock:
            self._total -= has_slot
            self._of_barriers[barrier] -= bool(barrier)
            waiting, self._waiting = self._waiting, {}
        for wake in waiting:
            wake()
