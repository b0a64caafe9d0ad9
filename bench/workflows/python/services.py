"""The stock and payment services of ../services.ts, and the client that all steps use."""

import asyncio
import json
import os
import re
from collections.abc import Callable
from functools import cache
from typing import Literal, cast

import aiohttp

from orders import Order, Payment

Effect = Literal["reserve", "charge", "release"]
OnCall = Callable[[Effect, str], None]

_PORT = int(os.environ["SERVICES_PORT"])
_CONTENT_LENGTH = re.compile(rb"\r\ncontent-length: *(\d+)", re.I)
_EFFECT = re.compile(rb"POST /(reserve|charge|release)[ ?]")


def _response(effect: Effect, order: Order) -> bytes:
    is_declined = effect == "charge" and order.card == "declined"
    body = f'{{"payment_id":"pay-{order.id}"}}' if effect == "charge" and not is_declined else "{}"
    status = "409 Conflict" if is_declined else "200 OK"
    headers = (
        f"Content-Type: application/json\r\nAssent-Barrier: none\r\nContent-Length: {len(body)}"
    )
    return f"HTTP/1.1 {status}\r\n{headers}\r\n\r\n{body}".encode()


class _Connection(asyncio.Protocol):
    def __init__(self, called: OnCall) -> None:
        self._called = called
        self._received = b""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        self._received += data
        head, separator, body = self._received.partition(b"\r\n\r\n")
        if not separator:
            return
        route, length = _EFFECT.match(head), _CONTENT_LENGTH.search(head)
        if not route or not length:
            raise ValueError(f"an unexpected request: {head!r}")
        if len(body) < int(length[1]):
            return
        self._received = b""
        effect, order = cast(Effect, route[1].decode()), Order(**json.loads(body))
        self._called(effect, order.id)
        self._transport.write(_response(effect, order))


async def start_services(called: OnCall) -> asyncio.Server:
    loop = asyncio.get_running_loop()
    return await loop.create_server(lambda: _Connection(called), "127.0.0.1", _PORT, backlog=4096)


@cache
def _session() -> aiohttp.ClientSession:
    return aiohttp.ClientSession(
        f"http://127.0.0.1:{_PORT}", connector=aiohttp.TCPConnector(limit=0)
    )


async def post(effect: Effect, order: Order) -> Payment | None:
    """Call a service. Only a charge that is not declined has a payment."""
    async with _session().post(f"/{effect}", json=vars(order)) as response:
        body = await response.json()
        return Payment(**body) if body else None
