"""Compares values by their classes and contents, whatever their own `__eq__` says.

An outline is a JSON scalar, a list, or an object whose `is` gives its kind, whose `class` names its
class, and whose `of` has its content. The record of a changed result stores one, so these forms
never change.
"""

import math
from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import fields, is_dataclass
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple
from uuid import UUID

from pydantic import BaseModel, Secret, SecretBytes, SecretStr
from pydantic_core import to_jsonable_python

from ._declared import fields_of, name_of, short_name

Outline = Any

UNKNOWN: Outline = {"is": "unknown", "class": "", "of": None}
"""It equals everything."""
LOST: Outline = {"is": "lost", "class": "", "of": None}
"""It equals nothing."""

_SCALARS = frozenset({str, int, bool, type(None)})
_TEXTS: Sequence[tuple[type, str, Callable[[Any], str]]] = (
    (Decimal, "decimal", str),
    (UUID, "uuid", str),
    (date, "date", date.isoformat),
    (time, "time", time.isoformat),
    (timedelta, "timedelta", lambda one: f"{one.days} {one.seconds} {one.microseconds}"),
    (bytes, "bytes", bytes.hex),
    (bytearray, "bytes", bytearray.hex),
)


class Difference(NamedTuple):
    path: str
    before: Outline
    after: Outline


class Opaque:
    """An object that only its class can write."""

    def __init__(self, value: object) -> None:
        self._value = value

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Opaque):
            return False
        with suppress(Exception):
            if type(self._value).__eq__ is not object.__eq__:
                return bool(self._value == other._value)
        return True


def outline(
    value: object, *, is_exact: bool = False, only: tuple[type, ...] | None = None
) -> Outline:
    """Describe the value. No property is called, and no iterator is consumed.

    Args:
        is_exact: Also describe time zones, excluded fields and private attributes.
        only: The classes to look into, since an ORM's dataclass loads rows when it is read.
    """

    def describe(one: Any) -> Outline:
        cls = type(one)
        if cls in _SCALARS:
            return one
        if cls is list or cls is tuple:
            return [describe(member) for member in one]
        if isinstance(one, Enum):
            kind = "enum" if isinstance(one, str | int | float) else "member"
            return _node(kind, name_of(cls), describe(one.value))
        if isinstance(one, BaseModel) or is_dataclass(cls):
            if only is not None and not isinstance(one, only):
                return UNKNOWN
            members = members_of(one, is_exact=is_exact).items()
            return _node("record", name_of(cls), {name: describe(part) for name, part in members})
        if isinstance(one, Mapping):
            return _node("dict", "dict", [[describe(k), describe(v)] for k, v in one.items()])
        if isinstance(one, set | frozenset):
            return _node("set", "set", sorted(map(describe, one), key=token))
        if isinstance(one, list | tuple | deque):
            items = [describe(member) for member in one]
            return _node("tuple", name_of(cls), items) if hasattr(cls, "_fields") else items
        if isinstance(one, Secret | SecretStr | SecretBytes):
            return _node("secret", "secret", describe(one.get_secret_value()))
        return _leaf(one, is_exact)

    return describe(value)


def members_of(record: Any, *, is_exact: bool = False) -> dict[str, object]:
    """Return what a model or a dataclass holds, by the names of its attributes."""
    if isinstance(record, BaseModel):
        held = vars(record)
        members = {
            name: held[name]
            for name, field in type(record).model_fields.items()
            if name in held and (is_exact or not field.exclude)
        }
        private = getattr(record, "__pydantic_private__", None) if is_exact else None
        return members | (getattr(record, "__pydantic_extra__", None) or {}) | (private or {})
    known = {} if is_exact else fields_of(record.__class__) or {}
    return {
        one.name: getattr(record, one.name, None)
        for one in fields(record)
        if not (one.name in known and known[one.name].is_excluded)
    }


def _node(kind: str, name: str, content: object) -> Outline:
    return {"is": kind, "class": name, "of": content}


def _leaf(value: object, is_exact: bool) -> Outline:
    if isinstance(value, float):
        return float(value) if math.isfinite(value) else _node("text", "float", str(float(value)))
    if isinstance(value, str | int):
        return str.__str__(value) if isinstance(value, str) else int(value)
    if isinstance(value, datetime):
        # Its zone's rules for other days are not in JSON, but the instant is.
        zone = value.tzinfo if is_exact and value.dst() is not None else None
        with suppress(OverflowError):
            value = value if value.utcoffset() is None else value.astimezone(timezone.utc)
        rules = "" if zone is None or str(zone) == "UTC" else f" {zone}"
        return _node("text", "datetime", datetime.isoformat(value) + rules)
    for cls, name, write in _TEXTS:
        if isinstance(value, cls):
            return _node("text", name, write(value))
    if isinstance(value, Iterator):
        return UNKNOWN
    try:
        return _node("text", "object", str(to_jsonable_python(value)))
    except Exception:
        return _node("opaque", "object", Opaque(value))


