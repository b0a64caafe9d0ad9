"""httpx transports for the requests to the nodes, on urllib3 and aiohttp.

Those requests are most of a worker's work, and httpx's own pools take over twice the CPU time for
them (docs/internals/benchmarks.md). Only a failed connect may count as a request that was not sent.
"""

import asyncio
import ssl
import time
from collections.abc import AsyncIterator, Iterator
from http.client import HTTPException
from io import BytesIO
from typing import Any

import aiohttp
import httpx
import urllib3
from urllib3.connection import HTTPConnection, HTTPSConnection
from urllib3.exceptions import ConnectTimeoutError, HTTPError, SSLError
from yarl import URL

KEEPALIVE_SECONDS = 4.0
"""Many servers close a connection that has been idle for 5 s, and firewalls drop older ones."""
_CHUNK_BYTES = 64 << 10
_BYTES_AT_ONCE_MAX = 1 << 20
"""aiohttp warns of a larger body, unless it is a stream."""


def _seconds(request: httpx.Request, phase: str) -> float:
    """urllib3 rejects a timeout of zero, and aiohttp takes it for none."""
    return max(0.001, float(request.extensions["timeout"][phase]))


class _Connection(HTTPConnection):
    """urllib3 would use a connection again however long it has been idle."""

    _expires_at = 0.0

    def getresponse(self) -> Any:
        response = super().getresponse()
        # Python takes an interim response for the final one, which the next request would get.
        if response.status < 200:
            raise HTTPException(f"an interim response with the status {response.status}")
        self._expires_at = time.monotonic() + KEEPALIVE_SECONDS
        return response

    @property
    def is_connected(self) -> bool:
        return time.monotonic() < self._expires_at and super().is_connected


class _TlsConnection(_Connection, HTTPSConnection):
    pass


class _Pool(urllib3.HTTPConnectionPool):
    ConnectionCls = _Connection


class _TlsPool(urllib3.HTTPSConnectionPool):
    ConnectionCls = _TlsConnection


class Urllib3Transport(httpx.BaseTransport):
    def __init__(self, context: ssl.SSLContext, limits: httpx.Limits) -> None:
        size = limits.max_connections
        self._pools = urllib3.PoolManager(maxsize=size, ssl_context=context, retries=False)
        self._pools.pool_classes_by_scheme = {"http": _Pool, "https": _TlsPool}

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        url, body = request.url, request.content
        # The timeout of the connect also bounds each write.
        chunks = [body[at : at + _CHUNK_BYTES] for at in range(0, len(body), _CHUNK_BYTES)]
        pool = self._pools.connection_from_host(url.raw_host.decode(), url.port, url.scheme)
        try:
            response = pool.urlopen(
                request.method,
                url.raw_path.decode(),
                chunks or None,
                dict(request.headers.items()),
                redirect=False,
                assert_same_host=False,
                timeout=urllib3.Timeout(
                    None, _seconds(request, "connect"), _seconds(request, "read")
                ),
                preload_content=False,
                decode_content=False,
            )
        except HTTPError as error:
            # The other idle connections have probably lost their node too.
            self._pools.clear()
            raise _error_of(error) from None
        lines = response.headers.items()
        headers = [(name.encode("latin-1"), text.encode("latin-1")) for name, text in lines]
        return httpx.Response(response.status, headers=headers, stream=_Body(response))

    def close(self) -> None:
        # A cleared pool would stay open until the garbage collector has found its responses.
        for key in self._pools.pools.keys():  # noqa: SIM118
            if pool := self._pools.pools.pop(key, None):
                pool.close()


def _error_of(error: HTTPError) -> httpx.TransportError:
    is_untrusted = isinstance(error, SSLError) and isinstance(
        error.args[0], ssl.SSLCertVerificationError
    )
    # A refused connection and an unknown host are its subclasses.
    if isinstance(error, ConnectTimeoutError) or is_untrusted:
        return httpx.ConnectError(str(error))
    is_timeout = isinstance(error, urllib3.exceptions.TimeoutError)
    return (httpx.ReadTimeout if is_timeout else httpx.ReadError)(str(error))


class _Body(httpx.SyncByteStream):
    def __init__(self, response: urllib3.BaseHTTPResponse) -> None:
        self._response = response

    def __iter__(self) -> Iterator[bytes]:
        try:
            while chunk := self._response.read1(_CHUNK_BYTES):
                yield chunk
        except HTTPError as error:
            raise httpx.ReadError(str(error)) from None

    def close(self) -> None:
        # The pool has its connection back if the body was read to its end.
        self._response.close()
        self._response.release_conn()


class AiohttpTransport(httpx.AsyncBaseTransport):
    """Create it in the event loop that uses it."""

    def __init__(self, context: ssl.SSLContext, limits: httpx.Limits) -> None:
        connector = aiohttp.TCPConnector(
            ssl=context,
            limit=limits.max_connections or 0,
            keepalive_timeout=KEEPALIVE_SECONDS,
        )
        self._session = aiohttp.ClientSession(
            connector=connector, cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False
        )

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        connect, total = _seconds(request, "connect"), _seconds(request, "read")
        content = request.content
        try:
            response = await self._session.request(
                request.method,
                # httpx has turned a user and a password into a header.
                URL(str(request.url), encoded=True).with_user(None),
                data=BytesIO(content) if len(content) > _BYTES_AT_ONCE_MAX else content or None,
                headers=request.headers.multi_items(),
                allow_redirects=False,
                timeout=aiohttp.ClientTimeout(total=total, connect=connect),
            )
        except (aiohttp.ClientConnectorError, aiohttp.ConnectionTimeoutError) as error:
            raise httpx.ConnectError(str(error)) from None
        except asyncio.TimeoutError:
            raise httpx.ReadTimeout("") from None
        except aiohttp.ClientError as error:
            raise httpx.ReadError(str(error)) from None
        body = _AsyncBody(response)
        return httpx.Response(response.status, headers=response.raw_headers, stream=body)

    async def aclose(self) -> None:
        await self._session.close()


class _AsyncBody(httpx.AsyncByteStream):
    def __init__(self, response: aiohttp.ClientResponse) -> None:
        self._response = response

    async def __aiter__(self) -> AsyncIterator[bytes]:
        try:
            while chunk := await self._response.content.readany():
                yield chunk
        except (aiohttp.ClientError, asyncio.TimeoutError) as error:
            raise httpx.ReadError(str(error)) from None

    async def aclose(self) -> None:
        self._response.release()
