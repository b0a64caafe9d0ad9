"""The time and random numbers follow from the result that the function got last.

That is the same in every replay, so they take no row, and a deploy can add them.
"""

from __future__ import annotations

import hashlib
import time
from typing import TYPE_CHECKING

from .._json import Object
from ._journal import Row

if TYPE_CHECKING:
    from ._execution import Execution


class Clock:
    def __init__(self, execution: Execution) -> None:
        self._execution = execution
        self._last: Row | None = None
        self._own: Object | None = None
        """The event of the last result, while it is in the batch that is being filled."""
        self._latest_ms = 0
        self._draw_count = 0

    def note_delivered(self, result: Row, own: Object | None) -> None:
        self._last, self._own, self._draw_count = result, own, 0

    def seal(self) -> None:
        self._own = None

    def now_ms(self) -> int:
        journal, last = self._execution.journal, self._last
        if last and self._own and not last.now_ms:
            # This worker's clock may be behind the cluster's, which has ended a sleep before.
            seen_ms = max(self._latest_ms, journal.latest_ms, journal.start_ms)
            last.now_ms = max(seen_ms, time.time_ns() // 1_000_000)
            self._own |= {"type": "timed_result", "now_ms": last.now_ms}
        now_ms = last.now_ms if last else journal.start_ms
        self._latest_ms = max(self._latest_ms, now_ms)
        return now_ms

    def random(self) -> float:
        self._draw_count += 1
        execution, name = self._execution, self._last.name if self._last else ""
        text = f"{execution.gid} {execution.journal.generation} {name} {self._draw_count}"
        return int.from_bytes(hashlib.sha256(text.encode()).digest()[:6], "big") / (1 << 48)
