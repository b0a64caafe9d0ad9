"""The exceptions. All survive pickling, as task queues need."""

from __future__ import annotations

from contextvars import ContextVar
from enum import Enum
from typing import TYPE_CHECKING

from typing_extensions import Self

if TYPE_CHECKING:
    from ._records import Failure, State

_TRACKED_MAX, _SHOWN_MAX = 1_000, 5

open_refusals: ContextVar[list[RefusalError] | None] = ContextVar("refusals", default=None)
"""Those that the current handler has created and not dismissed."""


class AssentError(Exception):
    """The base of the SDK's exceptions. By itself it says nothing about an outcome."""

    code = ""
    """The cluster's error code, if it has sent one."""

    def __str__(self) -> str:
        return str(self.args[0]) if self.args else ""


class UsageError(AssentError):
    """The program has done something that would lose or repeat an effect."""


class BarrierError(AssentError):
    """The barrier cannot tell or record whether a call takes effect."""


class SignatureError(AssentError):
    """A webhook is not the provider's, or was changed on its way. Respond with 401."""


class AlreadyCommittedError(AssentError):
    """An earlier transaction has committed with the id, so Django's open one can only roll back.

    Catch it, and report the work as done.
    """


class DuplicateTccError(AssentError):
    """An earlier TCC with this gid was submitted, so its branches are confirmed."""


class GidTakenError(AssentError):
    """The gid belongs to a transaction with other content, which may have moved money.

    That may be an earlier attempt at the same work, whose payload was only written differently.
    Never report it as declined, and never start the same work under another gid.
    """

    def __init__(self, message: str, code: str = "", state: State | None = None) -> None:
        super().__init__(message)
        self.code = code
        self.state = state
        """The state of that transaction, if it was read. Otherwise `query` tells it."""


class OngoingError(AssentError):
    """Raise it in a handler to roll back, and have the cluster ask again."""


class RefusalError(AssentError):
    """A business refusal, such as insufficient funds.

    Raised in a handler, it rolls back the local transaction and then the global one. Raise it only
    if the step has certainly done nothing outside the local transaction.
    """

    def __new__(cls, *args: object, **_: object) -> Self:
        # Not in __init__, which a subclass may not call.
        self = super().__new__(cls, *args)
        refusals = open_refusals.get()
        if refusals is not None and len(refusals) < _TRACKED_MAX:
            refusals.append(self)
        return self

    def dismiss(self) -> None:
        """Go on after this refusal on purpose. What was written before it commits too.

        Otherwise a handler that catches it and returns gets a warning.
        """
        refusals = open_refusals.get()
        if refusals is not None:
            refusals[:] = [other for other in refusals if other is not self]


class Reason(Enum):
    """Why a request had no effect."""

    KEY_HELD = "key_held"
    """Another transaction holds the concurrency key, and this one has asked not to wait."""
    NOT_FOUND = "not_found"
    """The gid was never used, or its retention is over."""
    WRONG_STATE = "wrong_state"
    """The transaction's state forbids the request, as after its rollback."""
    INVALID_REQUEST = "invalid_request"
    """The request is invalid, or its credentials do not allow it."""
    UNAVAILABLE = "unavailable"
    """No node has accepted the request in time."""


class RejectedError(AssentError):
    """The request has certainly had no effect, in any of its attempts."""

    def __init__(self, message: str, reason: Reason, code: str = "") -> None:
        super().__init__(message, reason)
        self.reason = reason
        self.code = code


class RolledBackError(AssentError):
    """A transaction has failed, and nothing of it remains. Another attempt needs a new gid."""

    def __init__(self, message: str, failure: Failure) -> None:
        super().__init__(message, failure)
        self.failure = failure


class TccRolledBackError(RolledBackError, RejectedError):
    """A TCC was cancelled, whichever request has found that out. Catch it as `RolledBackError`."""

    def __init__(self, message: str, failure: Failure, code: str = "") -> None:
        Exception.__init__(self, message, failure)
        self.failure = failure
        self.reason = Reason.WRONG_STATE
        self.code = code


class OutcomeUnknownError(AssentError):
    """The request may have taken effect, or may still.

    Repeat it with the same gid, or query that. Never report it as declined, and never start the
    same work under another gid.
    """

    def __init__(self, message: str, code: str = "", *, is_unavailable: bool = False) -> None:
        super().__init__(message)
        self.code = code
        self.is_unavailable = is_unavailable
        """Whether the reason is that no node has responded in time."""

    def __str__(self) -> str:
        return f"{super().__str__()} (outcome unknown)"


class EffectsRemainError(OutcomeUnknownError):
    """A saga or workflow has failed, but the steps in `failure.effects` stand or are in doubt."""

    def __init__(self, message: str, failure: Failure) -> None:
        super().__init__(message)
        self.args = (message, failure)
        self.failure = failure


def error_of(failure: Failure, *, is_undone: bool) -> AssentError:
    reason = failure.reason or failure.kind
    if is_undone:
        return RolledBackError(f"{failure.gid} was rolled back: {reason}", failure)
    message = f"{failure.gid} has failed, and not all of it is undone: {reason}"
    shown = failure.effects[:_SHOWN_MAX]
    if steps := ["its earlier runs" if one.step == "*" else one.step for one in shown]:
        message += f" (not undone: {', '.join(steps)})"
    return EffectsRemainError(message, failure)
