"""Handlers for Django, and a barrier in its `atomic` block."""

from __future__ import annotations

import re
from collections.abc import AsyncIterator, Callable, Coroutine, Mapping, Sequence
from contextlib import ExitStack, asynccontextmanager, closing, suppress
from functools import partial
from typing import Any
from urllib.parse import quote
from weakref import WeakKeyDictionary

from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.db.backends.base.base import BaseDatabaseWrapper
from django.db.backends.utils import CursorWrapper
from django.http import HttpRequest, HttpResponse

from . import _handler, _http
from ._barrier import SyncBaseBarrier
from ._errors import BarrierError, UsageError
from ._handoff import wrap
from ._http import BODY_BYTES_MAX, Gate, Incoming, NotAcceptedError
from ._io import BlockingIo, run_sync
from ._signatures import Unverified, Verifier
from ._table import DEFAULT_NAME
from ._watch import (
    READS,
    REPEATED_WRITE,
    Attempt,
    Watch,
    fail,
    is_left_behind,
    may_read,
    must_only_read,
    until_decided,
)

__all__ = ["Barrier", "Handlers"]

View = Callable[..., HttpResponse]


class Barrier(SyncBaseBarrier[None]):
    """Runs in an `atomic` block of the database `using`, which models join as usual."""

    def __init__(self, using: str = DEFAULT_DB_ALIAS, *, table: str = DEFAULT_NAME) -> None:
        may_read.discard("django")
        super().__init__(_Database(using), table)


class Handlers:
    """Makes views that verify a call's signature, and run a function under the barrier.

    They need no CSRF token or login, and `ATOMIC_REQUESTS` does not apply to them.
    """

    def __init__(self, *, verifier: Verifier | Unverified, barrier: Barrier | None) -> None:
        self._gate = Gate(verifier)
        self._barrier = barrier

    def handler(self, function: Callable[..., object], *, try_has_barrier: bool = True) -> View:
        """Turn a function into the view of a step, a compensation, a TCC branch or a message.

        It commits by returning, and refuses by raising `RefusalError`. After any other exception
        it is rolled back and retried. Its parameters are the payload, a `Call` and an
        `ActionResult`, each by its annotation. The confirm of a try without a barrier needs
        `try_has_barrier=False`.
        """
        barrier = self._required_barrier()
        return self._view_of(function, barrier, try_has_barrier=try_has_barrier)

    def handler_without_barrier(self, function: Callable[..., object]) -> View:
        """Run the function for every call, so it must be safe to repeat."""
        return self._view_of(function, None)

    def check_back(self) -> View:
        """Return the view for the `check_back` URL of this service's two-phase messages."""
        barrier = self._required_barrier()
        return self._view(lambda incoming, _: _handler.check_back(barrier, incoming))

    def _required_barrier(self) -> Barrier:
        if self._barrier is None:
            raise TypeError("these handlers have no barrier")
        return self._barrier

    def _view_of(
        self,
        function: Callable[..., object],
        barrier: Barrier | None,
        *,
        try_has_barrier: bool = True,
    ) -> View:
        handler = _handler.Handler(function, barrier, try_has_barrier=try_has_barrier)
        if handler.is_async:
            raise TypeError(f"{function.__name__} must be a def")
        view = self._view(lambda incoming, attempt: handler.serve(incoming, attempt, {}))
        for name in ("__module__", "__name__", "__qualname__", "__doc__"):
            setattr(view, name, getattr(function, name))
        return view

    def _view(
        self, serve: Callable[[Incoming, Attempt], Coroutine[Any, Any, _http.Response]]
    ) -> View:
        def view(request: HttpRequest) -> HttpResponse:
            try:
                head = self._gate.admit(request.method or "", _target_of(request), request.headers)
                incoming = head.with_body(request.read(BODY_BYTES_MAX + 1))
                attempt = incoming.attempt()
                with closing(attempt), attempt.running():
                    response = run_sync(serve(incoming, attempt))
            except NotAcceptedError as error:
                response = error.response
            return HttpResponse(
                response.body, "application/json", response.status, headers=dict(response.headers)
            )

        vars(view).update(csrf_exempt=True, login_required=False)
        for alias in connections:
            transaction.non_atomic_requests(alias)(view)
        return view


