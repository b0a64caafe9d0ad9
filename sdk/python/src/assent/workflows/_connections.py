"""A worker's connections to the nodes.

Checkpoints are most of a worker's work, and the standard library sends one for a quarter of httpx's
CPU time. It is used unless the application has its own HTTP client, or a proxy.
"""

import time
from collections import defaultdict, deque
from contextlib import suppress
from functools import cached_property
from http.client import HTTPConnection, HTTPException, HTTPSConnection
from ssl import SSLContext

import httpx

from .._io import CONNECT_TIMEOUT, BlockingIo, Exchange, LostError, Reply
from .._pools import KEEPALIVE_SECONDS

_CHUNK_BYTES = 64 << 10


class NodeConnections(BlockingIo):
    """It has one for each request in progress, and the worker's concurrency bounds those."""

    def __init__(self) -> None:
        self._idle: dict[tuple[str, bytes], deque[tuple[HTTPConnection, float]]] = defaultdict(
            deque
        )
        self._is_closed = False

    @cached_property
    def _context(self) -> SSLContext:
        return httpx.create_ssl_context()

    async def send(self, exchange: Exchange) -> Reply:
        request = exchange.request
        url, headers = request.url, dict(request.headers)
        idle = self._idle[url.scheme, url.netloc]
        connection = _take(idle) or self._connect(url, exchange.seconds_left)
        try:
            connection.sock.settimeout(max(0.001, exchange.seconds_left))
            connection.request(request.method, url.raw_path.decode(), request.content, headers)
            with connection.getresponse() as response:
                while chunk := response.read1(_CHUNK_BYTES):
                    exchange.receive(chunk)
                if response.length:
                    raise HTTPException
        except (OSError, HTTPException, LostError) as error:
            connection.close()
            # The other idle connections have probably lost their node too.
            _close_all(idle)
            why = f"got no response: {type(error).__name__}"
            raise LostError(why, may_have_arrived=True) from None
        if connection.sock is None or self._is_closed:
            connection.close()
        else:
            idle.append((connection, time.monotonic()))
        return exchange.reply(response.status, httpx.Headers(response.getheaders(), "latin-1"))

    def _connect(self, url: httpx.URL, seconds: float) -> HTTPConnection:
        host, timeout = url.raw_host.decode(), max(0.001, min(seconds, CONNECT_TIMEOUT))
        connection = (
            HTTPSConnection(host, url.port or 443, timeout=timeout, context=self._context)
            if url.scheme == "https"
            else HTTPConnection(host, url.port or 80, timeout=timeout)
        )
        try:
            connection.connect()
        except OSError as error:
            connection.close()
            raise LostError(f"got no response: {error!r}", may_have_arrived=False) from None
        return connection

    def close(self) -> None:
        self._is_closed = True
        for idle in list(self._idle.values()):
            _close_all(idle)


def _take(idle: deque[tuple[HTTPConnection, float]]) -> HTTPConnection | None:
    """Close those that are too old, and return the latest of the others."""
    with suppress(IndexError):
        while idle[0][1] < time.monotonic() - KEEPALIVE_SECONDS:
            idle.popleft()[0].close()
        return idle.pop()[0]
    return None


def _close_all(idle: deque[tuple[HTTPConnection, float]]) -> None:
    with suppress(IndexError):
        while True:
            idle.pop()[0].close()
