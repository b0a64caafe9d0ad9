"""Stops the writes on a driver's connection, whose statements no event of SQLAlchemy sees."""

import re
from collections.abc import Iterator
from functools import partial
from typing import Any

from ._io import BlockingIo, run_sync
from ._watch import LEAD, READS, REPEATED_WRITE, fail, must_only_read, until_decided

_EXPORTS = re.compile(
    rf"{LEAD}copy\b(?!.*\b(?:insert|update|delete|merge)\b).*\bto\s+stdout\b", re.I | re.S
)
_TAKES_SQL = re.compile("execute.*|copy|copy_expert")
_WRITES = ("callproc", "copy_from")


class ReadOnly:
    """A connection or a cursor whose statements are judged by their text."""

    def __init__(self, target: object) -> None:
        vars(self)["_target"] = target

    def __getattr__(self, name: str) -> Any:
        found = getattr(self._target, name)
        if name == "cursor":
            return lambda *arguments, **options: ReadOnly(found(*arguments, **options))
        is_judged = name in _WRITES or _TAKES_SQL.fullmatch(name)
        return partial(self._send, name) if is_judged else found

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._target, name, value)

    def __enter__(self) -> "ReadOnly":
        return ReadOnly(self._target.__enter__())

    def __exit__(self, *exception: object) -> Any:
        return self._target.__exit__(*exception)

    def __iter__(self) -> Iterator[Any]:
        yield from self._target

    def __next__(self) -> Any:
        return next(self._target)

    def _send(self, method: str, /, *arguments: Any, **options: Any) -> object:
        sql = next(iter((*arguments, *options.values())), "")
        # psycopg composes statements from objects.
        text = sql.as_string(self._target) if hasattr(sql, "as_string") else sql
        text = text.decode(errors="replace") if isinstance(text, bytes) else str(text)
        if method in _WRITES or not (READS.match(text) or _EXPORTS.match(text)):
            run_sync(until_decided(BlockingIo.sleep))
            if must_only_read():
                fail(REPEATED_WRITE)
        result = getattr(self._target, method)(*arguments, **options)
        # psycopg returns the cursor, on which more statements can follow.
        return ReadOnly(result) if hasattr(result, "execute") else result
