"""The port through which the core waits, and its blocking and asyncio adapters.

The core is written once, as coroutines. On blocking adapters these never suspend, so `run_sync`
finishes them without an event loop.
"""

import asyncio
import time
from collections.abc import Coroutine, Iterator, Mapping
from contextlib import AbstractAsyncContextManager, aclosing, closing, contextmanager
from dataclasses import dataclass
from typing import Any, Generic, Protocol, TypeVar, cast

import httpx

from ._http_clients import AsyncHttpClients, HttpClients
from ._trace import outgoing_headers

T = TypeVar("T")

NEVER_SENT = (httpx.ConnectError, httpx.ConnectTimeout, httpx.PoolTimeout)
CONNECT_TIMEOUT = 3.0
_CLEANUP_WAIT = 5.0

_cleanups: set[asyncio.Task[None]] = set()


def run_sync(coroutine: Coroutine[Any, Any, T]) -> T:
    try:
        coroutine.send(None)
    except StopIteration as stop:
        return cast(T, stop.value)
    coroutine.close()
    raise RuntimeError("a blocking call has reached asynchronous code")


class SyncContext(Generic[T]):
    """Is `run_sync` for a context manager."""

    def __init__(self, inner: AbstractAsyncContextManager[T]) -> None:
        self._inner = inner

    def __enter__(self) -> T:
        return run_sync(self._inner.__aenter__())

    def __exit__(self, *failure: Any) -> None:
        run_sync(self._inner.__aexit__(*failure))


async def despite_cancellation(cleanup: Coroutine[Any, Any, None]) -> None:
    """Run a cleanup to its end, even if this task is cancelled again, or gives up waiting."""
    task = asyncio.create_task(cleanup)
    _cleanups.add(task)
    task.add_done_callback(_cleanups.discard)
    await asyncio.wait([task], timeout=_CLEANUP_WAIT)


class Deadline:
    def __init__(self, seconds: float) -> None:
        self._at = time.monotonic() + seconds

    @property
    def left(self) -> float:
        return max(0.0, self._at - time.monotonic())


class LostError(Exception):
    """No response has arrived. The message has no URL, whose query may hold a secret."""

    def __init__(self, message: str, *, may_have_arrived: bool) -> None:
        super().__init__(message)
        self.may_have_arrived = may_have_arrived


@dataclass(frozen=True)
class Reply:
    status: int
    headers: httpx.Headers
    text: str


class Exchange:
    """One request, bounded in time and size. It takes no cookies and follows no redirect."""

    def __init__(
        self,
        url: httpx.URL | str,
        headers: Mapping[str, str],
        body: bytes | None,
        *,
        timeout: float,
        bytes_max: int,
    ) -> None:
        timeouts = httpx.Timeout(timeout, connect=min(timeout, CONNECT_TIMEOUT))
        self.request = httpx.Request(
            "GET" if body is None else "POST",
            url,
            content=body,
            extensions={"timeout": timeouts.as_dict()},
        )
        self.request.headers["Accept"] = "application/json"
        if body is not None:
            self.request.headers["Content-Type"] = "application/json"
        self.request.headers.update(outgoing_headers())
        self.request.headers.update(headers)
        self.request.headers["Accept-Encoding"] = "identity"
        self._deadline = Deadline(timeout)
        self._bytes_max = bytes_max
        self._body = bytearray()

    def request_for(
        self, http: httpx.Client | httpx.AsyncClient, *, is_node: bool
    ) -> httpx.Request:
        """The client's other headers may be credentials, so only the nodes get those."""
        for name, value in http.headers.items():
            if is_node or name == "user-agent":
                self.request.headers.setdefault(name, value)
        return self.request

    def receive(self, chunk: bytes) -> None:
        self._body += chunk
        if len(self._body) > self._bytes_max or not self._deadline.left:
            raise LostError("its response is too large or too slow", may_have_arrived=True)

    def reply(self, status: int, headers: httpx.Headers) -> Reply:
        return Reply(status, headers, self._body.decode("utf-8-sig", "replace"))


@contextmanager
def _as_lost() -> Iterator[None]:
    try:
        yield
    except httpx.RequestError as error:
        arrived = not isinstance(error, NEVER_SENT)
        # The text of a protocol error can quote a header, such as the token.
        detail = type(error).__name__ if arrived else repr(error)
        raise LostError(f"got no response: {detail}", may_have_arrived=arrived) from None


class Io(Protocol):
    async def send(self, exchange: Exchange) -> Reply: ...

    async def sleep(self, seconds: float) -> None: ...

    async def clean_up(self, cleanup: Coroutine[Any, Any, None]) -> None:
        """Run it after a cancellation or an interrupt, if that does not hold those up."""


@dataclass
class BlockingIo:
    clients: HttpClients

    async def send(self, exchange: Exchange) -> Reply:
        http = self.clients.current()
        request = exchange.request_for(http, is_node=self.clients.is_to_nodes)
        with _as_lost():
            response = http.send(request, stream=True, follow_redirects=False)
            with closing(response):
                for chunk in response.iter_bytes():
                    exchange.receive(chunk)
        return exchange.reply(response.status_code, response.headers)

    @staticmethod
    async def sleep(seconds: float) -> None:
        time.sleep(seconds)  # noqa: ASYNC251

    async def clean_up(self, cleanup: Coroutine[Any, Any, None]) -> None:
        cleanup.close()


@dataclass
class AsyncIo:
    clients: AsyncHttpClients

    async def send(self, exchange: Exchange) -> Reply:
        http = await self.clients.current()
        request = exchange.request_for(http, is_node=self.clients.is_to_nodes)
        with _as_lost():
            response = await http.send(request, stream=True, follow_redirects=False)
            async with aclosing(response):
                async for chunk in response.aiter_bytes():
                    exchange.receive(chunk)
        return exchange.reply(response.status_code, response.headers)

    async def sleep(self, seconds: float) -> None:
        await asyncio.sleep(seconds)

    async def clean_up(self, cleanup: Coroutine[Any, Any, None]) -> None:
        await despite_cancellation(cleanup)


async def pause(io: Io, seconds: float, *, within: float) -> bool:
    """Sleep, unless that would take all of `within`."""
    if seconds >= within:
        return False
    await io.sleep(seconds)
    return True