def _target_of(request: HttpRequest) -> str:
    """WSGI has no standard for the path as it has arrived."""
    raw = getattr(request, "scope", {}).get("raw_path", b"").decode("utf-8", "replace")
    raw = raw or request.META.get("RAW_URI") or request.META.get("REQUEST_URI") or ""
    path = raw.partition("?")[0] if raw.startswith("/") else quote(request.path, "/:@!$&'()*+,;=")
    query = request.META.get("QUERY_STRING")
    return f"{path}?{query}" if query else path


class _Database:
    def __init__(self, alias: str) -> None:
        self._alias = alias

    def is_session(self, annotation: object) -> bool:
        return False

    def is_in_transaction(self) -> bool:
        connection = connections[self._alias]
        if connection.in_atomic_block:
            # It fails in any block but that of a TestCase.
            with suppress(RuntimeError), transaction.atomic(self._alias, False, durable=True):
                return False
            return True
        if not connection.get_autocommit():
            raise UsageError("the barrier cannot commit while Django's AUTOCOMMIT is off")
        return False

    @asynccontextmanager
    async def begin(self) -> AsyncIterator[_Local]:
        own = connections[self._alias]
        local = _Local(own)
        _watches[own] = local.watch
        note_commit = partial(local.watch.end, has_committed=True)
        try:
            with transaction.atomic(self._alias), ExitStack() as guards:
                # Before the handler's own hooks, which run once and may do anything.
                transaction.on_commit(note_commit, self._alias)
                for connection in connections.all():
                    guards.enter_context(connection.execute_wrapper(local.guard))
                yield local
                local.watch.before_commit()
            note_commit()
        finally:
            _watches.pop(own, None)
            local.watch.end(has_committed=False)


_watches: WeakKeyDictionary[object, Watch] = WeakKeyDictionary()


def _cursor(cursor: Callable[[object], object], connection: object) -> object:
    """Execute wrappers see neither another thread's connections, nor `callproc()` or `copy()`."""
    watch, is_strict = Watch.current(), "django" not in may_read
    if watch and is_strict and _watches.get(connection) is not watch:
        watch.before_other_statement()
    if is_left_behind() and connection not in _watches:
        run_sync(until_decided(BlockingIo.sleep))
        if is_strict and must_only_read():
            fail(REPEATED_WRITE)
    return cursor(connection)


def _execute(
    execute: Callable[..., object], cursor: object, sql: object, *rest: Any, **options: Any
) -> object:
    """Stop the write of a dependency of FastAPI, or under another ORM's barrier, by its text."""
    if must_only_read():
        # A barrier of this thread has guards of its own.
        is_watched = any(one in _watches for one in connections.all(initialized_only=True))
        if not is_watched and isinstance(sql, str) and not READS.match(sql):
            fail(REPEATED_WRITE)
    return execute(cursor, sql, *rest, **options)


wrap(BaseDatabaseWrapper, "cursor", _cursor)
wrap(CursorWrapper, "execute", _execute)
wrap(CursorWrapper, "executemany", _execute)


class _Local:
    session = None

    def __init__(self, connection: Any) -> None:
        if connection.vendor not in ("postgresql", "mysql"):
            raise BarrierError(
                f"the barrier needs PostgreSQL, MySQL or MariaDB, not {connection.vendor}"
            )
        self.is_mysql: bool = connection.vendor == "mysql"
        self.watch = Watch(is_mysql=self.is_mysql)
        self._connection = connection

    def guard(
        self,
        execute: Callable[..., object],
        statement: object,
        values: object,
        many: bool,
        context: Any,
    ) -> object:
        if context["connection"] is self._connection:
            self.watch.before_own_statement(str(statement))
        elif self.watch.is_active:
            self.watch.before_other_statement()
        return execute(statement, values, many, context)

    async def execute(self, statement: str, values: Mapping[str, str]) -> int:
        with self._connection.cursor() as cursor:
            cursor.execute(_in_pyformat(statement), values or None)
            return int(cursor.rowcount)

    async def fetch(self, statement: str, values: Mapping[str, str]) -> Sequence[Any] | None:
        with self._connection.cursor() as cursor:
            cursor.execute(_in_pyformat(statement), values or None)
            row: Sequence[Any] | None = cursor.fetchone()
            return row

    async def flush(self) -> None:
        # Django would roll back in silence.
        if transaction.get_rollback(self._connection.alias):
            self.watch.fail(
                "the transaction was rolled back, by set_rollback() or a swallowed error, and the"
                " code went on. Raise an exception instead, or use an inner atomic()"
            )


def _in_pyformat(statement: str) -> str:
    return re.sub(r":(\w+)", r"%(\1)s", statement)
