"""The SDK's default HTTP clients.

For every request, httpx's pool scans all its connections several times, which with 64 of them costs
more than the request. So each connection here is a transport of its own, and the idle ones form a
stack. The requests still pass httpx's classes, which instrumentation and mocks rely on.
"""

import threading
from collections.abc import AsyncIterator, Callable, Iterator
from functools import cached_property, partial
from ssl import SSLContext
from typing import Any, Generic, TypeVar, cast
from urllib.request import getproxies

import httpx

T = TypeVar("T")

KEEPALIVE_SECONDS = 4
"""Less than the 5 s after which many servers close an idle connection."""
_LIMITS = httpx.Limits(
    max_connections=1_000, max_keepalive_connections=100, keepalive_expiry=KEEPALIVE_SECONDS
)
_STACKED_MAX = 256


def has_proxy() -> bool:
    return bool(getproxies().keys() & {"http", "https", "all"})


def new_client() -> httpx.Client:
    # httpx ignores the environment's proxies if it gets a transport.
    return httpx.Client(limits=_LIMITS, transport=None if has_proxy() else _Transport())


def new_async_client() -> httpx.AsyncClient:
    return httpx.AsyncClient(limits=_LIMITS, transport=None if has_proxy() else _AsyncTransport())


class _Stacks(Generic[T]):
    """Beyond its bound, requests share one ordinary transport."""

    def __init__(self, kind: Callable[..., T]) -> None:
        self._kind = kind
        self._lock = threading.Lock()
        self._idle: dict[tuple[str, bytes], list[T]] = {}
        self.all: list[T] = []

    @cached_property
    def _context(self) -> SSLContext:
        return httpx.create_ssl_context()

    def take(self, url: httpx.URL) -> tuple[T, Callable[[], object]]:
        """Also return what gives the transport back."""
        origin = url.scheme, url.netloc
        with self._lock:
            if idle := self._idle.get(origin):
                return (transport := idle.pop()), partial(idle.append, transport)
            if len(self.all) <= _STACKED_MAX:
                self.all.append(self._kind(verify=self._context, limits=_LIMITS))
            transport = self.all[-1]
            if len(self.all) > _STACKED_MAX:
                return transport, lambda: None
            return transport, partial(self._idle.setdefault(origin, []).append, transport)


class _Body(httpx.SyncByteStream, httpx.AsyncByteStream):
    def __init__(self, inner: Any, give_back: Callable[[], object]) -> None:
        self._inner, self._give_back = inner, give_back

    def __iter__(self) -> Iterator[bytes]:
        return cast(Iterator[bytes], iter(self._inner))

    def __aiter__(self) -> AsyncIterator[bytes]:
        return cast(AsyncIterator[bytes], aiter(self._inner))

    def close(self) -> None:
        try:
            self._inner.close()
        finally:
            self._give_back()

    async def aclose(self) -> None:
        try:
            await self._inner.aclose()
        finally:
            self._give_back()


def _giving_back(response: httpx.Response, give_back: Callable[[], object]) -> httpx.Response:
    # A mock's response is already read.
    if response.is_closed:
        give_back()
    else:
        response.stream = _Body(response.stream, give_back)
    return response


class _Transport(httpx.BaseTransport):
    def __init__(self) -> None:
        self._stacks = _Stacks(httpx.HTTPTransport)

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        transport, give_back = self._stacks.take(request.url)
        try:
            return _giving_back(transport.handle_request(request), give_back)
        except BaseException:
            give_back()
            raise

    def close(self) -> None:
        for transport in self._stacks.all:
            transport.close()


class _AsyncTransport(httpx.AsyncBaseTransport):
    def __init__(self) -> None:
        self._stacks = _Stacks(httpx.AsyncHTTPTransport)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        transport, give_back = self._stacks.take(request.url)
        try:
            return _giving_back(await transport.handle_async_request(request), give_back)
        except BaseException:
            give_back()
            raise

    async def aclose(self) -> None:
        for transport in self._stacks.all:
            await transport.aclose()
