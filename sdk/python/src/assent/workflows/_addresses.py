"""The addresses under which a worker gets the check-backs of its barriers."""

import logging
import threading
from collections.abc import Sequence
from typing import Any

from .._barrier import AsyncBaseBarrier, BaseBarrier
from .._errors import BarrierError
from .._io import Deadline
from .._on_commit import address_of_database
from ._executor import Executor

_log = logging.getLogger("assent")

_REREAD_SECONDS = 60
"""An operator may have given a cloned database a new id."""
_READ_SECONDS = 5


class Addresses:
    """A barrier's address has the id of its database."""

    def __init__(self, executor: Executor, barriers: Sequence[BaseBarrier[Any]]) -> None:
        self._executor, self._barriers = executor, barriers
        self._changed = threading.Condition()
        self._ids: dict[BaseBarrier[Any], str] = {}
        self._reading: set[BaseBarrier[Any]] = set()
        self._error = "the database has not responded"
        self._reread = Deadline(0)

    def read(self) -> list[str]:
        """Precedes each poll. A database that is down does not hold up the others."""
        with self._changed:
            is_due = not self._reread.left
            self._reread = Deadline(_REREAD_SECONDS) if is_due else self._reread
            for barrier in self._barriers:
                if (is_due or barrier not in self._ids) and barrier not in self._reading:
                    self._begin_read(barrier)
            self._changed.wait_for(lambda: self._ids or not self._reading, _READ_SECONDS)
            if not self._ids:
                raise BarrierError(f"a barrier's database id cannot be read: {self._error}")
            return [*map(address_of_database, self._ids.values())]

    def find(self, address: str) -> tuple[BaseBarrier[Any], str]:
        """Return the barrier, and the database id that it must still have."""
        with self._changed:
            by_id = {address_of_database(own): (one, own) for one, own in self._ids.items()}
        return by_id[address]

    def _begin_read(self, barrier: BaseBarrier[Any]) -> None:
        async def read() -> str | BaseException:
            try:
                return await barrier._core.database_id()
            except BaseException as error:
                return error

        def note(result: str | BaseException) -> None:
            with self._changed:
                self._reading.discard(barrier)
                if isinstance(result, str):
                    self._ids[barrier] = result
                elif (error := repr(result)) != self._error:
                    self._error = error
                    _log.warning("a barrier's database id cannot be read: %s", error)
                self._changed.notify_all()

        self._executor.start(read, note, is_async=isinstance(barrier, AsyncBaseBarrier))
        self._reading.add(barrier)
