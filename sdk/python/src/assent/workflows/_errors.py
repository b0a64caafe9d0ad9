"""What a workflow's function can catch, and how errors are reported to the cluster."""

import sysconfig
import traceback
from collections.abc import Mapping
from pathlib import Path

from .. import _json
from .._errors import AssentError, EffectsRemainError, RefusalError, RolledBackError, UsageError
from .._json import Object

DETAIL_BYTES_MAX = 1_024
_REASON_BYTES_MAX = 8_192
_STACK_BYTES_MAX, _PLACE_BYTES_MAX = 4_096, 256
_SDK = str(Path(__file__).parent.parent)
_LIBRARIES = (_SDK, *(sysconfig.get_path(name) for name in ("stdlib", "purelib", "platlib")))


class StepRefusedError(RefusalError):
    """A step was refused, so it has had no effect.

    It is made from the record, so it does not have the class of the exception that the step raised.
    """

    def __init__(self, step: str, status: int, body: str) -> None:
        super().__init__(step, status, body)
        self.step = step
        self.status = status
        """The response's status, or 0 for a step in code."""
        self.body = body
        """The response's body, or the message of the step's `RefusalError`."""

    def __str__(self) -> str:
        stated = _json.object_in(self.body)
        is_stated = stated.get("dtm_result") == "FAILURE" and "message" in stated
        message = stated["message"] if is_stated else self.body
        return f"step {self.step} was refused" + (f": {message}" if message else "")


class SignalTimeoutError(RefusalError):
    """A signal has not come in time. Its sender gets an error from now on."""


class StepExhaustedError(AssentError):
    """A step with `on_exhausted="raise"` has used up its attempts.

    It is no refusal: the step may have taken effect, and its compensation runs.
    """

    def __init__(self, step: str, attempts: int, detail: str) -> None:
        super().__init__(step, attempts, detail)
        self.step = step
        self.attempts = attempts
        self.detail = detail

    def __str__(self) -> str:
        summary = f"step {self.step} gave no result in {self.attempts} attempts"
        return summary + (f": {self.detail}" if self.detail else "")


class ReplayError(AssentError):
    """The code does not fit workflows that are running."""

    def __init__(self, message: str, findings: Mapping[str, str]) -> None:
        super().__init__(message, findings)
        self.findings = findings
        """What would happen to each of the first 1,000, by its gid."""


class NondeterminismError(UsageError):
    """The function takes other steps than the record has. The function never sees it."""


def is_failure(error: BaseException) -> bool:
    """Whether a function that ends with it is rolled back. Any other error is a bug."""
    members = getattr(error, "exceptions", None)
    if isinstance(members, tuple) and members:
        return all(map(is_failure, members))
    # The last two are the failures of children.
    return isinstance(
        error, RefusalError | StepExhaustedError | RolledBackError | EffectsRemainError
    )


def rollback_reason(error: BaseException) -> str:
    """The cluster reads the kind and the step's name from its beginning."""
    while isinstance(members := getattr(error, "exceptions", None), tuple) and members:
        error = members[0]
    kind = "failed"
    if isinstance(error, StepRefusedError | StepExhaustedError):
        kind = "refused" if isinstance(error, StepRefusedError) else "exhausted"
    return f"{kind}: {truncated(str(error), _REASON_BYTES_MAX)}"


def truncated(text: str, bytes_max: int) -> str:
    return text.encode(errors="replace")[:bytes_max].decode(errors="ignore")


def described(error: BaseException) -> Object:
    """Return the fields of an `error` or an `attempt` (docs/workflow-protocol.md §12)."""
    if isinstance(error, NondeterminismError):
        return {"error_kind": "nondeterminism", "detail": truncated(str(error), DETAIL_BYTES_MAX)}
    frames = traceback.extract_tb(error.__traceback__)[::-1]
    places = {f"{one.name} ({one.filename}:{one.lineno})": one.filename for one in frames}
    own = next((place for place, file in places.items() if not file.startswith(_LIBRARIES)), "")
    try:
        message = str(error)
    except Exception:
        message = "its __str__ has failed"
    return {
        "error_kind": "exception",
        "detail": truncated(f"threw {type(error).__name__}: {message}", DETAIL_BYTES_MAX),
        "stack": truncated("\n".join(places), _STACK_BYTES_MAX),
        "thrown_at": truncated(own, _PLACE_BYTES_MAX),
    }
