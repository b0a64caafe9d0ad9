"""JSON that rounds no number, and gives equal values equal texts in every SDK."""

import json
import math
import re
from collections import deque
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import fields, is_dataclass
from datetime import date, datetime
from decimal import Decimal
from functools import lru_cache
from typing import Any, NoReturn

from pydantic import BaseModel, TypeAdapter, ValidationError
from pydantic_core import (
    ErrorDetails,
    PydanticSerializationError,
    SchemaValidator,
    to_jsonable_python,
)
from typing_extensions import Never

from . import _reading
from ._attempt import warn_once

Object = dict[str, Any]

ABSENT = object()

_NO_INDEX = 0xFFFF_FFFF
_INDEX = re.compile(r"0|[1-9][0-9]{0,9}")
_SURROGATE = re.compile("[\ud800-\udfff]")


def object_in(text: str | bytes) -> Object:
    """Return an empty object for anything but a JSON object."""
    try:
        value = json.loads(text)
    except (ValueError, RecursionError):
        return {}
    return value if isinstance(value, dict) else {}


def values_at(value: object, pointer: str) -> list[object]:
    """Follow a JSON Pointer, whose token `*` stands for each item of an array. A gap is ABSENT."""
    found = [value]
    for token in pointer.split("/")[1:]:
        name = token.replace("~1", "/").replace("~0", "~")
        found = [child for one in found for child in _children(one, name)]
    return found


def _children(value: object, name: str) -> list[object]:
    if isinstance(value, list):
        if name == "*":
            return value
        value = {str(index): member for index, member in enumerate(value)}
    return [value.get(name, ABSENT) if isinstance(value, dict) else ABSENT]


def encode(value: object, *, only_doubles: bool = False, keeps_order: bool = False) -> str:
    """Write canonical JSON (docs/workflow-protocol.md §4). A `Decimal` becomes a string.

    A result `keeps_order` of its keys, because nothing compares its text.
    """

    def write(one: object) -> str:
        if one is None or isinstance(one, bool):
            return json.dumps(one)
        if type(one) is str:
            return _quoted(one)
        if type(one) is float:
            return _double(one)
        if type(one) is int:
            if only_doubles and Decimal(repr(float(one))) != one:
                raise ValueError(f"the cluster would round {one}. Send it as a string")
            return str(one)
        if type(one) is list:
            return f"[{','.join(map(write, one))}]"
        if type(one) is dict and all(type(key) is str for key in one):
            keys = one if keeps_order else sorted_keys(one)
            members = (f"{_quoted(key)}:{write(one[key])}" for key in keys)
            return f"{{{','.join(members)}}}"
        return write(to_jsonable_python(one, by_alias=True))

    try:
        return write(value)
    except (UnicodeDecodeError, PydanticSerializationError) as error:
        explain_binary(value, error)
        raise


def explain_binary(value: object, error: Exception) -> None:
    """Raise `ValueError` with the field, if bytes are why the value could not be written."""
    if "utf-8" in str(error) and (path := next(_binary_in(value, "value", set()), "")):
        remedy = "Encode them into a str, as with base64, or pass an id"
        raise ValueError(f"{path} has bytes that are not UTF-8. {remedy}") from None


def _binary_in(value: object, path: str, seen: set[int]) -> Iterator[str]:
    """Yield the paths of the bytes that JSON cannot hold."""
    if id(value) in seen:
        return
    seen.add(id(value))
    members: list[tuple[str, object]] = []
    if isinstance(value, bytes | bytearray):
        if value.decode(errors="ignore").encode() != value:
            yield path
    elif isinstance(value, BaseModel):
        members = [(f".{name}", member) for name, member in value]
    elif is_dataclass(value):
        members = [(f".{one.name}", getattr(value, one.name, None)) for one in fields(value)]
    elif isinstance(value, Mapping):
        members = [(".keys()", key) for key in value]
        members += [(f"[{key!r}]", member) for key, member in value.items()]
    elif isinstance(value, list | tuple | deque | set | frozenset):
        members = [(f"[{index}]", member) for index, member in enumerate(value)]
    for own, member in members:
        yield from _binary_in(member, path + own, seen)


def sorted_keys(keys: Iterable[str]) -> list[str]:
    return sorted(keys, key=_order)


