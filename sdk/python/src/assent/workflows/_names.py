"""Names and derived keys. They are stored, so their forms never change."""

import hashlib
import re
from uuid import UUID

from .. import _checks
from .._workflows import NAME, encoded_key
from ._fingerprints import Fingerprint as Fingerprint
from ._fingerprints import content_of as content_of

PATCH_PREFIX = "patch:"
PATCH_FINGERPRINT = "patch::named"

_PLAIN_ITEM = re.compile(r"[a-z0-9_.-]{1,58}")
_PREFIX = re.compile(r"[A-Za-z][\w.-]{0,39}", re.ASCII)


def checked_name(name: str) -> str:
    if not isinstance(name, str) or not NAME.fullmatch(name):
        raise ValueError(
            f"a name is a letter, then at most 99 letters, digits and _ . : -, not {name!r:.120}"
        )
    return name


def step_name(name: str, item: str | int | UUID | None) -> str:
    """Different items give different names, even if they differ only in case."""
    if item is None:
        return checked_name(name)
    item = str(item) if isinstance(item, UUID) else item
    if not isinstance(item, str | int):
        raise TypeError(f"an item is a str, an int or a UUID, not a {type(item).__name__}")
    _checks.require(
        _PREFIX.fullmatch(name),
        "with an item, a name is a letter, then at most 39 letters, digits and _ . -",
    )
    # An enum's str() differs between versions of Python.
    text = str.__str__(item) if isinstance(item, str) else str(int(item))
    return f"{name}:{text if _PLAIN_ITEM.fullmatch(text) else encoded_key(text)}"


def derived_key(workflow: str, gid: str, branch_id: str, op: str) -> str:
    """The idempotency key of code for which the cluster makes none."""
    text = "\n".join(("assent-step-key", workflow, gid, branch_id, op))
    return hashlib.sha256(text.encode()).hexdigest()[:32]
