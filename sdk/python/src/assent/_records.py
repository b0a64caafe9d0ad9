"""What the cluster knows about a transaction."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum

from . import _json
from ._branch import ORIGINS
from ._cluster import ClusterError
from ._errors import AssentError, error_of
from ._json import Object


class State(Enum):
    """The phase of a transaction or workflow."""

    PREPARED = "prepared"
    """A TCC or a message that is not submitted yet."""
    RUNNING = "submitted"
    ROLLING_BACK = "aborting"
    SUCCEEDED = "succeed"
    FAILED = "failed"
    """Rolled back, except for `Failure.effects`."""

    @property
    def is_final(self) -> bool:
        return self in (State.SUCCEEDED, State.FAILED)


FORWARD = (State.RUNNING, State.SUCCEEDED)
BACKWARD = (State.ROLLING_BACK, State.FAILED)


def state_in(fields: Object) -> State:
    try:
        return State(fields.get("status"))
    except ValueError:
        raise ClusterError.malformed("it has no status") from None


@dataclass(frozen=True)
class Effect:
    """A step that was not undone."""

    gid: str
    step: str
    """Its name or branch id, or `*` for all steps."""
    state: str
    """`done` or `in_doubt`."""


def effects_in(fields: Object) -> tuple[Effect, ...]:
    return tuple(Effect(one["gid"], one["step"], one["state"]) for one in fields.get("effects", ()))


@dataclass(frozen=True, kw_only=True)
class Failure:
    """Why a saga or workflow has failed."""

    gid: str
    kind: str
    """`refused`, `stopped` or `failed`, and of a workflow `exhausted`, `cancelled` or `timeout`."""
    reason: str
    step: str = ""
    """The name or branch id of the step that was refused or exhausted."""
    response_status: int = 0
    """The status with which a saga's step was refused."""
    response_body: str = ""
    committed: tuple[str, ...] = ()
    """A workflow's steps that a commit point or a pivot has made final."""
    effects: tuple[Effect, ...] = ()

    @property
    def message(self) -> str:
        """The text of the handler's `RefusalError`, or else `reason`."""
        text = _json.object_in(self.response_body).get("message")
        return text if isinstance(text, str) else self.reason


def error_in(gid: str, view: Object) -> AssentError:
    """Return the error of a workflow that has failed."""
    why = view.get("failure", {})
    failure = Failure(
        gid=gid,
        kind=why.get("kind", ""),
        step=why.get("step", ""),
        reason=why.get("reason", ""),
        committed=tuple(view.get("committed", ())),
        effects=effects_in(why),
    )
    return error_of(failure, is_undone=why.get("outcome") == "none")


@dataclass(frozen=True, kw_only=True)
class Transaction:
    """The cluster's record of a gid, at the time of a query."""

    gid: str
    type: str
    """`saga`, `tcc`, `msg`, `xa` or `workflow`."""
    state: State
    waiting_for: str
    """What must happen next, for people."""
    last_error: str
    failure: Failure | None
    """Why it has failed or is being rolled back."""


class Record:
    """The response to a query."""

    def __init__(self, response: Object) -> None:
        self.fields: Object = response.get("transaction") or {}
        self.state = state_in(self.fields)
        self.gid: str = self.fields["gid"]
        self.type: str = self.fields["trans_type"]
        self._branches: list[Object] = response.get("branches") or []

    @property
    def has_effects(self) -> bool:
        """Whether anything may remain after the rollback. dtm does not say."""
        if self.fields.get("not_undone") or "not_undone" in self.fields.get("omitted", ()):
            return True
        if "outcome" in self.fields:
            return bool(self.fields["outcome"] != "none")
        return bool(self.fields.get("omitted")) or self._has_uncompensated_branch()

    def _has_uncompensated_branch(self) -> bool:
        undos = {row["branch_id"]: row for row in self._branches if row.get("op") in ORIGINS}
        is_sequential = self.type == "saga" and not self.fields.get("custom_data")
        for row in self._branches:
            if row.get("op") not in ("action", "confirm", "commit"):
                continue
            undo, status = undos.get(row["branch_id"], {}), row.get("status")
            if self.type == "msg":
                may_have_run = status == "succeed"
            else:
                may_have_run = status != "failed" and (self.type != "saga" or bool(row.get("url")))
            # A forced stop ends a transaction without its compensations.
            is_undone = self.state is not State.FAILED or undo.get("status") == "succeed"
            if may_have_run and not (undo.get("url") and is_undone):
                return True
            if is_sequential and status == "failed":
                break
        return False

    def failure(self) -> Failure:
        reason = self.fields.get("rollback_reason", "")
        refused = [
            row
            for row in self._branches
            if (row.get("op"), row.get("status")) == ("action", "failed")
        ]
        # Several steps of a concurrent saga can refuse. The reason names the one that decided.
        named = [
            row for row in refused if reason.startswith(f"url:{row.get('url')} return failed:")
        ]
        step = (named or refused or [{}])[0]
        kind = "refused" if refused else "failed"
        return Failure(
            gid=self.gid,
            kind="stopped" if reason.startswith("force stopped by ") else kind,
            reason=reason.removesuffix(" FAILURE"),
            step=step.get("name") or step.get("branch_id", ""),
            response_status=step.get("response_status", 0),
            response_body=step.get("response_body", ""),
            effects=effects_in(self.fields),
        )

    def public(self) -> Transaction:
        return Transaction(
            gid=self.gid,
            type=self.type,
            state=self.state,
            waiting_for=self.fields.get("waiting_for", ""),
            last_error=self.fields.get("last_error", ""),
            failure=self.failure() if self.state in BACKWARD else None,
        )
