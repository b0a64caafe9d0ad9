"""The records of results (docs/workflow-protocol.md §4).

A step that has succeeded must never run again, even if its result cannot be recorded. So a mark is
recorded in its place, at which every replay stops.
"""

import json
from datetime import datetime, timezone
from typing import Any

from .. import _json
from .._json import Object
from ._errors import StepExhaustedError, StepRefusedError, truncated

UNRECORDED = "!unrecorded: "
REJECTED = '"rejected"'
"""The result of a wait whose repeatable signal was invalid."""

_SHORT_BYTES_MAX = 160
"""The cluster takes a result of this length beyond the workflow's limits."""
_RESULT_BYTES_MAX = 4 << 20
_REFUSAL_BYTES_MAX = 4_096


def unrecorded(why: str) -> str:
    return UNRECORDED + truncated(why, _SHORT_BYTES_MAX)


def bounded(data: str) -> str:
    is_too_large = len(data.encode(errors="replace")) > _RESULT_BYTES_MAX
    return unrecorded("it is larger than 4 MiB") if is_too_large else data


def record_of_body(body: str) -> str:
    return bounded(json.dumps(body) if body.startswith(UNRECORDED) else body)


def record_of_refusal(body: str, status: int = 0) -> str:
    fields: Object = {"status": status} if status else {}
    return _json.encode(fields | {"body": truncated(body.strip(), _REFUSAL_BYTES_MAX)})


def record_of_exhaustion(attempts: int, detail: str) -> str:
    return _json.encode({"attempts": attempts, "detail": detail})


def shortened(result: Object, why: str) -> Object | None:
    """Return what stands for a result that the cluster has rejected, unless that is as short."""
    data = result.get("data", "")
    if len(data.encode(errors="replace")) <= len(UNRECORDED) + _SHORT_BYTES_MAX:
        return None
    if result["status"] == "failed":
        return result | {"data": record_of_refusal("", _json.object_in(data).get("status", 0))}
    return result | {"data": unrecorded(why)}


def failure_of(step: str, data: str) -> Exception:
    # An operator's refusal may have no data.
    fields = _json.object_in(data)
    if "attempts" in fields:
        return StepExhaustedError(step, fields["attempts"], fields.get("detail", ""))
    return StepRefusedError(step, fields.get("status", 0), fields.get("body", ""))


def read(
    data: str, annotation: Any, *, at_ms: int = 0, was_accepted: bool = False, is_body: bool = False
) -> Any:
    """Validate a value as of the time of its record. A body that is no JSON is a string."""
    text = data.removeprefix("\ufeff").strip() or "null"
    as_of = datetime.fromtimestamp(at_ms / 1000, timezone.utc) if at_ms else None
    try:
        return _json.decode(
            text, annotation, is_result=True, was_accepted=was_accepted, as_of=as_of
        )
    except json.JSONDecodeError:
        if not is_body:
            raise
    return _json.decode(json.dumps(data.removeprefix("\ufeff")), annotation)


def write(value: object, annotation: Any) -> str:
    if annotation is type(None) and value is None:
        return ""
    return _json.encode(_json.conformed(value, annotation))
