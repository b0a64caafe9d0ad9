"""The barrier's transaction in SQLAlchemy, which its session can neither commit nor leave."""

import logging
from abc import ABC, abstractmethod
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import ExitStack
from functools import partial
from typing import Any, Generic, TypeVar, cast

from sqlalchemy import Connection, Engine, event, text
from sqlalchemy.orm import Session, SessionTransaction
from typing_extensions import Self

from ._attempt import warn_once
from ._errors import BarrierError
from ._session_reads import FreshReads, has_locks
from ._table import DIALECTS
from ._watch import Watch

S = TypeVar("S")

Run = Callable[[Callable[[], Any]], Awaitable[Any]]

_log = logging.getLogger("assent")

_INNER_COMMIT = (
    "commit() under a barrier only flushes, so a job that is enqueued next may not see the rows."
    " Enqueue it with call.on_commit()"
)


class Transaction(ABC, Generic[S]):
    def __init__(self, connection: Connection, session: S, sync_session: Session, run: Run) -> None:
        dialect = connection.dialect.name
        if dialect not in DIALECTS:
            raise BarrierError(f"the barrier needs PostgreSQL, MySQL or MariaDB, not {dialect}")
        self.is_mysql = dialect != "postgresql"
        self.session = session
        self.watch = Watch(is_mysql=self.is_mysql)
        self._connection = connection
        self._sync_session = sync_session
        self._run = run
        self._hooks = ExitStack()
        self._others: list[Connection] = []
        self._is_rolled_back = self._is_closed = self._has_work = False

    @property
    def engine(self) -> Engine:
        return self._connection.engine

    def begin(self) -> None:
        self._listen(self._connection, "before_cursor_execute", self._before_statement)
        self._listen(self._connection, "commit", self._before_commit)
        self._listen(self._connection, "rollback", self._before_rollback)
        self._listen(self._sync_session, "transient_to_pending", self._check_open)
        self._listen(self._sync_session, "after_soft_rollback", self._after_session_rollback)
        self._listen(self._sync_session, "after_begin", self._after_begin)
        # It would drop the changes that are not flushed yet, and keep the others.
        self._override("close", lambda: None)
        reads = FreshReads(self._sync_session, self._connection)
        self._listen(self._sync_session, "do_orm_execute", reads.execute)
        if reads.has_earlier_objects:
            self._override("get", partial(reads.get, self._sync_session.get))

    def commit(self) -> None:
        self._check_open()
        self.watch.check()
        self._commit()

    def close(self) -> None:
        self._is_closed = True
        try:
            if self.watch.misuse and not self._connection.closed:
                # After a commit that was stopped, SQLAlchemy would pool it without a rollback.
                self._connection.invalidate()
            self._release()
        except Exception:
            _log.warning("a connection has failed at the end of its transaction", exc_info=True)
            if not self._connection.closed:
                self._connection.invalidate()

    async def execute(self, statement: str, values: Mapping[str, str]) -> int:
        return int(
            await self._run(lambda: self._connection.execute(text(statement), values).rowcount)
        )

    async def fetch(self, statement: str, values: Mapping[str, str]) -> Sequence[Sequence[Any]]:
        return list(
            await self._run(lambda: self._connection.execute(text(statement), values).all())
        )

    async def open_savepoints(self) -> None:
        if self._sync_session.in_nested_transaction():
            await self._run(lambda: self._sync_session.connection({"bind": self._connection}))

    async def flush(self) -> None:
        self._check_open()
        await self._run(self._flush)
        self._has_work = True

    def _flush(self) -> None:
        self._sync_session.flush()

    @abstractmethod
    def _commit(self) -> None: ...

    @abstractmethod
    def _release(self) -> None: ...

    def _listen(self, target: object, name: str, listener: Callable[..., object]) -> None:
        event.listen(target, name, listener)
        self._hooks.callback(event.remove, target, name, listener)

    def _override(self, name: str, method: Callable[..., object]) -> None:
        """Change only the one session that the handler gets, and only for this transaction.

        An event can fail a commit but not defer it, and a proxy would miss the repositories and
        the `scoped_session` that already hold the session.
        """
        own = vars(self._sync_session)
        if name in own:
            self._hooks.callback(own.update, {name: own[name]})
        own[name] = method
        self._hooks.callback(own.pop, name)

    def _check_open(self, *_: object) -> None:
        if self._is_closed or self.watch.is_outlived():
            self.watch.fail("the barrier's transaction has ended, and its session with it")
        if self._is_rolled_back:
            self.watch.fail(
                "the session was rolled back, by rollback() or a failed flush, and the code went"
                " on. Raise an exception instead, or use session.begin_nested()"
            )

    def _before_statement(
        self, _connection: object, _cursor: object, statement: str, *_: object
    ) -> None:
        self._check_open()
        self.watch.before_statement(statement)

    def _before_commit(self, _connection: object) -> None:
        if self.watch.is_active:
            self.watch.fail(
                "the connection must not commit: the barrier does when the code returns"
            )

    def _after_begin(self, _session: object, _transaction: object, connection: Connection) -> None:
        self._check_open()
        if connection is not self._connection:
            self._others.append(connection)
            warn_once("the session uses a second connection, which is not under the barrier")

    def _before_rollback(self, _connection: object) -> None:
        self._is_rolled_back = True

    def _after_session_rollback(self, _session: Session, ended: SessionTransaction) -> None:
        # A session that has sent nothing yet drops its new objects without telling the connection.
        if ended.parent is None:
            self._is_rolled_back = True


