"""Barriers in a transaction of SQLAlchemy 2, on PostgreSQL, MySQL and MariaDB."""

from __future__ import annotations

import asyncio
import logging
import sys
import traceback
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping, Sequence
from contextlib import asynccontextmanager
from typing import Any, Generic, TypeVar
from weakref import WeakKeyDictionary

from sqlalchemy import Connection, Engine, event, inspect, text
from sqlalchemy.ext.asyncio import AsyncConnection, AsyncEngine, AsyncSession, async_sessionmaker
from sqlalchemy.orm import InstanceState, Session, SessionTransaction, sessionmaker

from . import _read_only
from ._barrier import AsyncBaseBarrier, SyncBaseBarrier
from ._errors import BarrierError
from ._handoff import is_worker, setting, wrap
from ._io import BlockingIo, despite_cancellation, run_sync
from ._raw import ReadOnly
from ._table import DEFAULT_NAME
from ._watch import (
    Watch,
    fail,
    is_left_behind,
    may_read,
    must_only_read,
    note_session,
    noted_sessions,
    outside_barrier,
    until_decided,
)

__all__ = ["AsyncBarrier", "Barrier"]

S = TypeVar("S")
T = TypeVar("T")

_log = logging.getLogger("assent")

_JOINED: dict[str, Any] = {"join_transaction_mode": "rollback_only", "binds": None}
"""Such a session's `commit()` only flushes, and all its mappers use the barrier's connection."""


class Barrier(SyncBaseBarrier[Session]):
    """For `def` handlers. With a `sessionmaker`, sessions have its class, events and options."""

    def __init__(self, source: Engine | sessionmaker[Any], *, table: str = DEFAULT_NAME) -> None:
        maker = source if isinstance(source, sessionmaker) else sessionmaker(source)
        super().__init__(_Database(maker, Engine, Session), table)


class AsyncBarrier(AsyncBaseBarrier[AsyncSession]):
    """For `async def` handlers."""

    def __init__(
        self, source: AsyncEngine | async_sessionmaker[Any], *, table: str = DEFAULT_NAME
    ) -> None:
        if not isinstance(source, async_sessionmaker):
            source = async_sessionmaker(source, expire_on_commit=False)
        super().__init__(_AsyncDatabase(source, AsyncEngine, AsyncSession), table)


class _Source:
    def __init__(self, maker: Any, engine_type: type, session_type: type) -> None:
        may_read.discard("sqlalchemy")
        self._maker = maker
        self._engine: Any = maker.kw.get("bind")
        self._session_type = session_type
        if not isinstance(self._engine, engine_type) or maker.kw.get("binds"):
            name = engine_type.__name__
            raise TypeError(f"this barrier needs one {name}, or a session maker bound to it")

    def is_in_transaction(self) -> bool:
        return False

    def is_session(self, annotation: object) -> bool:
        bases = set(annotation.__mro__) if isinstance(annotation, type) else set()
        if bases & {Session, AsyncSession} and self._session_type not in bases:
            name = self._session_type.__name__
            raise TypeError(f"this barrier provides a {name}, not a {annotation}")
        return self._session_type in bases


class _Database(_Source):
    @asynccontextmanager
    async def begin(self) -> AsyncIterator[_Local[Session]]:
        async def directly(function: Callable[[], T]) -> T:
            return function()

        with self._engine.connect() as connection:
            session = self._maker(bind=connection, **_JOINED)
            local = _Local(connection, session, session, directly)
            try:
                local.begin()
                yield local
                local.commit()
            finally:
                local.close()


class _AsyncDatabase(_Source):
    @asynccontextmanager
    async def begin(self) -> AsyncIterator[_Local[AsyncSession]]:
        connection: AsyncConnection = await self._engine.connect()

        async def run(function: Callable[[], T]) -> T:
            return await connection.run_sync(lambda _: function())

        async def close() -> None:
            try:
                if local:
                    await run(local.close)
            finally:
                await connection.close()

        local: _Local[AsyncSession] | None = None
        try:
            session = self._maker(bind=connection, **_JOINED)
            assert connection.sync_connection is not None
            local = _Local(connection.sync_connection, session, session.sync_session, run)
            await run(local.begin)
            yield local
            await run(local.commit)
        finally:
            await despite_cancellation(close())


