"""A transaction that the application has begun in a session of SQLAlchemy, and its end."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from typing import Any

from sqlalchemy import event
from sqlalchemy.ext.asyncio import AsyncSession
from sqlalchemy.orm import Session, SessionTransaction, SessionTransactionOrigin
from sqlalchemy.util import await_only

from ._io import run_sync

_CALLBACKS = "assent.on_end"
_CALLS = "assent.calls"
"""For each call that stands, the savepoints around it."""


class SessionBlock:
    can_skip_repeat = True

    def __init__(self, session: Session, outermost: SessionTransaction, *, is_async: bool) -> None:
        self._session, self._outermost = session, outermost
        # The events of an AsyncSession run in a greenlet, which can await.
        self._run: Callable[[Coroutine[Any, Any, None]], None] = (
            await_only if is_async else run_sync
        )

    @classmethod
    def of(cls, given: Session | AsyncSession) -> SessionBlock | None:
        """A transaction that a query has begun is no block, unless it has a savepoint."""
        session = given.sync_session if isinstance(given, AsyncSession) else given
        outermost = session.get_transaction()
        if outermost is None or (
            outermost.origin is SessionTransactionOrigin.AUTOBEGIN
            and not session.in_nested_transaction()
        ):
            return None
        return cls(session, outermost, is_async=session is not given)

    @property
    def is_open(self) -> bool:
        return self._session.get_transaction() is self._outermost

    @property
    def has_calls(self) -> bool:
        return bool(self._session.info.get(_CALLS))

    def on_end(self, callback: Callable[[], Coroutine[Any, Any, None]]) -> None:
        # The listener stays, because SQLAlchemy cannot remove one while it runs.
        if not event.contains(self._session, "after_transaction_end", _after_end):
            event.listen(self._session, "after_transaction_end", _after_end)
            event.listen(self._session, "after_soft_rollback", _after_rollback)
        around, inner = [], self._session.get_nested_transaction()
        while inner is not None:
            around.append(inner)
            inner = inner.parent
        self._session.info.setdefault(_CALLS, []).append(around)
        self._session.info.setdefault(_CALLBACKS, []).append(lambda: self._run(callback()))


def _after_rollback(session: Session, undone: SessionTransaction) -> None:
    if calls := session.info.get(_CALLS):
        calls[:] = [around for around in calls if undone not in around]


def _after_end(session: Session, ended: SessionTransaction) -> None:
    """The session has given its connection back, so a callback can take one from the pool."""
    if ended.parent is None:
        session.info.pop(_CALLS, None)
        for callback in session.info.pop(_CALLBACKS, ()):
            callback()
