"""httpx transports for the requests to the nodes, on urllib3 and aiohttp.

Those requests are most of a worker's work, and httpx's own pools take over twice the CPU time for
them (docs/internals/benchmarks.md). Only a failed connect may count as a request that was not sent.
"""

import asyncio
import ssl
from collections.abc import AsyncIterator, Iterator

import aiohttp
import httpx
import urllib3
from urllib3.exceptions import ConnectTimeoutError, HTTPError, SSLError
from yarl import URL

_CHUNK_BYTES = 64 << 10


def _seconds(request: httpx.Request, phase: str) -> float:
    """urllib3 rejects a timeout of zero, and aiohttp takes it for none."""
    return max(0.001, float(request.extensions["timeout"][phase]))


class Urllib3Transport(httpx.BaseTransport):
    def __init__(self, context: ssl.SSLContext, limits: httpx.Limits) -> None:
        size = limits.max_connections
        self._pools = urllib3.PoolManager(maxsize=size, ssl_context=context, retries=False)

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
        self._pools.clear()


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
            keepalive_timeout=limits.keepalive_expiry,
        )
        self._session = aiohttp.ClientSession(
            connector=connector, cookie_jar=aiohttp.DummyCookieJar(), auto_decompress=False
        )

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        connect, total = _seconds(request, "connect"), _seconds(request, "read")
        try:
            response = await self._session.request(
                request.method,
                # httpx has turned a user and a password into a header.
                URL(str(request.url), encoded=True).with_user(None),
                data=request.content or None,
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
