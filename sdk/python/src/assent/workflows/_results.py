"""The records of results (docs/workflow-protocol.md §4).

A step that has succeeded must never run again, even if its result cannot be recorded. So a mark is
recorded in its place, at which every replay stops. A result that would come back changed is kept
behind another mark, for a deploy that fixes its type.
"""

import json
from datetime import datetime, timezone
from typing import Any

from pydantic import BaseModel

from .. import _json, _values
from .._declared import declared
from .._json import Object
from .._outline import kind_of, outline, parts_of
from .._values import ChangedValueError, Reader
from . import _changed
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
    if data.startswith(_changed.PREFIX) and not is_body:
        return _changed.read(data, annotation, is_for_compensation=False)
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


def read_for_compensation(data: str, annotation: Any) -> Any:
    if data.startswith(_changed.PREFIX):
        return _changed.read(data, annotation, is_for_compensation=True)
    return read(data, annotation, was_accepted=True)


def write(value: object, annotation: Any) -> str:
    """Write canonical JSON, as an input needs. Raise `ValueError` if it would come back changed."""
    if annotation is type(None) and value is None:
        return ""
    given, value = value, _json.conformed(value, annotation)
    text = _json.encode(value)
    _values.check(value, text, annotation, "value", Reader.FUNCTION, given=given)
    return text


def write_result(value: object, annotation: Any) -> str:
    """Is `write` for the result of a workflow, whose dicts keep their order."""
    if annotation is type(None) and value is None:
        return ""
    given, value = value, _json.conformed(value, annotation)
    text = _json.encode(value, keeps_order=True)
    _values.check(value, text, annotation, "result", Reader.CALLER, is_result=True, given=given)
    return text


def record_of_result(step: str, result: object, annotation: Any) -> tuple[str, ValueError | None]:
    """Return the record of what a step has returned, and why the function cannot get that."""
    if annotation is type(None) and result is None:
        return "", None
    value, returned = result, None
    if not (type(result) is annotation and isinstance(result, BaseModel)):
        # Even for an instance, Pydantic runs a model's validator, which may convert it in place.
        classes = declared(annotation).classes
        returned = outline(result, only=classes) if classes else None
        value = _json.conformed(result, annotation)
    text = _json.encode(value, keeps_order=True)
    try:
        _values.check(
            value, text, annotation, f"{step}()", Reader.FUNCTION, is_result=True, given=result
        )
    except ChangedValueError as error:
        kinds = {kind_of(part) for _, part in parts_of(returned)}
        is_built = "record" in kinds and "unknown" not in kinds
        return _changed.record_of(text, returned if is_built else outline(value), annotation), error
    return text, None
