"""How an execution of a workflow's function ends."""

from __future__ import annotations

from dataclasses import dataclass

from .._json import Object
from ._errors import is_failure, rollback_reason


@dataclass(frozen=True)
class Ending:
    """It has one of its first three fields."""

    last: Object | None = None
    """The `complete` or `continue` of a function that has returned."""
    reason: str = ""
    """It starts a rollback."""
    error: BaseException | None = None
    """It stops the workflow until the program is fixed."""
    is_early: bool = False
    """The function has not ended, so it need not have reached all recorded steps."""

    @classmethod
    def by(cls, error: BaseException) -> Ending:
        return cls(reason=rollback_reason(error)) if is_failure(error) else cls(error=error)
