"""What a started worker does with the items of its queue.

Workflows and check-backs have a poller each, so that neither takes the other's room.
"""

from __future__ import annotations

import logging
import threading
from collections.abc import Mapping, Sequence
from typing import Any

from .._barrier import AsyncBaseBarrier, BaseBarrier
from .._cluster import ClusterError
from .._errors import OngoingError, Reason
from .._io import Deadline
from .._json import Object
from ._addresses import Addresses
from ._definition import Definition
from ._executor import Threads
from ._host import Host
from ._poller import Poller
from ._run import Run
from ._slices import with_slices

_log = logging.getLogger("assent")

_CHECK_BACKS_MAX = 2
"""Each takes a connection from the application's pool."""
_CHECK_BACK_SECONDS, _SLOW_CHECK_BACKS_MAX = 30, 8
"""A query that hangs on a dead connection cannot be ended, so it then leaves its room."""
_BUSY = "this worker is full or is shutting down"


class Consumer:
    def __init__(
        self,
        host: Host,
        queue: str,
        workflows: Mapping[str, Definition[Any, Any]],
        barriers: Sequence[BaseBarrier[Any]],
        concurrency: int,
    ) -> None:
        self._host, self._queue, self._concurrency = host, queue, concurrency
        self._workflows, self._addresses = (
            with_slices(workflows),
            Addresses(host.executor, barriers),
        )
        self._threads = Threads("assent-workflow")
        self._changed = threading.Condition()
        self._runs: set[Run] = set()
        self._check_backs: set[Deadline] = set()
        self._is_closed = False
        self.pollers: list[Poller] = []
        if workflows:
            subscription = {"queue": queue, "workflows": sorted(self._workflows)}
            self.pollers.append(Poller(host.cluster, subscription, self._room, self._resume))
        if barriers:
            room, read = self._room_for_check_backs, self._addresses.read
            poller = Poller(host.cluster, {"queue": queue}, room, self._check_back, barriers=read)
            self.pollers.append(poller)
        host.on_room, host.has_room = self._note_room, lambda: self._room() > 0

    def start(self) -> None:
        for poller in self.pollers:
            poller.start()

    def stop(self, seconds: float) -> None:
        """Let running attempts end, and hand the workflows over. After that time, drop them."""
        deadline = Deadline(seconds)
        with self._changed:
            self._is_closed = True
            for run in self._runs:
                run.close()
        try:
            for poller in self.pollers:
                poller.leave()
            with self._changed:
                self._changed.wait_for(
                    lambda: not self._runs and not self._check_backs, deadline.left
                )
        finally:
            with self._changed:
                if self._runs:
                    count = len(self._runs)
                    _log.warning("%d workflows go to other workers when their leases end", count)
                for run in self._runs:
                    run.halt()
            self._threads.close()

    def halt(self, gid: str) -> None:
        """Drop a workflow as a crash would. The test kit calls it."""
        with self._changed:
            for run in self._runs:
                if run._gid == gid:
                    run.halt()

    def _note_room(self) -> None:
        for poller in self.pollers:
            poller.note_room()

    def _room(self) -> int:
        # A thread that hangs cannot be ended, so a worker with many of them leaves work to others.
        return max(0, self._runs_max() - len(self._runs) - len(self._host.abandoned))

    def _runs_max(self) -> int:
        """A workflow whose step waits for another workflow leaves its room to that one."""
        return self._concurrency + len({attempt.gid for attempt in self._host.waiting.copy()})

    def _room_for_check_backs(self) -> int:
        slow_count = sum(not deadline.left for deadline in self._check_backs.copy())
        room = _CHECK_BACKS_MAX + min(slow_count, _SLOW_CHECK_BACKS_MAX)
        return max(0, room - len(self._check_backs))

    def _resume(self, poller: Poller, item: Object) -> None:
        run = Run(self._host, self._workflows[item["workflow"]], item["gid"])
        with self._changed:
            is_admitted = not self._is_closed and len(self._runs) < self._runs_max()
            if is_admitted:
                self._runs.add(run)
        if not is_admitted:
            poller.answer(item, "busy", _BUSY)
            return
        try:
            self._threads.submit(lambda: self._drive(run, poller, item))
        except BaseException:
            self._release(run)
            raise

    def _drive(self, run: Run, poller: Poller, item: Object) -> None:
        try:
            if run.take_lease(f"queue:{self._queue}"):
                run.drive()
            else:
                poller.answer(item, "busy", "another run is live")
        except ClusterError as error:
            # An outage is no fault of the workflow, and the cluster delivers again.
            if error.reason is not Reason.UNAVAILABLE:
                _log.error("the worker cannot resume %s: %s", item["gid"], error.message)
                poller.answer(item, "error", error.message)
        finally:
            self._release(run)

    def _release(self, run: Run) -> None:
        with self._changed:
            self._runs.remove(run)
            self._changed.notify_all()
        self._note_room()

    def _check_back(self, poller: Poller, item: Object) -> None:
        barrier, database_id = self._addresses.find(item["barrier"])
        if self._is_closed or not self._room_for_check_backs():
            poller.answer(item, "busy", _BUSY)
            return

        deadline = Deadline(_CHECK_BACK_SECONDS)

        async def ask() -> tuple[str, str]:
            try:
                has_committed = await barrier._core.check_back(item["gid"], database_id)
            except OngoingError as error:
                return "busy", str(error)
            except BaseException as error:
                _log.exception("the check-back of %s has failed, and is retried", item["gid"])
                return "error", f"{type(error).__name__}: {error}"
            return "committed" if has_committed else "not_committed", ""

        def answer(outcome: tuple[str, str]) -> None:
            try:
                poller.answer(item, *outcome)
            finally:
                with self._changed:
                    self._check_backs.remove(deadline)
                    self._changed.notify_all()
                poller.note_room()

        with self._changed:
            self._host.executor.start(
                ask,
                # The answer blocks, so it must not be sent from the event loop.
                lambda outcome: self._threads.submit(lambda: answer(outcome)),
                is_async=isinstance(barrier, AsyncBaseBarrier),
            )
            self._check_backs.add(deadline)