def kind_of(part: Outline) -> str:
    if isinstance(part, dict):
        return str(part["is"])
    return "list" if isinstance(part, list) else "scalar"


def class_of(part: Outline) -> str:
    if isinstance(part, dict):
        return str(part["class"])
    return "None" if part is None else type(part).__name__


def children_of(part: Outline, path: str = "") -> list[tuple[str, Outline]]:
    """Return the parts of a container, each with its path."""
    kind = kind_of(part)
    if kind == "record":
        return [(f"{path}.{name}", child) for name, child in part["of"].items()]
    if kind == "dict":
        return [(f"{path}[{token(key)!r}]", child) for key, child in part["of"]]
    items = part if kind == "list" else part["of"] if kind in ("set", "tuple") else ()
    return [(f"{path}[{index}]", child) for index, child in enumerate(items)]


def parts_of(part: Outline, path: str = "") -> Iterator[tuple[str, Outline]]:
    yield path, part
    for own, child in children_of(part, path):
        yield from parts_of(child, own)


def token(part: Outline) -> str:
    """Identify a key or the member of a set, also after its class has changed."""
    if isinstance(part, float) and part.is_integer():
        return str(int(part))
    if children := children_of(part):
        return ",".join(token(child) for _, child in children)
    if kind_of(part) in ("text", "enum", "member", "secret"):
        return token(part["of"])
    return str(part) if kind_of(part) == "scalar" else ""


def differences(
    before: Outline, after: Outline, is_free: Callable[[str, str], bool], path: str = ""
) -> Iterator[Difference]:
    """Yield the outermost places at which `after` has lost or changed something of `before`.

    Args:
        is_free: Whether the first class may be read as the second, which is empty for the plain
            value that an enum or a named tuple equals.
    """
    kinds = kind_of(before), kind_of(after)
    if before == after or "unknown" in kinds:
        return
    if kinds[0] != kinds[1] and kinds[0] in ("enum", "tuple") and is_free(before["class"], ""):
        yield from differences(before["of"], after, is_free, path)
    elif kinds[0] in ("scalar", "list") and kinds[1] in ("enum", "tuple"):
        yield from differences(before, after["of"], is_free, path)
    elif _is_spelling_of(before, after) and is_free(class_of(before), ""):
        return
    elif (number := _number_in(before)) is not None:
        if number != _number_in(after):
            yield Difference(path, before, after)
    elif (pairs := _pairs(before, after, is_free, path)) is None:
        yield Difference(path, before, after)
    else:
        for own, first, second in pairs:
            yield from differences(first, second, is_free, own)


def _is_spelling_of(before: Outline, after: Outline) -> bool:
    """Nothing converts a default or a dataclass's field, as in `tags: set[str] = []`."""
    if isinstance(before, list) and kind_of(after) == "set":
        return bool(sorted(before, key=token) == after["of"])
    return isinstance(before, str) and kind_of(after) == "text" and before == after["of"]


def _pairs(
    before: Outline, after: Outline, is_free: Callable[[str, str], bool], path: str
) -> list[tuple[str, Outline, Outline]] | None:
    """Match the parts of two containers. Return None if they are no containers of one shape."""
    kind, classes = kind_of(before), (class_of(before), class_of(after))
    if kind != kind_of(after) or kind in ("scalar", "text", "opaque", "lost"):
        return None
    if classes[0] != classes[1] and not is_free(*classes):
        return None
    if kind in ("enum", "member", "secret"):
        return [] if before["of"] == after["of"] else None
    first, second = children_of(before, path), children_of(after, path)
    found = dict(second)
    if kind == "record":
        # Only a class that a deploy has changed lacks a field, and nothing can then read it.
        return [(own, child, found[own]) for own, child in first if own in found]
    if kind != "dict" and len(first) != len(second):
        return None
    pairs = [(own, child, found.get(own, LOST)) for own, child in first]
    if kind == "dict":
        keys = {token(key): key for key, _ in after["of"]}
        pairs += [(f"{path}.keys()", key, keys.get(token(key), LOST)) for key, _ in before["of"]]
    return pairs


def _number_in(part: Outline) -> Decimal | None:
    if isinstance(part, int | float):
        return Decimal(repr(part) if isinstance(part, float) else int(part))
    if kind_of(part) == "text" and part["class"] == "decimal":
        return number if not (number := Decimal(part["of"])).is_nan() else None
    return None


def label_of(part: Outline) -> str:
    """Name the class for a message, which shows no values because they may be secret."""
    name = class_of(part)
    return {"decimal": "Decimal", "uuid": "UUID"}.get(name, short_name(name))
