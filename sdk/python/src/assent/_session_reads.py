"""Makes the queries under a barrier return what the database holds now.

SQLAlchemy keeps the values of an object that its session already has, even when it locks the row.
A handler that then changes the object would overwrite what another call has committed since.
"""

import re
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from copy import deepcopy
from typing import Any, cast
from weakref import WeakSet

from sqlalchemy import Connection, Engine, Result, event, inspect, select
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import InstanceState, ORMExecuteState, Session
from sqlalchemy.orm.attributes import set_committed_value

_is_locking = re.compile(r"\b(FOR\s+(UPDATE|SHARE|NO KEY|KEY)|LOCK IN SHARE MODE)\b", re.I).search
_locking_transactions: WeakSet[object] = WeakSet()
_BUFFERED = {"prebuffer_rows": True}
_CONTAINERS = (dict, list, set)


def track_locking_reads() -> None:
    """MySQL tells only privileged users about locks. A tenant may have an engine of its own."""
    if not event.contains(Engine, "before_cursor_execute", _note_lock):
        event.listen(Engine, "before_cursor_execute", _note_lock)


def _note_lock(connection: Connection, _cursor: object, statement: str, *_: object) -> None:
    if _is_locking(statement) and (transaction := connection.get_transaction()):
        _locking_transactions.add(transaction)


def has_locks(connection: Connection) -> bool:
    return connection.get_transaction() in _locking_transactions


class FreshReads:
    """A locking read refreshes all that it loads. Any other refreshes the earlier objects.

    The earlier objects are those from before the barrier, as of a dependency. Only their unchanged
    columns are refreshed, which needs no flush, and keeps their relationships.
    """

    def __init__(self, session: Session, connection: Connection) -> None:
        self._session, self._connection = session, connection
        self._earlier = {
            state: _containers_of(state) for state in session.identity_map.all_states()
        }
        self.has_earlier_objects = bool(self._earlier)

    def execute(self, query: ORMExecuteState) -> Result[Any] | None:
        if not query.is_select or query.is_column_load or not query.all_mappers:
            return None
        if not self._session.identity_map:
            return None
        if _is_locking(str(cast(Any, query.statement).compile(self._connection))):
            return self._execute_locking(query)
        options = query.execution_options
        # A stream loads its rows after this call.
        if not self._earlier or options.get("yield_per") or options.get("stream_results"):
            return None
        if self._session.autoflush and options.get("autoflush", True) and not self._flush():
            return None
        with self._columns_expired():
            return query.invoke_statement(execution_options=_BUFFERED)

    def get(self, get: Callable[..., Any], *arguments: Any, **options: Any) -> Any:
        """`Session.get` sends no query for an object that the session has."""
        found = get(*arguments, **options)
        is_read = options.get("with_for_update") or options.get("populate_existing")
        if found is None or is_read or (state := inspect(found)) not in self._earlier:
            return found
        keys = zip(state.mapper.primary_key, state.identity, strict=True)
        query = select(state.mapper).where(*(column == value for column, value in keys))
        given = options.get("execution_options", {})
        return self._session.scalars(query, execution_options=given).unique().one_or_none()

    def _flush(self) -> bool:
        """Return False if a listener of a flush is reading. A refresh would drop its changes."""
        try:
            self._session.flush()
        except InvalidRequestError:
            if not self._session.is_active:
                raise
            return False
        return True

    def _execute_locking(self, query: ORMExecuteState) -> Result[Any] | None:
        session = self._session
        if session.dirty and not self._flush():
            return None
        loaded = [(one, set(vars(one))) for one in session.identity_map.values()]
        result = query.invoke_statement(execution_options={"populate_existing": True, **_BUFFERED})
        # That has unloaded relationships and deferred columns, which async code cannot load lazily.
        for one, before in loaded:
            if (gone := before.difference(vars(one))) and (names := gone & inspect(one).unloaded):
                session.refresh(one, names)
        self._earlier = {state: _containers_of(state) for state in self._earlier}
        return result

    @contextmanager
    def _columns_expired(self) -> Iterator[None]:
        """A row fills the expired columns of its object. The other objects get theirs back."""
        expired = []
        for state, containers in self._earlier.items():
            if state.persistent and (values := _unchanged_columns_of(state, containers)):
                expired.append((state, state.object, values))
                self._session.expire(state.object, values)
        try:
            yield
        finally:
            for state, one, values in expired:
                for name, value in values.items():
                    # An equal container stays the same object, to which the code may refer.
                    if name not in state.dict or (
                        name in self._earlier[state] and state.dict[name] == value
                    ):
                        set_committed_value(one, name, value)
                    elif isinstance(state.dict[name], _CONTAINERS):
                        self._earlier[state][name] = deepcopy(state.dict[name])


def _columns_of(state: InstanceState[Any]) -> dict[str, object]:
    columns = state.mapper.column_attrs
    return {name: value for name, value in state.dict.items() if name in columns}


def _containers_of(state: InstanceState[Any]) -> dict[str, object]:
    """Copy the values that code can change in place, unnoticed by SQLAlchemy."""
    values = _columns_of(state).items()
    return {name: deepcopy(one) for name, one in values if isinstance(one, _CONTAINERS)}


def _unchanged_columns_of(
    state: InstanceState[Any], containers: dict[str, object]
) -> dict[str, object]:
    """A container without a copy was loaded under the barrier, and may have been changed since."""
    unmodified, columns = state.unmodified, _columns_of(state)
    unchanged = {
        name: value
        for name, value in columns.items()
        if name in unmodified
        and (not isinstance(value, _CONTAINERS) or containers.get(name) == value)
    }
    # With a newer version, a change that is based on the old row would pass the flush's check.
    is_versioned = state.mapper.version_id_col is not None
    return {} if is_versioned and len(unchanged) < len(columns) else unchanged