class _Local(Generic[S]):
    """A transaction that its session can neither commit nor leave."""

    def __init__(
        self,
        connection: Connection,
        session: S,
        sync_session: Session,
        run: Callable[[Callable[[], Any]], Awaitable[Any]],
    ) -> None:
        dialect = connection.dialect
        if dialect.name not in ("postgresql", "mysql", "mariadb"):
            raise BarrierError(
                f"the barrier needs PostgreSQL, MySQL or MariaDB, not {dialect.name}"
            )
        self.is_mysql = dialect.name != "postgresql"
        self.session = session
        self.watch = Watch(is_mysql=self.is_mysql)
        self._connection = connection
        self._sync_session = sync_session
        self._run = run
        self._is_async = session is not sync_session
        self._is_rolled_back = self._is_closed = self._has_work = False
        # An inner commit() only flushes, so its listeners wait for the real one.
        self._after_commit = _Held(sync_session).listeners

    def begin(self) -> None:
        self._connection.begin()
        _watches[self._connection] = _watches[self._sync_session] = self.watch
        event.listen(self._connection, "before_cursor_execute", self._before_statement)
        event.listen(self._connection, "commit", self._before_commit)
        event.listen(self._connection, "rollback", self._before_rollback)
        # It would drop the changes that are not flushed yet, and keep the others.
        vars(self._sync_session)["close"] = lambda: None
        event.listen(self._sync_session, "transient_to_pending", self._check_open)
        event.listen(self._sync_session, "after_soft_rollback", self._after_session_rollback)

    def commit(self) -> None:
        self._check_open()
        self.watch.before_commit()
        self._connection.commit()
        self.watch.end(has_committed=True)
        if self._has_work:
            with outside_barrier():
                self._after_commit(self._sync_session)

    def close(self) -> None:
        self._is_closed = True
        self.watch.end(has_committed=False)
        _watches.pop(self._connection, None)
        _watches.pop(self._sync_session, None)
        try:
            if self.watch.misuse:
                # After a commit that was stopped, SQLAlchemy would pool it without a rollback.
                self._connection.invalidate()
            else:
                self._connection.rollback()
            Session.close(self._sync_session)
        except Exception:
            _log.warning("a connection has failed at the end of its transaction", exc_info=True)
            self._connection.invalidate()

    async def execute(self, statement: str, values: Mapping[str, str]) -> int:
        return int(
            await self._run(lambda: self._connection.execute(text(statement), values).rowcount)
        )

    async def fetch(self, statement: str, values: Mapping[str, str]) -> Sequence[Any] | None:
        row: Sequence[Any] | None = await self._run(
            lambda: self._connection.execute(text(statement), values).first()
        )
        return row

    async def flush(self) -> None:
        await self.watch.check_work(self.session, is_async=self._is_async)
        self._check_open()
        await self._run(self._flush)

    def _flush(self) -> None:
        session = self._sync_session
        for other in noted_sessions():
            if other is not session and (other.dirty or other.new or other.deleted):
                self.watch.fail(
                    "a second session has changes, which would not commit with the barrier. Load"
                    " and change objects with the session that the barrier provides"
                )
        if any(one.detached for one in self.watch.detached):
            self.watch.fail(
                "an object whose session is closed has changes, which nothing would write. Load it"
                " with the session that the barrier provides"
            )
        # The connection commits instead of the session, whose hooks may write an outbox.
        session.dispatch.before_commit(session)
        session.flush()
        self._has_work = True

    def _check_open(self, *_: object) -> None:
        if self._is_closed or self.watch.has_left_behind():
            fail("the barrier's transaction has ended, and its session with it")
        if self._is_rolled_back:
            self.watch.fail(
                "the session was rolled back, by rollback() or a failed flush, and the code went"
                " on. Raise an exception instead, or use session.begin_nested()"
            )

    def _before_statement(
        self, _connection: object, _cursor: object, statement: str, *_: object
    ) -> None:
        self._check_open()
        self.watch.before_own_statement(statement)
        if self._is_async:
            self.watch.note_task()

    def _before_commit(self, _connection: object) -> None:
        if self.watch.is_active:
            self.watch.fail(
                "the connection must not commit: the barrier does when the code returns"
            )

    def _before_rollback(self, _connection: object) -> None:
        self._is_rolled_back = True

    def _after_session_rollback(self, _session: Session, ended: SessionTransaction) -> None:
        # A session that has sent nothing yet drops its new objects without telling the connection.
        if ended.parent is None:
            self._is_rolled_back = True


