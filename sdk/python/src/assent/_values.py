"""Writes values, and checks that their readers get them back as they were (docs/values.md).

A change stops the write if it is a fact: the reader's type is known, and nothing declares the loss.
Any other change goes to the test kit, because only the application knows whether it matters.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import is_dataclass
from enum import Enum, auto
from typing import Any

from pydantic import BaseModel

from . import _json
from ._declared import Declared, declared, fields_of, name_of
from ._outline import (
    LOST,
    Difference,
    Outline,
    class_of,
    differences,
    kind_of,
    label_of,
    members_of,
    outline,
    parts_of,
    token,
)
from ._reading import KEY_REMEDY

_MASK = "**********"
_TAG = "Give each class of a union a field with its own Literal, and declare each subclass there"
_PLAIN_KINDS = ("scalar", "list", "dict")

_watchers: list[Callable[[str], None]] = []


class ChangedValueError(ValueError):
    """The reader would get another value."""


class ValueWarning(UserWarning):
    """From the test kit: a reader gets a value that differs in a way that may not matter."""


class Reader(Enum):
    FUNCTION = auto()
    """A workflow's function, which reads by the same type."""
    CALLER = auto()
    """A workflow's caller, which may want plain JSON where the type has `Any`."""
    SERVICE = auto()
    """A program with a type of its own, for which a serializer may choose another form."""


@contextmanager
def watching(report: Callable[[str], None]) -> Iterator[None]:
    """Tell the test kit of the changes in this process that stop nothing."""
    _watchers.append(report)
    try:
        yield
    finally:
        _watchers.remove(report)


def check(
    value: object,
    text: str,
    annotation: Any,
    what: str,
    reader: Reader,
    *,
    is_result: bool = False,
    given: object = None,
) -> None:
    """Raise `ChangedValueError` unless reading the text gives the value.

    Args:
        given: The value before it was converted to its declared type.
    """
    # A handler's response may hide a secret on purpose.
    is_masked = _MASK in text and not (is_result and reader is Reader.SERVICE)
    if annotation is Any and not (is_masked or _watchers):
        return
    before = outline(value)
    if is_masked:
        _check_secrets(before, text, what)
    try:
        # What the function gets as a result need not meet its constraints.
        read = _json.decode(text, annotation, is_result=True, was_accepted=is_result)
    except Exception as error:
        if reader is Reader.SERVICE:
            return
        problem = f"{what} cannot be read back from its JSON ({error})"
        raise ChangedValueError(f"{problem}. Let its type read what it writes") from None
    after, types = outline(read), declared(annotation)
    for found in differences(before, after, _is_free_in(types, reader)):
        if annotation is not Any and not _is_declared(found, types, reader):
            raise ChangedValueError(described(found, what))
        _report(described(found, what))
    if _watchers:
        _report_losses(value, read, what, _is_free_in(types, reader))
        if reader is not Reader.SERVICE:
            _report_plain_dicts(given, read, what)
        if not is_result:
            _report_order(before, after, what, is_typed=annotation is not Any)


def check_payload(
    payload: object, what: str = "the payload", *, is_ours: bool, is_result: bool = False
) -> None:
    """Check each model and dataclass in it by its own class, which a handler may share.

    Args:
        is_ours: The reader sends receipts. Any other has nothing to do with these classes.
    """
    # A serializer may write a reference back to the owner as an id.
    with suppress(RecursionError):
        _check_payload(payload, what, is_ours=is_ours, is_result=is_result)


def _check_payload(payload: object, what: str, *, is_ours: bool, is_result: bool) -> None:
    is_checked = False
    for path, record in _records_in(payload, what) if is_ours else ():
        cls: Any = type(record)
        if fields_of(cls) is not None:
            check(record, _json.encode(record), cls, path, Reader.SERVICE, is_result=is_result)
            is_checked = record is payload
    if is_checked or is_result:
        return
    before = outline(payload)
    if any(kind_of(part) == "secret" for _, part in parts_of(before)):
        _check_secrets(before, _json.encode(payload), what)
    if _watchers and is_ours:
        _report_order(before, before, what, is_typed=False)


def check_response(result: object, text: str, annotation: Any, what: str) -> None:
    """A handler's result keeps the fields of a subclass, and its reader may declare that class."""
    types = declared(annotation)
    plain = tuple(cls for cls in types.classes if name_of(cls) not in types.choices)
    chosen = tuple(cls for cls in types.classes if cls not in plain)
    records = [record for _, record in _records_in(result, what)]
    are_plain = all(isinstance(one, plain) and not isinstance(one, chosen) for one in records)
    if annotation is Any or (records and are_plain):
        check_payload(result, what, is_ours=True, is_result=True)
    else:
        check(result, text, annotation, what, Reader.SERVICE, is_result=True)


def _records_in(value: object, path: str) -> Iterator[tuple[str, object]]:
    if isinstance(value, BaseModel) or is_dataclass(type(value)):
        yield path, value
    elif isinstance(value, Mapping | list | tuple):
        for key, member in value.items() if isinstance(value, Mapping) else enumerate(value):
            yield from _records_in(member, f"{path}[{key!r}]")


