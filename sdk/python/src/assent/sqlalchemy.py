"""Barriers in a transaction of SQLAlchemy 2, on PostgreSQL, MySQL and MariaDB."""

from __future__ import annotations

import math
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager
from copy import copy
from typing import Any, TypeVar, cast

from sqlalchemy import Connection, Engine, QueuePool, table, update
from sqlalchemy.exc import InvalidRequestError, UnboundExecutionError
from sqlalchemy.ext.asyncio import (
    AsyncEngine,
    AsyncSession,
    async_scoped_session,
    async_sessionmaker,
)
from sqlalchemy.orm import Session, scoped_session, sessionmaker
from typing_extensions import Self

from ._attempt import Purpose, open_attempt
from ._barrier import AsyncBaseBarrier, SyncBaseBarrier
from ._errors import UsageError
from ._io import despite_cancellation
from ._loaded import Loaded
from ._session_block import SessionBlock
from ._session_reads import track_locking_reads
from ._sessions import (
    FixtureTransaction,
    HostTransaction,
    JoinedTransaction,
    MessageTransaction,
    OwnTransaction,
    Transaction,
)
from ._table import DEFAULT_NAME

__all__ = ["AsyncBarrier", "Barrier"]

S = TypeVar("S")
T = TypeVar("T")


_JOINED: dict[str, Any] = {"join_transaction_mode": "rollback_only", "binds": None}
"""Such a session's `commit()` only flushes, and all its mappers use the barrier's connection."""

_WRITE = update(table("barrier"))


class Barrier(SyncBaseBarrier[Session]):
    """For `def` handlers. With a `sessionmaker`, sessions have its class, events and options."""

    def __init__(self, source: Engine | sessionmaker[Any], *, table: str = DEFAULT_NAME) -> None:
        maker = source if isinstance(source, sessionmaker) else sessionmaker(source)
        super().__init__(_Database(maker, Engine, Session), table)
        self._maker = maker

    def session(self) -> Iterator[Session]:
        """A dependency of FastAPI: the barrier's session in a handler, or else a new one."""
        with self._maker() as session:
            yield _for_call(self, session)


class AsyncBarrier(AsyncBaseBarrier[AsyncSession]):
    """For `async def` handlers."""

    def __init__(
        self, source: AsyncEngine | async_sessionmaker[Any], *, table: str = DEFAULT_NAME
    ) -> None:
        if not isinstance(source, async_sessionmaker):
            source = async_sessionmaker(source, expire_on_commit=False)
        super().__init__(_AsyncDatabase(source, AsyncEngine, AsyncSession), table)
        self._maker = source

    async def session(self) -> AsyncIterator[AsyncSession]:
        """See `Barrier.session`."""
        async with self._maker() as session:
            yield _for_call(self, session)


def _for_call(barrier: object, session: S) -> S:
    if (attempt := open_attempt()) and attempt.barrier is barrier:
        attempt.session = attempt.session or session
        return cast(S, attempt.session)
    return session


def _in_savepoint(session: Session) -> Connection:
    mode, session.join_transaction_mode = session.join_transaction_mode, "create_savepoint"
    try:
        session.begin()
        return session.connection()
    finally:
        session.join_transaction_mode = mode


def _address_of(engine: Engine | AsyncEngine) -> tuple[object, ...]:
    return engine.url.host, engine.url.port, engine.url.database


