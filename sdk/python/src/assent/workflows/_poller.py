"""A worker's long polls of its queue (docs/workflow-protocol.md, "Queues")."""

from __future__ import annotations

import logging
import os
import random
import socket
import threading
import time
import uuid
from collections.abc import Callable
from contextlib import suppress

from .._cluster import Cluster, ClusterError
from .._io import run_sync
from .._json import Object
from ._errors import DETAIL_BYTES_MAX, truncated

_log = logging.getLogger("assent")

_POLL_TIMEOUT = 5.0
"""A node holds a poll for 3 s, so a longer silence means that the response is lost."""
_ALIVE_INTERVAL = 3.0
_LEAVE_TIMEOUT = 1.0
"""The cluster delivers again whatever a worker does not give back, so leaving is brief."""
_BACKOFF, _BACKOFF_MAX = 0.1, 5.0
_LOG_INTERVAL = 30.0
_HASTY_POLL, _HASTY_POLLS_MAX = 0.05, 3


class Poller:
    """Keeps one poll open until it leaves. `take` must reserve room for an item, and not block."""

    def __init__(
        self,
        cluster: Cluster,
        subscription: Object,
        room: Callable[[], int],
        take: Callable[[Poller, Object], None],
        *,
        barriers: Callable[[], list[str]] | None = None,
    ) -> None:
        self._barriers = barriers
        self._cluster, self._room, self._take = cluster, room, take
        self._queue = subscription["queue"]
        label = f"{socket.gethostname()[:64]}:{os.getpid()}"
        label += " check-backs" if barriers else ""
        self._request = subscription | {"worker": uuid.uuid4().hex, "label": label}
        self._lock = threading.Lock()
        self._seq = 0
        self._has_room, self._is_leaving = threading.Event(), threading.Event()
        self.is_connected = threading.Event()
        self._thread = threading.Thread(target=self._run, name="assent-poller", daemon=True)

    def start(self) -> None:
        self._thread.start()

    def note_room(self) -> None:
        self._has_room.set()

    def answer(self, item: Object, outcome: str, detail: str = "") -> None:
        answer = {"id": item["id"], "gid": item["gid"], "outcome": outcome}
        answer |= {"detail": truncated(detail, DETAIL_BYTES_MAX)} if detail else {}
        try:
            self._send("answerQueue", {"queue": self._queue, "answers": [answer]}, _POLL_TIMEOUT)
        except ClusterError as error:
            _log.debug("an answer is lost, so the cluster delivers again: %s", error.message)

    def leave(self) -> None:
        """End the open poll, whose items the worker then gives back."""
        with self._lock:
            self._is_leaving.set()
            self._seq += 1
            # This last poll needs the highest `seq`, or a late one would register the worker again.
            request = self._request | {"seq": self._seq, "room": 0, "leaving": True}
        self._has_room.set()
        with suppress(ClusterError):
            self._send("pollQueue", request, _LEAVE_TIMEOUT)
            self._thread.join(_LEAVE_TIMEOUT)

    def _send(self, route: str, body: Object, seconds: float) -> Object:
        return run_sync(self._cluster.once(route, body, seconds))

    def _run(self) -> None:
        # A poll without room returns at once, so it tells promptly that the cluster is there.
        self._poll_until_answered(lambda: 0)
        self.is_connected.set()
        hasty_count = 0
        while not self._is_leaving.is_set():
            self._has_room.clear()
            if not self._room() and not self._is_leaving.is_set():
                self._has_room.wait(_ALIVE_INTERVAL)
            asked_at = time.monotonic()
            work = self._poll_until_answered(self._room)
            for item in work:
                try:
                    self._take(self, item)
                except Exception:
                    _log.exception("the worker cannot take work, so the cluster delivers it again")
            is_hasty = not work and time.monotonic() - asked_at < _HASTY_POLL
            hasty_count = hasty_count + 1 if is_hasty else 0
            if hasty_count > _HASTY_POLLS_MAX and self._room():
                self._is_leaving.wait(_BACKOFF)

    def _next_request(self) -> Object | None:
        """None if it is leaving."""
        if self._barriers and not self._is_leaving.is_set():
            self._request = self._request | {"barriers": self._barriers()}
        with self._lock:
            if self._is_leaving.is_set():
                return None
            self._seq += 1
            return self._request | {"seq": self._seq}

    def _poll_until_answered(self, room: Callable[[], int]) -> list[Object]:
        backoff, logged_at = _BACKOFF, None
        while True:
            try:
                if (request := self._next_request()) is None:
                    return []
                reply = self._send("pollQueue", request | {"room": room()}, _POLL_TIMEOUT)
                work: list[Object] = list(reply.get("work", ()))
            except Exception as error:
                is_due = logged_at is None or time.monotonic() - logged_at >= _LOG_INTERVAL
                if is_due and not self._is_leaving.is_set():
                    logged_at = time.monotonic()
                    why = error.message if isinstance(error, ClusterError) else repr(error)
                    _log.warning(
                        "the worker cannot poll %s, and keeps trying: %s", self._queue, why
                    )
                self._is_leaving.wait(random.uniform(backoff / 2, backoff))
                backoff = min(2 * backoff, _BACKOFF_MAX)
                continue
            if logged_at is not None:
                _log.warning("the worker polls %s again", self._queue)
            return work
