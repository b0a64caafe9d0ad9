"""The events of one checkpoint."""

import json
from collections import deque

from .._json import Object

EVENTS_MAX = 1_000
_CHILDREN_MAX = 200
_LAST_EVENTS_MAX = 3
"""A `fail` and a `suspend` go together, and so do a wait's result and its `reject`."""
_BYTES_MAX = 256 << 10
"""Well below the 1 MiB that proxies commonly allow. The last event may go beyond it."""


class Batch:
    """The events of one checkpoint. The rest wait, so request limits do not limit a workflow."""

    def __init__(self, limit: int = EVENTS_MAX) -> None:
        self.events: list[Object] = []
        self._limit = min(limit, EVENTS_MAX - _LAST_EVENTS_MAX)
        self._bytes = self._child_count = 0

    @property
    def is_full(self) -> bool:
        is_long = len(self.events) >= self._limit or self._child_count >= _CHILDREN_MAX
        return is_long or self._bytes >= _BYTES_MAX

    def add(self, event: Object) -> None:
        self.events.append(event)
        self._child_count += event["type"] == "child"
        self._bytes += len(json.dumps(event))

    def take_from(self, events: deque[Object]) -> None:
        while events and not self.is_full:
            self.add(events.popleft())


def is_result(event: Object) -> bool:
    return event["type"] in ("result", "timed_result")