def decode(
    text: str,
    annotation: Any,
    *,
    is_result: bool = False,
    was_accepted: bool = False,
    as_of: datetime | None = None,
) -> Any:
    """Validate JSON with Pydantic. A number that a float would round arrives as a `Decimal`.

    A field is also read by the alias that it is written by. What was accepted before
    need not meet its constraints again, since a date may have passed. A date that must be in the
    future is compared with `as_of`.
    """
    needs_python = "\\ud" in text.lower()  # Pydantic's parser rejects lone surrogates.

    def number(digits: str) -> float | Decimal:
        nonlocal needs_python
        if Decimal(repr(float(digits))) == Decimal(digits):
            return float(digits)
        needs_python = True
        return Decimal(digits)

    def reject(constant: str) -> None:
        raise ValueError(f"{constant} is not JSON")

    value = json.loads(text, parse_float=number, parse_constant=reject)
    if annotation is Any:
        return value

    def read(*, checks: bool) -> Any:
        own = adapter(annotation)
        other = _other_validator(own, is_result, checks)
        if needs_python:
            return (other or own).validate_python(value, strict=False)
        return other.validate_json(text, strict=False) if other else own.validate_json(text)

    try:
        return read(checks=True)
    except ValidationError as error:
        if was_accepted or (as_of and all(_was_future(one, as_of) for one in error.errors())):
            with suppress(ValidationError):
                unchecked = read(checks=False)
                warn_once(f"an accepted {error.title} is read without its constraints")
                return unchecked
        # Without the values, which may be secret.
        problems = (f"{'.'.join(map(str, one['loc']))}: {one['msg']}" for one in error.errors())
        raise ValueError("; ".join(problems) + _advice(error, annotation)) from None


def _advice(error: ValidationError, annotation: Any) -> str:
    """Explain why a type does not read its own JSON."""
    schema = adapter(annotation).core_schema
    if any("[key]" in one["loc"] for one in error.errors()) and _reading.unreadable_key(schema):
        return f". {_reading.KEY_REMEDY}"
    extras = ("extra_forbidden", "unexpected_keyword_argument")
    names = {str(one["loc"][-1]) for one in error.errors() if one["type"] in extras}
    if computed := names & _reading.computed_names(schema):
        return (
            f'. The computed_field {min(computed)} is written, and extra="forbid" then rejects it.'
            ' Make it a plain property, or use extra="ignore"'
        )
    return ""


def _was_future(problem: ErrorDetails, as_of: datetime) -> bool:
    with suppress(ValidationError):
        if problem["type"] == "datetime_future":
            return bool(adapter(datetime).validate_python(problem["input"]).astimezone() > as_of)
        if problem["type"] == "date_future":
            return bool(adapter(date).validate_python(problem["input"]) > as_of.astimezone().date())
    return False


def has_set(value: object) -> bool:
    """Whether the value contains a set, whose order in JSON may differ each time."""
    members: Iterable[object]
    if isinstance(value, BaseModel):
        members = (*vars(value).values(), value.model_extra, *_computed(value))
    elif is_dataclass(value):
        members = (*(getattr(value, one.name, None) for one in fields(value)), *_computed(value))
    elif isinstance(value, Mapping):
        members = value.values()
    elif isinstance(value, list | tuple | deque | set | frozenset):
        members = value
    else:
        return False
    return (isinstance(value, set | frozenset) and len(value) > 1) or any(map(has_set, members))


def _computed(value: object) -> list[object]:
    """The values of the computed fields of a Pydantic model or dataclass."""
    decorators = getattr(value, "__pydantic_decorators__", None)
    return [getattr(value, name) for name in decorators.computed_fields] if decorators else []


def is_never(annotation: Any) -> bool:
    return annotation is NoReturn or annotation is Never


def conformed(value: object, annotation: Any) -> Any:
    """Return the value as its declared type. As in FastAPI, an ORM's object becomes its model."""
    if annotation is Any:
        return value
    return adapter(annotation).validate_python(value, from_attributes=True)


def adapter(annotation: Any) -> TypeAdapter[Any]:
    try:
        hash(annotation)
    except TypeError:
        return TypeAdapter(annotation)
    # Unions are equal in any order, but do not validate alike.
    return _cached_adapter(annotation, repr(annotation))


def in_ascii(text: str) -> str:
    """Return the same JSON in ASCII, which fits a table of any character set."""
    return re.sub("[^\x00-~]+", lambda found: json.dumps(found[0])[1:-1], text)


@lru_cache(maxsize=1024)
def _cached_adapter(annotation: Any, _spelling: str) -> TypeAdapter[Any]:
    return TypeAdapter(annotation)


@lru_cache(maxsize=1024)
def _other_validator(
    own: TypeAdapter[Any], is_result: bool, checks: bool
) -> SchemaValidator | None:
    return _reading.validator(own.core_schema, is_result=is_result, checks=checks)


def _quoted(text: str) -> str:
    quoted = json.dumps(text, ensure_ascii=False)
    return _SURROGATE.sub(lambda found: f"\\u{ord(found[0]):04x}", quoted)


def _order(key: str) -> tuple[int, bytes]:
    index = min(int(key), _NO_INDEX) if _INDEX.fullmatch(key) else _NO_INDEX
    return index, key.encode("utf-16-be", "surrogatepass")


def _double(value: float) -> str:
    """Write it as JavaScript does."""
    if not math.isfinite(value):
        raise ValueError(f"{value} is not JSON")
    if value == 0:
        return "0"
    if 1e-6 <= abs(value) < 1e21:
        return format(Decimal(repr(value)), "f").removesuffix(".0")
    digits, exponent = repr(value).split("e")
    return f"{digits}e{int(exponent):+}"
