"""The record of a result that its type would read as another value (docs/workflow-protocol.md §4).

The step has had its effect, so the record keeps the JSON, and an outline of what the step returned.
Each reader compares the value that it gets with that outline. So the workflow goes on by itself
once a deploy has a type that reads the value rightly, and never before.
"""

import json
from collections.abc import Iterator
from contextlib import suppress
from typing import Any

from .. import _json
from .._declared import Declared, declared, short_name
from .._outline import (
    LOST,
    UNKNOWN,
    Outline,
    children_of,
    class_of,
    differences,
    kind_of,
    outline,
    parts_of,
    token,
)
from .._values import described

PREFIX = "!changed: "


def record_of(text: str, returned: Outline, annotation: Any) -> str:
    read = LOST
    with suppress(Exception):
        read = outline(_json.decode(text, annotation, is_result=True, was_accepted=True))
    shown = set(_scalars_in(json.loads(text)))
    return f"{PREFIX}{json.dumps(_redacted(returned, read, shown), separators=(',', ':'))}\n{text}"


def read(data: str, annotation: Any, *, is_for_compensation: bool) -> Any:
    """Raise `ValueError` unless the type gives what the step returned.

    A compensation may declare another type, with only the fields that it needs.
    """
    head, _, text = data.removeprefix(PREFIX).partition("\n")
    returned, types = json.loads(head), declared(annotation)
    tagged = _json.decode(text, Any)
    _add_tags(tagged, returned, types)
    text = _json.encode(tagged, keeps_order=True)
    value = _json.decode(text, annotation, is_result=True, was_accepted=True)

    def is_free(written: str, read: str) -> bool:
        if not read:
            return written not in types.choices
        known = _known_name(written, types)
        if known or read not in types.fields:
            return short_name(written) == short_name(read) and known in ("", read)
        return is_for_compensation and read not in types.choices

    for found in differences(returned, outline(value), is_free):
        if annotation is Any and all(part != LOST for _, part in parts_of(found.before)):
            continue
        is_json = kind_of(found.before) == "record" and kind_of(found.after) == "dict"
        if not (is_for_compensation and is_json and class_of(found.before) not in types.choices):
            raise ValueError(described(found, "result"))
    return value


def _known_name(written: str, types: Declared) -> str:
    """Find the class in today's type, even if it has moved to another module."""
    if written in types.fields:
        return written
    alike = [name for name in types.fields if short_name(name) == short_name(written)]
    return alike[0] if len(alike) == 1 else ""


def _add_tags(value: Any, returned: Outline, types: Declared) -> None:
    """Fill in the `Literal` fields that a deploy has added to tell the classes of a union apart."""
    kind = kind_of(returned)
    if kind == "record":
        for name, field in types.fields.get(_known_name(returned["class"], types), {}).items():
            if not field.key:
                _add_tags(value, returned["of"].get(name), types)
            elif isinstance(value, dict) and name in returned["of"]:
                _add_tags(value.get(field.key), returned["of"][name], types)
            elif isinstance(value, dict) and len(field.literals) == 1:
                value.setdefault(field.key, field.literals[0])
    elif kind == "dict" and isinstance(value, dict):
        for key, member in returned["of"]:
            _add_tags(value.get(token(key)), member, types)
    elif kind in ("list", "tuple") and isinstance(value, list):
        for member, (_, own) in zip(value, children_of(returned), strict=False):
            _add_tags(member, own, types)


def _scalars_in(value: object) -> Iterator[str]:
    if isinstance(value, dict | list):
        for member in value.values() if isinstance(value, dict) else value:
            yield from _scalars_in(member)
    else:
        yield token(value)


def _redacted(part: Outline, read: Outline, shown: set[str]) -> Outline:
    """Store nothing that the JSON hides, such as a secret or a masked card number."""
    kind, found = kind_of(part), dict(children_of(read))
    children = [_redacted(child, found.get(path, LOST), shown) for path, child in children_of(part)]
    if kind == "list":
        return children
    if kind == "record":
        return part | {"of": dict(zip(part["of"], children, strict=True))}
    if kind == "dict":
        entries = zip(part["of"], children, strict=True)
        return part | {"of": [[key, child] for (key, _), child in entries]}
    if kind in ("set", "tuple"):
        return part | {"of": children}
    is_harmless = class_of(part) in ("datetime", "time", "timedelta") or kind in ("enum", "member")
    if is_harmless or (kind != "opaque" and token(part) in shown):
        return part
    return UNKNOWN if part in (read, UNKNOWN) else LOST
