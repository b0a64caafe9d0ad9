"""The httpx clients of the SDK: the application's, or our own for each process and event loop."""

import asyncio
import os
import ssl
from collections.abc import AsyncGenerator, Callable
from functools import lru_cache
from typing import Any
from urllib.request import getproxies

import certifi
import httpx

from ._transports import KEEPALIVE_SECONDS, AiohttpTransport, Urllib3Transport

USER_AGENT = "assent-python"

_LIMITS = httpx.Limits(
    max_connections=1_000, max_keepalive_connections=100, keepalive_expiry=KEEPALIVE_SECONDS
)


@lru_cache(maxsize=1)
def _ssl_context(private_file: str | None, private_folder: str | None) -> ssl.SSLContext:
    """httpx would replace the public roots with the private CA. A node trusts both."""
    context = ssl.create_default_context(cafile=certifi.where())
    # An intermediate CA may stand without its root.
    context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    if private_file or private_folder:
        try:
            context.load_verify_locations(private_file, private_folder)
        except OSError as error:
            raise ValueError(f"SSL_CERT_FILE ({private_file}) cannot be read: {error}") from None
    return context


def settings() -> dict[str, Any]:
    """Return the arguments of our own httpx clients."""
    private = (os.environ.get(name) or None for name in ("SSL_CERT_FILE", "SSL_CERT_DIR"))
    headers = {"User-Agent": USER_AGENT}
    return {"verify": _ssl_context(*private), "limits": _LIMITS, "headers": headers}


def _settings_with(transport: Callable[[ssl.SSLContext, httpx.Limits], object]) -> dict[str, Any]:
    """Only httpx's own transports use the proxies of the environment."""
    given = settings()
    has_proxy = not getproxies().keys().isdisjoint(("http", "https", "all"))
    return given if has_proxy else given | {"transport": transport(given["verify"], _LIMITS)}


class HttpClients:
    """A fork's child gets a new client, or it would read the responses to other processes."""

    def __init__(self, given: httpx.Client | None = None, *, is_to_nodes: bool = False) -> None:
        self._given, self.is_to_nodes = given, is_to_nodes
        self._own: dict[int, httpx.Client] = {}

    def current(self) -> httpx.Client:
        if self._given is not None:
            return self._given
        # Without a lock, which a fork could copy while another thread holds it.
        pid = os.getpid()
        return self._own.get(pid) or self._own.setdefault(pid, self._new())

    def _new(self) -> httpx.Client:
        return httpx.Client(**_settings_with(Urllib3Transport) if self.is_to_nodes else settings())

    def close(self) -> None:
        if own := self._own.pop(os.getpid(), None):
            own.close()


_Lifetime = AsyncGenerator[None, None]


class AsyncHttpClients:
    """A connection works only in the event loop that has opened it."""

    def __init__(
        self, given: httpx.AsyncClient | None = None, *, is_to_nodes: bool = False
    ) -> None:
        self._given, self.is_to_nodes = given, is_to_nodes
        self._own: dict[
            tuple[int, asyncio.AbstractEventLoop], tuple[httpx.AsyncClient, _Lifetime]
        ] = {}

    async def current(self) -> httpx.AsyncClient:
        if self._given is not None:
            return self._given
        key = os.getpid(), asyncio.get_running_loop()
        if key not in self._own:
            for other in self._own.copy():
                if other[1].is_closed():
                    self._own.pop(other, None)
            given = _settings_with(AiohttpTransport) if self.is_to_nodes else settings()
            client = httpx.AsyncClient(**given)
            self._own[key] = client, _lifetime_of(client)
            await anext(self._own[key][1])
        return self._own[key][0]

    async def aclose(self) -> None:
        if own := self._own.pop((os.getpid(), asyncio.get_running_loop()), None):
            await own[1].aclose()


async def _lifetime_of(client: httpx.AsyncClient) -> _Lifetime:
    """A loop closes its async generators at its end, and has no other hook for that."""
    try:
        yield
    finally:
        await client.aclose()
