"""Fingerprints, by which a replay knows its steps (docs/workflow-protocol.md §6). They are stored.

The digest covers the fields that are not empty. A step also matches its record if it does so
without some fields that have their defaults, because a deploy may have added those. A digest cannot
tell a new field from one that was empty. So the fingerprint of a model or a dataclass has a third
part, which lists its empty fields. Without that part, only an unset field of a model counts as new.
"""

from __future__ import annotations

import base64
import hashlib
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import MISSING, dataclass, field, fields, is_dataclass
from decimal import Decimal
from enum import Enum
from functools import lru_cache
from itertools import chain, combinations, islice
from typing import Any, NamedTuple

from pydantic import BaseModel, RootModel
from pydantic.fields import FieldInfo
from pydantic_core import PydanticSerializationError, to_jsonable_python

from .. import _json
from .._outline import members_of

Omit = dict[Any, Any] | None
"""The fields to leave out, as Pydantic's `exclude`."""

_ZERO = re.compile(r"0(\.0+)?")
_LAST_MAX = 16
_TRIES_MAX = 256 + _LAST_MAX
"""Enough for every combination of 8 new fields, plus the last `_LAST_MAX` of any number."""
_EMPTY_MAX = 50
"""The cluster stores 128 bytes."""
_LISTS_EMPTY = "e"


@dataclass(frozen=True, eq=False)
class Fingerprint:
    """Two are equal if they stand for the same step."""

    kind: str
    is_keyed: bool
    digest: str
    empty: str = ""
    """The third part."""
    earlier_digests: Callable[[str], Iterator[str]] | None = field(default=None, repr=False)
    """Given a record's third part, yields what today's value had before a deploy added fields."""

    @classmethod
    def of(cls, kind: str, content: str, *, is_keyed: bool) -> Fingerprint:
        return cls(kind, is_keyed, _digest(content))

    @classmethod
    def parse(cls, text: str) -> Fingerprint:
        if isinstance(text, _Text):
            return text.fingerprint
        kind, digest, empty, *_ = f"{text}::".split(":")
        return cls(kind.removesuffix("+key"), kind.endswith("+key"), digest, empty)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Fingerprint):
            return NotImplemented
        if (self.kind, self.is_keyed) != (other.kind, other.is_keyed):
            return False
        return self.digest == other.digest or self._extends(other) or other._extends(self)

    def _extends(self, recorded: Fingerprint) -> bool:
        earlier = self.earlier_digests
        return earlier is not None and recorded.digest in earlier(recorded.empty)

    def __str__(self) -> str:
        text = f"{self.kind}{'+key' if self.is_keyed else ''}:{self.digest}"
        return f"{text}:{self.empty}" if self.empty else text


class _Text(str):
    """The fingerprint in an event, which still knows the value behind it."""

    fingerprint: Fingerprint


class _Member(NamedTuple):
    """A field of a model or a dataclass, somewhere in a value."""

    name: str
    """Its path without indexes and keys, which all items of a list share."""
    path: tuple[object, ...]
    record: Any
    value: object


def fingerprint_of(
    kind: str, value: object, content: Callable[[Omit], str], *, is_keyed: bool
) -> str:
    """Return the fingerprint for an event. `content` describes the step without some fields."""
    members = list(_members_in(value, "", ()))
    empty = sorted({_mark(one.name) for one in members if _is_blank(one.value)})

    def earlier_digests(recorded_empty: str) -> Iterator[str]:
        for omit in islice(_omissions(members, recorded_empty), _TRIES_MAX):
            # A preset may need one of these fields.
            with suppress(ValueError):
                yield _digest(content(omit))

    third = _LISTS_EMPTY + "".join(empty) if members and len(empty) <= _EMPTY_MAX else ""
    fingerprint = Fingerprint(kind, is_keyed, _digest(content(None)), third, earlier_digests)
    text = _Text(fingerprint)
    text.fingerprint = fingerprint
    return text


def content_of(value: object, omit: Omit = None) -> str:
    """Return JSON that is the same in every process, and after a model gains an empty field."""
    # Each process has its own order of the strings in a set, and JSON does not show which it was.
    is_unordered = _json.has_set(value)

    def normalized(one: object) -> object:
        if isinstance(one, dict):
            entries = ((key, normalized(member)) for key, member in one.items())
            return {key: member for key, member in entries if not _is_empty(member)}
        if isinstance(one, list):
            members = map(normalized, one)
            return sorted(members, key=_json.encode) if is_unordered else list(members)
        return one

    try:
        return _json.encode(normalized(to_jsonable_python(value, by_alias=True, exclude=omit)))
    except (UnicodeDecodeError, PydanticSerializationError) as error:
        _json.explain_binary(value, error)
        raise


