"""Keeps a session's objects readable after the rollback of a repeat.

A rollback expires every object, even with `expire_on_commit=False`, and async code cannot load
lazily. So the retry of a request would fail where the first request has succeeded.
"""

import logging
from typing import Any

from sqlalchemy import inspect
from sqlalchemy.exc import InvalidRequestError, SQLAlchemyError
from sqlalchemy.orm import Session
from sqlalchemy.orm.attributes import set_committed_value

_log = logging.getLogger("assent")


class Loaded:
    def __init__(self, session: Session) -> None:
        self._session = session
        # Otherwise a commit would expire them too.
        kept = [] if session.expire_on_commit else session.identity_map.values()
        self._objects = [(one, _values_of(one)) for one in kept]

    def reload(self) -> None:
        session = self._session
        objects = [(one, values) for one, values in self._objects if inspect(one).persistent]
        if not objects:
            return
        try:
            transaction = session.begin()
        except InvalidRequestError:
            # The rollback has ended a `with begin()` around the call, which forbids any query.
            for one, values in objects:
                for name, value in values.items():
                    set_committed_value(one, name, value)
            return
        try:
            for one, values in objects:
                try:
                    session.refresh(one, values.keys())
                except InvalidRequestError:
                    _log.debug("the row of a %s is gone, so it stays expired", type(one).__name__)
        except SQLAlchemyError:
            _log.warning("the session's objects stay expired after a repeat", exc_info=True)
        finally:
            # close() frees the connection, and neither expires objects nor runs commit listeners.
            transaction.close()


def _values_of(one: Any) -> dict[str, object]:
    """Return the loaded attributes, without the changes that are not flushed."""
    state = inspect(one)
    values: dict[str, object] = {}
    for name in state.dict.keys() & state.mapper.attrs.keys():
        history = state.attrs[name].history
        before = history.non_added()
        relationship = state.mapper.relationships.get(name)
        if relationship is not None and relationship.uselist:
            values[name] = list(before)
        elif before or not history.added:
            values[name] = before[0] if before else None
    return values
