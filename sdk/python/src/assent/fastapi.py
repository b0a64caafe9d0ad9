"""Handlers for FastAPI."""

import inspect
import logging
import re
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Any, TypeVar, get_args

from fastapi import APIRouter, BackgroundTasks, Request, Response, params
from fastapi.concurrency import run_in_threadpool
from fastapi.routing import APIRoute
from starlette import background
from starlette.exceptions import HTTPException
from starlette.types import Message, Receive, Scope, Send

from . import _admission, _handler, _http
from ._attempt import Attempt
from ._barrier import AsyncBaseBarrier, BaseBarrier
from ._errors import UsageError
from ._http import BODY_BYTES_MAX, METHODS, Gate, Incoming, NotAcceptedError
from ._io import run_sync
from ._signatures import Unverified, Verifier

__all__ = ["BranchRouter"]

F = TypeVar("F", bound=Callable[..., object])

_Serve = Callable[[Incoming, Attempt, Mapping[str, object]], Coroutine[Any, Any, _http.Response]]
_log = logging.getLogger("assent")

_SERVED = "assent.served"


class BranchRouter(APIRouter):
    """A router of handlers. Pass it to `app.include_router`.

    A call's signature is verified before any dependency runs. The application's exception handlers
    cannot change its response, so none can turn an error into a refusal or a success.
    """

    def __init__(
        self, *, verifier: Verifier | Unverified, barrier: BaseBarrier[Any] | None, **options: Any
    ) -> None:
        super().__init__(**options)
        self._barrier = barrier
        self._gate = Gate(verifier)

    def handler(
        self, path: str, *, barrier: bool = True, try_has_barrier: bool = True
    ) -> Callable[[F], F]:
        """Serve a step, a compensation, a branch of a TCC or a message.

        The function commits by returning, and refuses by raising `RefusalError`. After any other
        exception it is rolled back and retried. Its parameters are the payload, the barrier's
        session, a `Call`, an `ActionResult` and dependencies, each by its annotation. Background
        tasks run only after the call whose work has committed.

        With `barrier=False` it runs for every call, so it must be safe to repeat. The confirm of
        such a try needs `try_has_barrier=False`.
        """
        chosen = self._required_barrier() if barrier else None

        def register(function: F) -> F:
            in_path = re.findall(r"{(\w+)", self.prefix + path)
            handler = _handler.Handler(
                function,
                chosen,
                lambda one: one.name in in_path or _is_injected(one),
                try_has_barrier=try_has_barrier,
            )
            self._add(
                path,
                function.__name__,
                handler.serve,
                handler.is_async,
                handler.injected,
                has_barrier=barrier,
            )
            return function

        return register

    def add_check_back(self, path: str) -> None:
        """Serve the `check_back` URL of this service's messages and starts on commit."""
        barrier = self._required_barrier()
        is_async = isinstance(barrier, AsyncBaseBarrier)
        self._add(
            path,
            "check_back",
            lambda incoming, *_: _handler.check_back(barrier, incoming),
            is_async,
            [],
            has_barrier=True,
        )

    def add_api_route(self, path: str, endpoint: Callable[..., Any], **_: Any) -> None:
        raise TypeError(f"{path} would be neither verified nor deduplicated. Use @router.handler")

    def _required_barrier(self) -> BaseBarrier[Any]:
        if self._barrier is None:
            raise TypeError("the router has no barrier. Pass a barrier, or barrier=False")
        return self._barrier

    def _add(
        self,
        path: str,
        name: str,
        serve: _Serve,
        is_async: bool,
        injected: list[inspect.Parameter],
        *,
        has_barrier: bool,
    ) -> None:
        own = [one for one in injected if not _is_shared(one.annotation)]
        # FastAPI fills only one parameter of each of these types.
        shared = [
            inspect.Parameter(f"assent_{name}", inspect.Parameter.KEYWORD_ONLY, annotation=kind)
            for name, kind in (("request", Request), ("tasks", BackgroundTasks))
        ]

        async def endpoint(assent_request: Request, assent_tasks: Any, **values: Any) -> Response:
            served: _Served = assent_request.scope[_SERVED]
            served.tasks = assent_tasks
            for one in injected:
                if _is_shared(one.annotation):
                    values[one.name] = assent_request if one.annotation is Request else assent_tasks
            call = partial(serve, served.incoming, served.attempt, values)
            response = await (call() if is_async else run_in_threadpool(lambda: run_sync(call())))
            served.response = response
            if response.status != 200:
                raise _NotCommittedError(f"the call has ended with {response.status}")
            if not served.attempt.has_committed:
                raise _NotCommittedError("the call has succeeded without running a handler")
            return Response()

        vars(endpoint)["__signature__"] = inspect.Signature([*shared, *own])
        super().add_api_route(
            path,
            endpoint,
            name=name,
            methods=list(METHODS),
            include_in_schema=False,
            route_class_override=_route_class(
                self._gate, self._barrier if has_barrier else None, is_async=is_async
            ),
        )


def _is_shared(kind: object) -> bool:
    is_tasks = isinstance(kind, type) and background.BackgroundTasks in kind.__mro__
    return is_tasks or kind is Request


