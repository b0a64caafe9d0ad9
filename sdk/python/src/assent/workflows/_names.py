"""Names, fingerprints and derived keys. They are stored, so their forms never change."""

import base64
import hashlib
import re
from typing import NamedTuple

from pydantic_core import to_jsonable_python

from .. import _checks, _json
from .._workflows import NAME, encoded_key

PATCH_PREFIX = "patch:"
PATCH_FINGERPRINT = "patch::named"

_ZERO = re.compile(r"0(\.0+)?")
_PLAIN_ITEM = re.compile(r"[a-z0-9_.-]{1,58}")
_PREFIX = re.compile(r"[A-Za-z][\w.-]{0,39}", re.ASCII)


def checked_name(name: str) -> str:
    if not isinstance(name, str) or not NAME.fullmatch(name):
        raise ValueError(
            f"a name is a letter, then at most 99 letters, digits and _ . : -, not {name!r:.120}"
        )
    return name


def step_name(name: str, item: str | int | None) -> str:
    """Different items give different names, even if they differ only in case."""
    if item is None:
        return checked_name(name)
    if not isinstance(item, str | int):
        raise TypeError(f"an item is a str or an int, not a {type(item).__name__}")
    _checks.require(
        _PREFIX.fullmatch(name),
        "with an item, a name is a letter, then at most 39 letters, digits and _ . -",
    )
    # An enum's str() differs between versions of Python.
    text = str.__str__(item) if isinstance(item, str) else str(int(item))
    return f"{name}:{text if _PLAIN_ITEM.fullmatch(text) else encoded_key(text)}"


class Fingerprint(NamedTuple):
    kind: str
    is_keyed: bool
    digest: str

    @classmethod
    def of(cls, kind: str, content: str, *, is_keyed: bool) -> "Fingerprint":
        digest = base64.urlsafe_b64encode(hashlib.sha256(content.encode()).digest())
        return cls(kind, is_keyed, digest[:10].decode())

    @classmethod
    def parse(cls, text: str) -> "Fingerprint":
        kind, digest, *_ = f"{text}:".split(":")
        return cls(kind.removesuffix("+key"), kind.endswith("+key"), digest)

    def __str__(self) -> str:
        return f"{self.kind}{'+key' if self.is_keyed else ''}:{self.digest}"


def content_of(value: object) -> str:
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

    return _json.encode(normalized(to_jsonable_python(value, by_alias=True)))


def _is_empty(value: object) -> bool:
    """A `Decimal` is a string in JSON."""
    return not value or (isinstance(value, str) and bool(_ZERO.fullmatch(value)))


def derived_key(workflow: str, gid: str, branch_id: str, op: str) -> str:
    """The idempotency key of code for which the cluster makes none."""
    text = "\n".join(("assent-step-key", workflow, gid, branch_id, op))
    return hashlib.sha256(text.encode()).hexdigest()[:32]