def _is_empty(value: object) -> bool:
    """A `Decimal` is a string in JSON."""
    return not value or (isinstance(value, str) and bool(_ZERO.fullmatch(value)))


def _is_record(value: object) -> bool:
    return isinstance(value, BaseModel) or is_dataclass(type(value))


def _is_blank(value: object) -> bool:
    """Whether the value's JSON is empty."""
    if isinstance(value, Enum):
        return _is_blank(value.value)
    if _is_record(value) or isinstance(value, Mapping):
        members = value if isinstance(value, Mapping) else members_of(value)
        return all(map(_is_blank, members.values()))
    is_plain = isinstance(
        value, str | bytes | int | float | Decimal | list | tuple | set | frozenset
    )
    return value is None or (is_plain and _is_empty(value))


def _digest(content: str) -> str:
    return base64.urlsafe_b64encode(hashlib.sha256(content.encode()).digest())[:10].decode()


@lru_cache(maxsize=4096)
def _mark(name: str) -> str:
    """A collision only takes a new field for an old one, which stops the workflow."""
    return _digest(name)[:2]


def _members_in(value: object, name: str, path: tuple[object, ...]) -> Iterator[_Member]:
    if value is None or isinstance(value, str | int | float):
        return
    if isinstance(value, RootModel):
        yield from _members_in(value.root, name, path)
    elif _is_record(value):
        for key, member in members_of(value).items():
            yield _Member(f"{name}.{key}", (*path, key), value, member)
            yield from _members_in(member, f"{name}.{key}", (*path, key))
    elif isinstance(value, Mapping | list | tuple):
        for at, member in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _members_in(member, name, (*path, at))


def _has_default(member: _Member, *, must_be_unset: bool) -> bool:
    record, key = member.record, str(member.path[-1])
    declaration: Any
    if isinstance(record, BaseModel):
        if key not in record.model_fields_set:
            return True
        declaration = None if must_be_unset else type(record).model_fields.get(key)
    else:
        declaration = next(one for one in fields(record) if one.name == key)
        if isinstance(declaration.default, FieldInfo):
            declaration = declaration.default
    if declaration is None:
        return False
    factory = declaration.default_factory
    with suppress(Exception):
        default = declaration.default if factory in (None, MISSING) else factory()
        return bool(default == member.value)
    return False


def _omissions(members: list[_Member], recorded_empty: str) -> Iterator[Omit]:
    """Yield the sets of fields that a deploy may have added, the likeliest first."""
    is_listed = recorded_empty.startswith(_LISTS_EMPTY)
    known = set(re.findall("..", recorded_empty[1:])) if is_listed else set()
    # The classes of a union may share a field's name, and only one of them may have gained it.
    groups: dict[tuple[str, type], list[_Member]] = {}
    for one in members:
        groups.setdefault((one.name, type(one.record)), []).append(one)
    candidates = [
        group
        for (name, _), group in reversed(groups.items())
        if _mark(name) not in known
        and all(_has_default(one, must_be_unset=not is_listed) for one in group)
        and not all(_is_blank(one.value) for one in group)
    ]
    # A field of a class that is used in several places is new in all of them.
    by_field: dict[tuple[type, object], list[_Member]] = {}
    for group in candidates:
        by_field.setdefault((type(group[0].record), group[0].path[-1]), []).extend(group)
    choices, count = list(by_field.values()), len(by_field)
    # New fields are usually the last ones.
    last = (choices[:size] for size in (count, *range(1, min(count, _LAST_MAX))) if size)
    others = (chosen for size in range(1, count) for chosen in combinations(choices, size))
    for chosen in chain(last, others):
        yield _exclusion(one.path for group in chosen for one in group)


def _exclusion(paths: Iterator[tuple[object, ...]]) -> Omit:
    tree: dict[Any, Any] = {}
    # An outer field comes last, and replaces what was left out inside it.
    for *outer, last in sorted(paths, key=len, reverse=True):
        branch = tree
        for key in outer:
            branch = branch.setdefault(key, {})
        branch[last] = True
    return tree
