"""Handlers for Django, and a barrier in its `atomic` block."""

from __future__ import annotations

import math
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any

from django.core.exceptions import RequestDataTooBig
from django.db import DEFAULT_DB_ALIAS, connections, transaction
from django.http import HttpRequest, HttpResponse, RawPostDataException

from ._attempt import Purpose
from ._barrier import SyncBaseBarrier
from ._errors import BarrierError, UsageError
from ._io import run_sync
from ._table import DEFAULT_NAME
from ._views import Serve, Views, target_of
from ._watch import Watch

__all__ = ["Barrier", "Handlers"]

View = Callable[..., HttpResponse]


class Barrier(SyncBaseBarrier[None]):
    """Runs in an `atomic` block of the database `using`, which models join as usual."""

    def __init__(self, using: str = DEFAULT_DB_ALIAS, *, table: str = DEFAULT_NAME) -> None:
        super().__init__(_Database(using), table)


class Handlers(Views[HttpResponse]):
    """Makes views that verify a call's signature, and run a function under the barrier.

    They need no CSRF token or login, and `ATOMIC_REQUESTS` does not apply to them.
    """

    def _view(self, serve: Serve) -> View:
        def view(request: HttpRequest, *_: object, **path_params: object) -> HttpResponse:
            raw = getattr(request, "scope", {}).get("raw_path", b"").decode("utf-8", "replace")
            target = target_of(request.META, request.path, raw)
            gate, new_attempt = self._gate.for_request(getattr(request, "scope", request.META))
            attempt = new_attempt(request.headers, path_params)
            read = partial(_read, request)
            response = self._respond(gate, serve, attempt, request.method or "", target, read)
            return HttpResponse(
                response.body, "application/json", response.status, headers=dict(response.headers)
            )

        vars(view).update(csrf_exempt=True, login_required=False)
        for alias in connections:
            transaction.non_atomic_requests(alias)(view)
        return view


def _read(request: HttpRequest, bytes_max: int) -> bytes:
    """Leave `body` readable for middleware, unless Django itself would not read it."""
    with suppress(RequestDataTooBig, RawPostDataException, ValueError):
        if int(request.META.get("CONTENT_LENGTH") or 0) < bytes_max:
            return bytes(request.body)
    return bytes(request.read(bytes_max))


class _Database:
    def __init__(self, alias: str, *, is_joined: bool = False) -> None:
        self._alias = alias
        self._is_joined = is_joined

    def in_block(self) -> tuple[_Database, _Block] | None:
        if not self.is_in_transaction():
            return None
        return _Database(self._alias, is_joined=True), _Block(connections[self._alias])

    def is_session(self, annotation: object) -> bool:
        return False

    def connections_max(self) -> float:
        return math.inf

    def is_own_session(self, value: object) -> bool:
        return False

    def is_database_of(self, local: object) -> bool:
        return isinstance(local, _Local) and local.alias == self._alias

    def session_of(self, session: object) -> object:
        return session

    def note_loaded(self) -> Callable[[], Awaitable[None]]:
        async def reload() -> None:
            """A rollback expires no model."""

        return reload

    def in_session(self, session: object, purpose: Purpose) -> _Database:
        raise UsageError("Django's barrier cannot run in a session of SQLAlchemy")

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
        # Without a savepoint, the caller's block can only roll back after an exception.
        block = transaction.atomic(self._alias, savepoint=not self._is_joined)
        with block, own.execute_wrapper(local.guard):
            # Before the handler's own hooks, which no retry runs again.
            transaction.on_commit(local.watch.committed, self._alias)
            yield local
            local.watch.check()
        local.watch.committed()


class _Block:
    can_skip_repeat = False

    def __init__(self, connection: Any) -> None:
        self._connection = connection
        self._callback: Callable[[], None] | None = None

    @property
    def is_open(self) -> bool:
        # Django forgets a callback at the commit, and at the rollback of any block around it.
        due = self._connection.run_on_commit
        return self._callback is None or any(self._callback in entry for entry in due)

    @property
    def has_calls(self) -> bool:
        due = (one for entry in self._connection.run_on_commit for one in entry)
        return any(isinstance(one, _AfterCommit) and not one.has_run for one in due)

    def on_end(self, callback: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._callback = _AfterCommit(callback)
        self._connection.on_commit(self._callback)


class _AfterCommit:
    def __init__(self, callback: Callable[[], Coroutine[Any, Any, None]]) -> None:
        self._callback = callback
        self.has_run = False
        """A TestCase can run a callback, and keep it."""

    def __call__(self) -> None:
        self.has_run = True
        run_sync(self._callback())


class _Local:
    session = None

    def __init__(self, connection: Any) -> None:
        if connection.vendor not in ("postgresql", "mysql"):
            raise BarrierError(
                f"the barrier needs PostgreSQL, MySQL or MariaDB, not {connection.vendor}"
            )
        self.is_mysql: bool = connection.vendor == "mysql"
        self.watch = Watch(is_mysql=self.is_mysql)
        self.alias: str = connection.alias
        self._connection = connection

    def guard(
        self,
        execute: Callable[..., object],
        statement: object,
        values: object,
        many: bool,
        context: Any,
    ) -> object:
        self.watch.before_statement(str(statement))
        return execute(statement, values, many, context)

    async def execute(self, statement: str, values: Mapping[str, str]) -> int:
        with self._connection.cursor() as cursor:
            cursor.execute(_in_pyformat(statement), values or None)
            return int(cursor.rowcount)

    async def fetch(self, statement: str, values: Mapping[str, str]) -> Sequence[Sequence[Any]]:
        with self._connection.cursor() as cursor:
            cursor.execute(_in_pyformat(statement), values or None)
            return list(cursor.fetchall())

    async def open_savepoints(self) -> None:
        """`atomic` sends its savepoint at once."""

    async def flush(self) -> None:
        # Django would roll back in silence.
        if transaction.get_rollback(self._connection.alias):
            self.watch.fail(
                "the transaction was rolled back, by set_rollback() or a swallowed error, and the"
                " code went on. Raise an exception instead, or use an inner atomic()"
            )


def _in_pyformat(statement: str) -> str:
    return re.sub(r":(\w+)", r"%(\1)s", statement)