_watches: WeakKeyDictionary[Connection | Session, Watch] = WeakKeyDictionary()


class _Held:
    """Stands in for a session's `after_commit` listeners: it accepts new ones, and calls none."""

    def __init__(self, session: Any) -> None:
        self.listeners = session.dispatch.after_commit.for_modify(session.dispatch)
        session.dispatch.after_commit = self

    def __call__(self, *_: object) -> None:
        pass

    def __getattr__(self, name: str) -> Any:
        return getattr(self.listeners, name)


@event.listens_for(Engine, "before_cursor_execute")
def _before_any_statement(used: Connection, _cursor: object, statement: str, *_: object) -> None:
    watch = Watch.current()
    if watch and _watches.get(used) is not watch and "sqlalchemy" not in may_read:
        watch.before_other_statement()
    if used in _watches:
        return
    if is_left_behind() and used.dialect.is_async:
        used.connection.run_async(lambda _: until_decided(asyncio.sleep))
    elif is_left_behind():
        run_sync(until_decided(BlockingIo.sleep))
    _read_only.before_statement(used, statement, is_read_only=must_only_read())


def _raw_connection(connect: Callable[..., object], *arguments: Any, **options: Any) -> object:
    """A Connection gets its own in this way too, and the events guard that one."""
    callers = (
        frame.f_globals.get("__name__") for frame, _ in traceback.walk_stack(sys._getframe())
    )
    is_guarded = must_only_read() and Connection.__module__ not in callers
    # The pool may wait on a queue, but not for a job.
    with setting({is_worker: is_worker.get()}):
        connection = connect(*arguments, **options)
    return ReadOnly(connection) if is_guarded else connection


@event.listens_for(Session, "before_attach")
def _before_any_change(session: Session, *_: object) -> None:
    """Another session would write it later or never, so it is stopped before it is made."""
    watch = Watch.current()
    if watch is not None and _watches.get(session) is not watch:
        watch.before_other_statement()
    note_session(session)


def _modify(modify: Callable[..., T], state: InstanceState[Any], *rest: Any, **options: Any) -> T:
    if (session := state.session) is not None:
        _before_any_change(session)
    elif state.detached and (watch := Watch.current()):
        watch.before_detached_change(state)
    return modify(state, *rest, **options)


def _delete(delete: Callable[..., T], session: Session, *rest: Any, **options: Any) -> T:
    _before_any_change(session)
    return delete(session, *rest, **options)


def _merge(merge: Callable[..., T], session: Session, instance: Any, **options: Any) -> T:
    _note_merged(session, instance)
    return merge(session, instance, **options)


def _merge_all(merge: Callable[..., T], session: Session, instances: Any, **options: Any) -> T:
    return merge(session, [_note_merged(session, one) for one in instances], **options)


def _note_merged(session: Session, instance: T) -> T:
    """A merge copies the changes of a detached object, which stays detached."""
    if (watch := _watches.get(session)) and watch.detached:
        state: Any = inspect(instance)
        cascaded = (one[2] for one in state.mapper.cascade_iterator("merge", state))
        watch.detached -= {state, *cascaded}
    return instance


# SQLAlchemy has no event for these, nor one for the attributes of all classes.
wrap(InstanceState, "_modified_event", _modify)
wrap(Engine, "raw_connection", _raw_connection)
wrap(Session, "delete", _delete)
wrap(Session, "merge", _merge)
for _name, _wrapper in (("delete_all", _delete), ("merge_all", _merge_all)):
    # They are new in SQLAlchemy 2.1.
    if hasattr(Session, _name):
        wrap(Session, _name, _wrapper)
try:
    # Nor does it have a public way to hold a session's listeners back, or to call them.
    _Held(_probe := Session())
    iter(_probe.dispatch.before_commit)
except AttributeError as error:
    raise ImportError(f"Assent's guards do not support this SQLAlchemy: {error}") from error


@event.listens_for(Session, "after_transaction_create")
def _after_any_begin(session: Session, _transaction: object) -> None:
    note_session(session)