class _Source:
    def __init__(self, maker: Any, engine_type: type, session_type: type) -> None:
        self._session: Any = None
        self._purpose = Purpose.CALL
        self._kind: type[HostTransaction[Any]] = HostTransaction
        self._session_engine: Engine | None = None
        self._maker = maker
        self._engine: Any = maker.kw.get("bind")
        self._session_type = session_type
        if not isinstance(self._engine, engine_type) or maker.kw.get("binds"):
            name = engine_type.__name__
            raise TypeError(f"this barrier needs one {name}, or a session maker bound to it")
        if maker.kw["bind"].name in ("mysql", "mariadb"):
            track_locking_reads()

    def session_of(self, session: object) -> object:
        return session() if isinstance(session, scoped_session | async_scoped_session) else session

    def is_database_of(self, local: object) -> bool:
        return (
            isinstance(local, Transaction)
            and isinstance(local.session, self._session_type)
            and _address_of(local.engine) == _address_of(self._engine)
        )

    def note_loaded(self) -> Callable[[], Awaitable[None]]:
        session = self._session
        loaded = session and Loaded(getattr(session, "sync_session", session))

        async def reload() -> None:
            if isinstance(session, AsyncSession):
                await session.run_sync(lambda _: loaded.reload())
            elif loaded:
                loaded.reload()

        return reload

    def in_session(self, session: object, purpose: Purpose) -> Self:
        session = self.session_of(session)
        if not isinstance(session, self._session_type):
            name = self._session_type.__name__
            raise UsageError(f"this barrier runs in a {name}, not in a {type(session).__name__}")
        database = copy(self)
        database._session, database._purpose = session, purpose
        if purpose is Purpose.MESSAGE:
            database._kind = MessageTransaction
        return database

    def in_block(self) -> tuple[Self, SessionBlock] | None:
        if self._session is None or (block := SessionBlock.of(self._session)) is None:
            return None
        database = copy(self)
        database._kind = JoinedTransaction
        return database, block

    def _join(self, session: Session) -> Connection | None:
        """Return None if a refusal's rollback has ended a `with begin()` around the call."""
        if self._purpose is Purpose.CHECK and isinstance(session.bind, Connection):
            session.commit()
            if session.bind.in_transaction():
                self._kind = FixtureTransaction
                return _in_savepoint(session)
        try:
            if not session.in_transaction():
                session.begin()
            connection = session.connection(self._bind_of(session))
        except InvalidRequestError:
            if self._purpose is Purpose.MESSAGE and not session.in_transaction():
                raise UsageError(
                    "the session's block was rolled back, as by a repeat of an earlier call in it."
                    " Leave the block when a call returns False or a handle with is_repeat"
                ) from None
            if self._session_engine is None:
                raise
            return None
        self._session_engine = connection.engine
        return connection

    def _bind_of(self, session: Session) -> dict[str, Any]:
        try:
            # A session that routes its statements may send everything but a write to a replica.
            session.get_bind(clause=_WRITE)
        except UnboundExecutionError:
            engine = getattr(self._engine, "sync_engine", self._engine)
            # SQLAlchemy 2.0 keeps a session's binds private.
            if engine in getattr(session, "binds", {}).values():
                return {"bind": engine}
            raise UsageError("the session has no default bind for the barrier's rows") from None
        return {"clause": _WRITE}

    def is_in_transaction(self) -> bool:
        return False

    def connections_max(self) -> float:
        pool = self._engine.pool
        # SQLAlchemy has no public getter for the overflow.
        overflow: int = getattr(pool, "_max_overflow", -1)
        is_limited = isinstance(pool, QueuePool) and pool.size() > 0 and overflow >= 0
        return pool.size() + overflow if is_limited else math.inf

    def is_own_session(self, value: object) -> bool:
        return isinstance(value, self._session_type) and cast(Any, value).bind is self._engine

    def is_session(self, annotation: object) -> bool:
        bases = set(annotation.__mro__) if isinstance(annotation, type) else set()
        if bases & {Session, AsyncSession} and self._session_type not in bases:
            name = self._session_type.__name__
            raise TypeError(f"this barrier provides a {name}, not a {annotation}")
        return self._session_type in bases


class _Database(_Source):
    @asynccontextmanager
    async def begin(self) -> AsyncIterator[Transaction[Session]]:
        async def directly(function: Callable[[], T]) -> T:
            return function()

        local: Transaction[Session]
        with ExitStack() as stack:
            if (session := self._session) and (joined := self._join(session)):
                local = self._kind(joined, session, session, directly)
            else:
                connection = stack.enter_context((self._session_engine or self._engine).connect())
                session = self._maker(bind=connection, **_JOINED)
                local = OwnTransaction(connection, session, session, directly)
            stack.callback(local.close)
            local.begin()
            yield local
            local.commit()


class _AsyncDatabase(_Source):
    @asynccontextmanager
    async def begin(self) -> AsyncIterator[Transaction[AsyncSession]]:
        stack = AsyncExitStack()
        kind: type[HostTransaction[Any] | OwnTransaction[Any]]
        try:
            if (session := self._session) and await session.run_sync(self._join):
                bind = await session.run_sync(self._bind_of)
                kind, connection = self._kind, await session.connection(bind)
            else:
                engine = self._engine
                if self._session_engine:
                    # A copy, because SQLAlchemy maps each engine to one AsyncEngine.
                    engine = AsyncEngine(self._session_engine.execution_options())
                kind, connection = OwnTransaction, await engine.connect()
                stack.push_async_callback(connection.close)
                session = self._maker(bind=connection, **_JOINED)

            async def run(function: Callable[[], Any]) -> Any:
                return await session.run_sync(lambda _: function())

            local = kind(connection.sync_connection, session, session.sync_session, run)
            stack.push_async_callback(run, local.close)
            await run(local.begin)
            yield local
            await run(local.commit)
        finally:
            await despite_cancellation(stack.aclose())