class OwnTransaction(Transaction[S]):
    """Has a connection of the barrier, and a session that ends with it."""

    def begin(self) -> None:
        self._connection.begin()
        super().begin()
        get_bind = self._sync_session.get_bind

        def get_joined_bind(*args: Any, **options: Any) -> Engine | Connection:
            # A session that routes its statements chooses an engine, and ignores its own bind.
            bind = get_bind(*args, **options)
            return self._connection if bind is self._connection.engine else bind

        self._override("get_bind", get_joined_bind)
        # An inner commit() only flushes, so its listeners wait for the real one.
        self._after_commit = _Held(self._sync_session).listeners

    def _flush(self) -> None:
        # The connection commits instead of the session, whose hooks may write an outbox.
        self._sync_session.dispatch.before_commit(self._sync_session)
        super()._flush()

    def _commit(self) -> None:
        # Commit the other sessions first. A failure before the barrier's commit then repeats their
        # writes, instead of losing them.
        for other in self._others:
            if other.in_transaction():
                other.commit()
        self._connection.commit()
        self.watch.committed()
        if self._has_work:
            self._after_commit(self._sync_session)

    def _release(self) -> None:
        if not self.watch.misuse:
            self._connection.rollback()
        Session.close(self._sync_session)


class HostTransaction(Transaction[S]):
    """Continues the transaction of the application's session, which may have chosen a tenant."""

    def begin(self) -> None:
        session, inner = self._sync_session, _InnerTransaction(self._sync_session)
        self._renew_snapshot()
        super().begin()
        begin = session.begin
        self._override("commit", inner.commit)
        self._override("begin", lambda nested=False: begin(nested=True) if nested else inner)

    def _renew_snapshot(self) -> None:
        # Its pending changes are flushed with the handler's, so that a repeat drops them.
        is_free = not has_locks(self._connection) and not self._connection.in_nested_transaction()
        if self.is_mysql and is_free:
            # Its snapshot may precede the commit of a call that this one is about to wait for.
            self._connection.exec_driver_sql("COMMIT")

    def _commit(self) -> None:
        self._hooks.close()
        if self._has_work:
            self._listen(self._sync_session, "before_commit", self._after_listeners)
            self._sync_session.commit()
            # A session does not commit a transaction that its connection had begun before.
            if self._connection.in_transaction():
                self._connection.commit()
        else:
            # The session's hooks are for the handler's work, which has not run.
            self._connection.exec_driver_sql("COMMIT")

    def _after_listeners(self, session: Session) -> None:
        """Follow the `before_commit` listeners, and precede those of `after_commit`."""
        if session.in_nested_transaction():
            return
        session.flush()
        if len(session.dispatch.before_commit) > 1:
            # If a listener has swallowed an SQL error, PostgreSQL's COMMIT would silently roll
            # back. This statement raises instead.
            self._connection.exec_driver_sql("SELECT 1")
        if session.bind is self._connection and not self._connection.in_nested_transaction():
            # The session may leave the commit to us, but its listeners must see the rows.
            self._connection.exec_driver_sql("COMMIT")
        self.watch.committed()

    def _release(self) -> None:
        self._hooks.close()
        self._sync_session.rollback()


class MessageTransaction(HostTransaction[S]):
    """Is a message's local transaction, together with all that the session has written before."""

    def _renew_snapshot(self) -> None:
        pass


class JoinedTransaction(MessageTransaction[S]):
    """Is a part of a transaction that the application has begun, and commits."""

    _has_succeeded = False

    def begin(self) -> None:
        self._savepoint = self._sync_session.get_nested_transaction()
        super().begin()

    def _commit(self) -> None:
        self._has_succeeded = self._has_work

    def _release(self) -> None:
        self._hooks.close()
        if self._has_succeeded:
            return
        # After a repeat, nothing around the call may commit a second time.
        if self._savepoint and self.watch.has_run and self._savepoint.is_active:
            self._savepoint.rollback()
        else:
            self._sync_session.rollback()


class FixtureTransaction(HostTransaction[S]):
    """Is a savepoint in the transaction that a test rolls back at its end."""

    def _commit(self) -> None:
        self._hooks.close()
        if self._has_work:
            self.watch.committed()
            self._sync_session.commit()
        else:
            # The session's hooks are for the handler's work, which has not run.
            cast(Any, self._connection.get_nested_transaction()).commit()
            cast(Any, self._sync_session.get_transaction()).close()


class _InnerTransaction:
    """What the application's session begins or commits while the barrier's transaction is open."""

    def __init__(self, session: Session) -> None:
        self._session = session
        self.rollback = session.rollback

    def commit(self) -> None:
        warn_once(_INNER_COMMIT)
        self._session.flush()
        if self._session.expire_on_commit:
            self._session.expire_all()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, failure: object, *_: object) -> None:
        if failure is None:
            self.commit()
        else:
            self.rollback()


class _Held:
    """Stands in for our session's `after_commit` listeners: it takes new ones, and calls none."""

    def __init__(self, session: Any) -> None:
        self.listeners = session.dispatch.after_commit.for_modify(session.dispatch)
        session.dispatch.after_commit = self

    def __call__(self, session: Session) -> None:
        if not session.in_nested_transaction():
            warn_once(_INNER_COMMIT)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.listeners, name)