def _is_injected(parameter: inspect.Parameter) -> bool:
    marks = (parameter.default, *get_args(parameter.annotation))
    is_marked = any(isinstance(mark, params.Depends | params.Param) for mark in marks)
    return is_marked or _is_shared(parameter.annotation)


@dataclass
class _Served:
    """What has become of one request."""

    incoming: Incoming
    attempt: Attempt
    send: Callable[[Response], Awaitable[None]]
    response: _http.Response | None = None
    tasks: BackgroundTasks | None = None
    is_complete: bool = False
    """FastAPI has got as far as sending the route's response."""
    is_sent: bool = False

    @property
    def has_tasks_due(self) -> bool:
        has_succeeded = self.response is not None and self.response.status == 200
        return (
            bool(self.tasks and self.tasks.tasks and self.attempt.has_committed) and has_succeeded
        )

    async def complete(self, *, has_barrier: bool) -> None:
        self.is_complete = True
        # As on any route, a dependency then commits what a task has added to its session.
        if has_barrier and self.has_tasks_due:
            await self.respond()

    async def respond(self) -> None:
        if not self.is_sent:
            self.is_sent = True
            assert self.response is not None
            await self.send(_sent(self.response))
        if self.tasks and self.has_tasks_due:
            try:
                await self.tasks()
            finally:
                # A dependency may add more at its end.
                self.tasks.tasks.clear()


class _NotCommittedError(Exception):
    """Tells the dependencies with `yield` that no handler has committed, so that they roll back."""


def _route_class(gate: Gate, barrier: BaseBarrier[Any] | None, *, is_async: bool) -> type[APIRoute]:
    has_barrier = barrier is not None

    class BranchRoute(APIRoute):
        def get_route_handler(self) -> Callable[[Request], Coroutine[Any, Any, Response]]:
            with_dependencies = super().get_route_handler()

            async def run(request: Request) -> Response:
                served: _Served = request.scope[_SERVED]
                try:
                    await with_dependencies(request)
                except Exception as error:
                    _note_failure(served, error, has_barrier=has_barrier)
                    raise _NotCommittedError from error
                complete = background.BackgroundTask(served.complete, has_barrier=has_barrier)
                return Response(background=complete)

            return run

        async def handle(self, scope: Scope, receive: Receive, send: Send) -> None:
            """Respond once the outcome is final, whatever the dependencies make of an error."""
            if scope["method"] not in METHODS:
                await super().handle(scope, receive, send)
                return
            own_gate, new_attempt = gate.for_request(scope)
            try:
                incoming = await _accept(own_gate, Request(scope, receive))
                turn = await _admission.admit(barrier, is_async=is_async)
            except NotAcceptedError as error:
                await _sent(error.response)(scope, receive, send)
                return
            attempt = new_attempt(incoming.headers, scope.get("path_params", {}), barrier=barrier)

            async def respond(response: Response) -> None:
                # Background tasks follow, which must not keep other calls waiting.
                turn.close()
                await response(scope, receive, send)

            served = _Served(incoming, attempt, respond)
            scope[_SERVED] = served
            unread: list[Message] = [{"type": "http.request", "body": incoming.body}]

            async def replay() -> Message:
                return unread.pop() if unread else await receive()

            async def discard(_: object) -> None:
                pass

            try:
                with turn, attempt.running():
                    await super().handle(scope, replay, discard)
                if not served.is_complete and (served.response is None or attempt.has_committed):
                    raise UsageError("a dependency has failed, and an exception handler has run")
            except _NotCommittedError:
                pass
            except Exception as error:
                _note_failure(served, error, has_barrier=has_barrier)
            await served.respond()

    return BranchRoute


def _note_failure(served: _Served, error: Exception, *, has_barrier: bool) -> None:
    """A dependency cannot refuse, because an earlier attempt may have taken effect."""
    branch = served.incoming.branch
    # Without a barrier, it may be the commit of the handler's work that has failed.
    if served.response is None or (served.response.status == 200 and not has_barrier):
        served.response = _handler.failed(error, branch)
        if not has_barrier:
            served.attempt.has_committed = False
        return
    # Many dependencies turn whatever they get at their `yield` into an HTTPException.
    is_translated = isinstance(error, HTTPException) and not served.attempt.has_committed
    if not is_translated and not isinstance(error, _NotCommittedError):
        _log.error("a dependency or background task has failed after %s", branch, exc_info=error)


async def _accept(gate: Gate, request: Request) -> Incoming:
    scope = request.scope
    path = (scope.get("raw_path") or scope["path"].encode()).partition(b"?")[0]
    target = b"?".join(filter(None, (path, scope["query_string"]))).decode("utf-8", "replace")
    if gate.may_block:
        head = await run_in_threadpool(gate.admit, request.method, target, request.headers)
    else:
        head = gate.admit(request.method, target, request.headers)
    body = bytearray()
    async for chunk in request.stream():
        body += chunk
        if len(body) > BODY_BYTES_MAX:
            break
    return head.with_body(bytes(body))


def _sent(response: _http.Response) -> Response:
    return Response(response.body, response.status, response.headers, "application/json")
