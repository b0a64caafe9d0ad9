"""The test service of test/sdk/conformance, whose README describes it. It uses only the public API.

Handlers on PostgreSQL are async, and those on MariaDB are not. Commands take turns between the two
clients, by a hash of their gid.
"""

import asyncio
import os
import socket
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any

import anyio.to_thread
import uvicorn
from commands import Commands
from fastapi import FastAPI, Request, Response
from sqlalchemy import create_engine, make_url, text
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import Session
from wire import ASYNC_HTTP, HTTP, dumps, obey, problem_of

from assent import UNVERIFIED, ActionResult, Call, Keys, Step, Verifier
from assent.fastapi import BranchRouter
from assent.sqlalchemy import AsyncBarrier, Barrier

EFFECT = text("INSERT INTO effect (gid, op) VALUES (:gid, :op)")


@cache
def barrier_at(url):
    if url.startswith("mysql"):
        return Barrier(
            create_engine(make_url(url).set(drivername="mysql+pymysql"), max_overflow=50)
        )
    return AsyncBarrier(
        create_async_engine(make_url(url).set(drivername="postgresql+asyncpg"), max_overflow=50)
    )


def verifier_of(given):
    return Verifier(
        audience=given["audience"],
        keys=Keys.from_file(given["keysFile"]),
        callers=given.get("callers", "any"),
        worker_keys={
            name: Keys.from_file(file) for name, file in given.get("workerKeysFiles", {}).items()
        },
    )


class App:
    """One deployment: the clients and the handlers."""

    def __init__(self, name, given):
        self.handler_url = given["handlerUrl"]
        barrier = barrier_at(given["database"]) if "database" in given else None
        self.commands = Commands(given, barrier, self.business, self.blocking_business)
        verifier = verifier_of(given["signature"]) if "signature" in given else UNVERIFIED
        self.router = BranchRouter(prefix=f"/apps/{name}", verifier=verifier, barrier=barrier)

        @self.router.handler("/plain", barrier=False)
        async def plain(payload: Any, call: Call) -> Any:
            return obey(await ASYNC_HTTP.send(self.report(vars(call), payload)))

        @self.router.handler("/result", barrier=False)
        async def result(payload: dict) -> Any:
            return await self.commands.execute("result", payload)

        if barrier:
            self.router.add_check_back("/check-back")
            self.add_async() if isinstance(barrier, AsyncBarrier) else self.add_blocking()
        self.asgi = FastAPI(openapi_url=None)
        self.asgi.include_router(self.router)

    def report(self, ids, argument):
        query = {name: ids[name] for name in ("gid", "trans_type", "branch_id", "op")}
        return HTTP.build_request(
            "POST", self.handler_url, params=query, content=dumps({"argument": argument})
        )

    async def business(self, session, ids, argument):
        await session.execute(EFFECT, ids)
        return obey(await ASYNC_HTTP.send(self.report(ids, argument)))

    def blocking_business(self, session, ids, argument):
        session.execute(EFFECT, ids)
        return obey(HTTP.send(self.report(ids, argument)))

    def send_on_commit(self, client, payload, call):
        return client.send_on_commit(
            payload.get("id") or call.derive_gid("message"),
            self.commands.work(
                vars(call), payload, lambda result: [Step(payload["action"], result)]
            ),
            barrier=self.commands.barrier,
            check_back=payload["checkBack"],
        )

    def add_async(self):
        @self.router.handler("/send-on-commit")
        async def send(payload: dict, call: Call) -> None:
            await self.send_on_commit(self.commands.client, payload, call)

        @self.router.handler("/call")
        async def once(payload: Any, call: Call, session: AsyncSession) -> None:
            await self.business(session, vars(call), payload)

        @self.router.handler("/remember")
        async def remember(payload: Any, call: Call, session: AsyncSession) -> Any:
            return await self.business(session, vars(call), payload)

        @self.router.handler("/undo")
        async def undo(result: ActionResult[Any], call: Call, session: AsyncSession) -> None:
            await self.business(session, vars(call), result)

    def add_blocking(self):
        def business(session, call, argument):
            return self.blocking_business(session, vars(call), argument)

        @self.router.handler("/send-on-commit")
        def send(payload: dict, call: Call) -> None:
            self.send_on_commit(self.commands.blocking, payload, call)

        @self.router.handler("/call")
        def once(payload: Any, call: Call, session: Session) -> None:
            business(session, call, payload)

        @self.router.handler("/remember")
        def remember(payload: Any, call: Call, session: Session) -> Any:
            return business(session, call, payload)

        @self.router.handler("/undo")
        def undo(result: ActionResult[Any], call: Call, session: Session) -> None:
            business(session, call, result)


APPS = {}
THREADS = ThreadPoolExecutor(500)


async def execute(name, command, given):
    if command not in ("deploy", "close"):
        return await APPS[name].commands.execute(command, given)
    if name in APPS:
        await APPS[name].commands.running.aclose()
    if command == "close":
        APPS.pop(name, None)
    else:
        APPS[name] = App(name, given)
        await APPS[name].commands.start_worker()
    return None


async def serve(scope, receive, send):
    anyio.to_thread.current_default_thread_limiter().total_tokens = 500
    asyncio.get_running_loop().set_default_executor(THREADS)
    _, kind, name, command = scope["path"].split("/")[:4]
    if kind == "apps":
        await APPS[name].asgi(scope, receive, send)
        return
    try:
        response = {"value": await execute(name, command, await Request(scope, receive).json())}
    except Exception as error:
        response = {"problem": problem_of(error)}
    await Response(dumps(response))(scope, receive, send)


def exit_with_input():
    sys.stdin.read()
    os._exit(0)


if __name__ == "__main__":
    listener = socket.create_server(("127.0.0.1", 0), backlog=1_024)
    print("listening", listener.getsockname()[1], flush=True)
    threading.Thread(target=exit_with_input, daemon=True).start()
    config = uvicorn.Config(serve, lifespan="off", log_level="warning", timeout_keep_alive=600)
    uvicorn.Server(config).run([listener])
