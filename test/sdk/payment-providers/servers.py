"""localstripe, which ignores idempotency keys, and asgi-idempotency-header in front of it.

Both listen on loopback. Prints their origins as JSON, and ends when its input is closed.
"""

import asyncio
import json
import socket
import sys

import aiohttp
import uvicorn
from aiohttp import web
from idempotency_header_middleware import IdempotencyHeaderMiddleware
from idempotency_header_middleware.backends import MemoryBackend
from localstripe import resources, server
from localstripe.errors import UserError
from starlette.requests import Request
from starlette.responses import Response

# It would write every change to one fixed file, which all runs share.
resources.Store.dump_to_disk = lambda self: None

create_intent = resources.PaymentIntent._api_create.__func__
WITHOUT_REDIRECTS = {"enabled": "true", "allow_redirects": "never"}
# localstripe has no 402 for 3-D Secure, so both of Stripe's test cards are a plain decline here.
DECLINED_CARDS = ("pm_card_visa_chargeDeclined", "pm_card_authenticationRequired")


def create_checked_intent(
    cls, automatic_payment_methods=None, payment_method_types=None, error_on_requires_action=None, **rest
):
    """Applies Stripe's rules to four parameters that localstripe lacks. That rejects any other."""
    types = rest.pop("allowed_payment_method_types", payment_method_types)
    if (automatic_payment_methods, types) not in ((WITHOUT_REDIRECTS, None), (None, ["card"])):
        raise UserError(400, "give either automatic_payment_methods without redirects, or the type card")
    if error_on_requires_action is not None and payment_method_types is None:
        raise UserError(400, "error_on_requires_action needs payment_method_types")
    if "true" not in (error_on_requires_action, rest.get("off_session")):
        raise UserError(400, "this server has no customer who could authenticate")
    if rest.get("payment_method") in DECLINED_CARDS:
        card = {"number": "4000000000000341", "exp_month": 12, "exp_year": 2060, "cvc": "123"}
        rest["payment_method"] = resources.PaymentMethod(type="card", card=card).id
    return create_intent(cls, **rest)


resources.PaymentIntent._api_create = classmethod(create_checked_intent)


@web.middleware
async def with_intent_in_error(request, handler):
    """Stripe's error for a PaymentIntent that cannot be cancelled has that PaymentIntent."""
    response = await handler(request)
    if response.status != 400 or not request.path.endswith("/cancel"):
        return response
    intent = resources.PaymentIntent._api_retrieve(request.match_info["id"])
    error = {"code": "payment_intent_unexpected_state", "payment_intent": {"status": intent.status}}
    return web.json_response({"error": error}, status=400)


server.app.middlewares.insert(0, with_intent_in_error)


def listening():
    sock = socket.create_server(("127.0.0.1", 0))
    return sock, f"http://127.0.0.1:{sock.getsockname()[1]}"


async def main():
    (bare_socket, bare), (keyed_socket, keyed) = listening(), listening()
    runner = web.AppRunner(server.app)
    await runner.setup()
    await web.SockSite(runner, bare_socket).start()

    async with aiohttp.ClientSession(bare) as session:

        async def forward(scope, receive, send):
            request = Request(scope, receive)
            headers = dict(request.headers)
            path = f"{request.url.path}?{request.url.query}"
            body = await request.body()
            async with session.request(request.method, path, headers=headers, data=body) as got:
                # The middleware stores a response only under exactly this type.
                response = Response(await got.read(), got.status, media_type="application/json")
            await response(scope, receive, send)

        app = IdempotencyHeaderMiddleware(forward, MemoryBackend(), enforce_uuid4_formatting=True)
        front = uvicorn.Server(uvicorn.Config(app, lifespan="off", log_level="warning"))
        serving = asyncio.create_task(front.serve([keyed_socket]))
        print(json.dumps({"bare": bare, "keyed": keyed}), flush=True)
        await asyncio.to_thread(sys.stdin.read)
        front.should_exit = True
        await serving
    await runner.cleanup()


asyncio.run(main())
