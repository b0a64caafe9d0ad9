"""Decides which values of `flow.set_progress` are published.

Invariants
  - A value is in the checkpoint of the result that led to it, or in a later one, and never after a
    step that follows it.
  - So a value is dropped while the journal has a step that the function has not taken. An earlier
    run has published that value or a later one, and sending it would move the progress back.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from .._errors import UsageError
from . import _results
from ._batch import Batch

if TYPE_CHECKING:
    from ._execution import Execution

_BYTES_MAX = 16 << 10


class ProgressOutbox:
    def __init__(self, execution: Execution) -> None:
        self._execution = execution
        self._unsent = self._sent = ""
        self._ahead = ""
        """The last recorded step that was found unreached. It saves a scan for each call."""

    def set(self, value: object) -> None:
        """Only a value that is sent is checked, so a stricter type stops no replay."""
        execution = self._execution
        if execution.is_parked or execution.journal.is_rolling_back or self._is_behind():
            return
        definition = execution.definition
        subject = f"the progress of workflow {definition.name}"
        if not definition.has_progress:
            raise UsageError(f"{subject} needs a type, as in @workflow(…, progress=int)")
        try:
            text = _results.write(value, definition.progress) or "null"
        except Exception as error:
            raise UsageError(f"{subject} is invalid: {' '.join(str(error).split())}") from None
        if (size := len(text.encode(errors="replace"))) > _BYTES_MAX:
            raise UsageError(f"{subject} has {size} bytes, and can have at most {_BYTES_MAX}")
        self._unsent = text

    def _is_behind(self) -> bool:
        execution = self._execution
        if not self._ahead or self._ahead in execution.tasks:
            unreached = [row for row in execution.changes.unreached() if not row.is_marker]
            self._ahead = unreached[-1].name if unreached else ""
        return bool(self._ahead or execution.changes.skipped_count)

    def add_to(self, batch: Batch) -> None:
        if self._unsent != self._sent and not batch.is_full:
            batch.add({"type": "progress", "data": self._unsent})
            self._sent = self._unsent
