"""What an execution knows of its workflow: the cluster's rows, and its own run's results."""

from __future__ import annotations

from dataclasses import dataclass, fields, replace

from .._json import Object
from ._names import PATCH_FINGERPRINT


@dataclass(eq=False, slots=True)
class Row:
    op: str
    name: str
    status: str = ""
    data: str = ""
    has_compensation: bool | None = None
    """None except for an action that is not committed."""
    committed: bool = False
    awaits_commit: bool = False
    now_ms: int = 0
    accepted_ms: int = 0
    position: int = 0
    """Among the steps."""
    is_passed: bool = False
    """A step is on record after this result, so the function has accepted the result."""

    @classmethod
    def of(cls, wire: Object) -> Row:
        return cls(**{name: wire[name] for name in _FIELDS & wire.keys()})

    @property
    def is_marker(self) -> bool:
        return self.data == PATCH_FINGERPRINT


_FIELDS = frozenset(field.name for field in fields(Row))


class Journal:
    def __init__(self) -> None:
        self.steps: dict[str, Row] = {}
        """The steps, children, timers and waits, in the order of their rows."""
        self.markers: list[Row] = []
        """The steps that record patches."""
        self.results: dict[str, Row] = {}
        """In the order in which the function gets them."""
        self.undelivered: dict[str, Row] = {}
        self.signals: dict[str, Row] = {}
        self.pending_signals: dict[str, Row] = {}
        """Those without a result, in the order of their arrival."""
        self.late_signals: list[str] = []
        self.stalled: dict[str, int] = {}
        """How many items each slice that has stalled still runs."""
        self.cleanups: set[str] = set()
        self.input = ""
        self.is_marked = False
        """Its start had the mark `defaults`, and so has chosen how it ends."""
        self.is_rolling_back = False
        self.generation = 1
        self.start_ms = self.accepted_ms = self.scheduled_ms = self.latest_ms = 0
        self._unpassed: list[Row] = []

    def merge(self, view: Object, run: Object) -> None:
        """Add what the cluster has recorded since the last call."""
        self.is_rolling_back = view["status"] != "prepared"
        self.generation = max(1, view.get("generation", 1))
        self.input = self.input or run.get("input", "")
        self.is_marked = self.is_marked or "defaults" in run
        self.start_ms = self.start_ms or run.get("start_ms", 0)
        self.accepted_ms = self.accepted_ms or run.get("accepted_ms") or self.start_ms
        self.scheduled_ms = self.scheduled_ms or run.get("scheduled_ms", 0)
        self.latest_ms = max(self.latest_ms, run.get("now_ms", 0))
        self.late_signals = run.get("late_signals", [])
        self.stalled = {one["name"]: one["running"] for one in run.get("stalled", ())}
        self.cleanups.update(run.get("cleanups", ()))
        for wire in run.get("journal", ()):
            self._add(Row.of(wire))

    def _add(self, row: Row) -> None:
        if row.op == "result":
            self.latest_ms = max(self.latest_ms, row.now_ms)
            if own := self.results.get(row.name):
                own.now_ms = row.now_ms
            else:
                self.add_result(row)
                self.undelivered[row.name] = row
        elif row.op == "signal":
            if row.status == "succeed":
                self.signals[row.name] = row
                if row.name not in self.results:
                    self.pending_signals[row.name] = row
        else:
            known = self.steps.get(row.name)
            row.position = known.position if known else len(self.steps)
            if not known:
                self.markers += [row] if row.is_marker else []
                while self._unpassed:
                    self._unpassed.pop().is_passed = True
            self.steps[row.name] = row

    def is_new(self, name: str) -> bool:
        """Whether a step or a cleanup of this name would begin now."""
        return not (self.is_rolling_back or name in self.steps or name in self.cleanups)

    def add_result(self, row: Row) -> None:
        self.results[row.name] = row
        self._unpassed.append(row)
        self.pending_signals.pop(row.name, None)

    def reject_signal(self, name: str) -> None:
        del self.signals[name]
        self.pending_signals.pop(name, None)

    def for_another_replay(self) -> Journal:
        copy = Journal()
        copy.input, copy.generation, copy.signals = self.input, self.generation, self.signals
        copy.start_ms, copy.accepted_ms = self.start_ms, self.accepted_ms
        copy.scheduled_ms, copy.markers = self.scheduled_ms, self.markers
        # The copy checks only the order of steps, so it omits whether they have compensations.
        copy.steps = {name: replace(row, has_compensation=None) for name, row in self.steps.items()}
        latest_ms = max(self.latest_ms, self.start_ms)
        for name, row in self.results.items():
            copy.results[name] = replace(row, now_ms=row.now_ms or latest_ms)
        copy.undelivered = dict(copy.results)
        return copy