def _is_free_in(types: Declared, reader: Reader) -> Callable[[str, str], bool]:
    """A `StrEnum` equals its string, unless a union offers both.

    A service may declare the subclass that `SerializeAsAny` has written.
    """
    bases = types.open_classes if reader is Reader.SERVICE else ()
    return lambda written, read: (not read or read in bases) and written not in types.choices


def _is_declared(found: Difference, types: Declared, reader: Reader) -> bool:
    if reader is Reader.FUNCTION:
        return False
    if reader is Reader.SERVICE and kind_of(found.before) == "secret":
        return True
    written, read = class_of(found.before), class_of(found.after)
    is_plain = kind_of(found.after) in _PLAIN_KINDS and written not in types.choices
    if is_plain and (kind_of(found.before) not in _PLAIN_KINDS or found.path.endswith(".keys()")):
        return True
    is_other_class = kind_of(found.before) == "record" and written != read
    return reader is Reader.SERVICE and types.has_serializer and not is_other_class


def _check_secrets(before: Outline, text: str, what: str) -> None:
    """A serializer may have revealed some of them."""
    for path, part in parts_of(before):
        if kind_of(part) == "secret" and _MASK in text:
            secret = part["of"]
            is_bytes = class_of(secret) == "bytes"
            shown = bytes.fromhex(secret["of"]).decode("latin1") if is_bytes else token(secret)
            written = _json.encode(secret if kind_of(secret) == "scalar" else shown)
            if shown and written not in text:
                raise ChangedValueError(described(Difference(path, part, part), what))


def described(found: Difference, what: str) -> str:
    """Name the field and the remedy."""
    place, before, after = what + found.path, found.before, found.after
    if kind_of(before) == "secret":
        return (
            f"{place} is a secret, which JSON turns into asterisks. Pass an id instead, or a str"
            " if the cluster may store the value"
        )
    if before == LOST:
        return f"{place} is not in the JSON. Remove that field from the type"
    if after == LOST:
        return f"{place} would be lost. Declare a type that keeps it"
    if class_of(before) == class_of(after):
        return (
            f"{place} would come back with another value. Move the conversion out of its validator,"
            " or add a serializer that undoes it"
        )
    is_union = kind_of(before) == kind_of(after) == "record"
    remedy = _TAG if is_union else "Declare its own type there, without Any or an ambiguous union"
    if found.path.endswith(".keys()") and (before is None or kind_of(before) == "list"):
        remedy = KEY_REMEDY
    return f"{place} would come back as {label_of(after)} instead of {label_of(before)}. {remedy}"


def _report(message: str) -> None:
    for watcher in _watchers.copy():
        watcher(message)


def _report_losses(
    value: object, read: object, what: str, is_free: Callable[[str, str], bool]
) -> None:
    # What is not written may refer back to its owner.
    with suppress(RecursionError):
        known = {one.path for one in differences(outline(value), outline(read), is_free)}
        exact = (outline(one, is_exact=True) for one in (value, read))
        for found in differences(next(exact), next(exact), is_free):
            if found.path in known:
                continue
            if class_of(found.before) == class_of(found.after) == "datetime":
                loss = "comes back with a fixed offset. Call astimezone before you add days to it"
            else:
                loss = "is private or excluded, so it comes back with its default"
            _report(f"{what}{found.path} {loss}")


def _report_plain_dicts(given: object, read: object, path: str) -> None:
    """Report each dict that had a value for a missing key, and now raises."""
    pairs: list[tuple[str, object, object]] = []
    if isinstance(given, Mapping) and isinstance(read, Mapping):
        if hasattr(given, "__missing__") and not hasattr(read, "__missing__"):
            _report(
                f"{path} comes back as a plain dict instead of a {type(given).__name__}, so a"
                " missing key raises KeyError. Convert it with dict(), and read it with get()"
            )
        pairs = [(f"[{key!r}]", one, read[key]) for key, one in given.items() if key in read]
    elif isinstance(given, list | tuple) and isinstance(read, list | tuple):
        pairs = [(f"[{at}]", *both) for at, both in enumerate(zip(given, read, strict=False))]
    elif type(given) is type(read) and (isinstance(read, BaseModel) or is_dataclass(type(read))):
        held = members_of(given)
        pairs = [(f".{name}", held.get(name), one) for name, one in members_of(read).items()]
    for own, first, second in pairs:
        _report_plain_dicts(first, second, path + own)


def _report_order(before: Outline, after: Outline, what: str, *, is_typed: bool) -> None:
    orders = {path: _keys_of(part) for path, part in parts_of(after) if kind_of(part) == "dict"}
    for path, part in parts_of(before):
        if kind_of(part) != "dict" or (keys := _keys_of(part)) == _json.sorted_keys(keys):
            continue
        if is_typed:
            # A TypedDict has the order of its declaration.
            is_reordered = orders.get(path) == _json.sorted_keys(keys)
        else:
            # A dict whose values are strings, or of several types, is a record, whose order is
            # unlikely to matter.
            classes = {class_of(member) for _, member in part["of"]}
            is_reordered = len(classes) == 1 and classes != {"str"}
        if is_reordered:
            _report(f"{what}{path} comes back sorted by key. If its order matters, send a list")


def _keys_of(part: Outline) -> list[str]:
    return [token(key) for key, _ in part["of"]]
