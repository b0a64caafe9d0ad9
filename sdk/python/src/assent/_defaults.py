"""The client's option `defaults`, and which calls need a receipt (docs/reference/defaults.md)."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Literal

from ._checks import require

Version = Literal["1.0"]

NO_RECEIPT_FIXES = (
    "If the service uses an SDK of Assent, let its gateway forward the header Assent-Barrier."
    " Otherwise list the service in the client's option without_receipts"
)

_PREFIXES_MAX, _PREFIX_CHARS_MAX = 32, 256
# A bare scheme would cover every service, and a pattern or a list none. gRPC has no scheme.
_INVALID_PREFIX = re.compile(r"^([A-Za-z][A-Za-z0-9+.-]*:/*)?$|^/|[\s,*]")


@dataclass(frozen=True)
class Defaults:
    version: Version | None = None
    without_receipts: tuple[str, ...] = ()

    @classmethod
    def of(cls, version: Version | None, without_receipts: Sequence[str] = ()) -> "Defaults":
        require(version in (None, "1.0"), f"defaults must be '1.0', not {version!r}")
        rule = (
            f"without_receipts must be a list of at most {_PREFIXES_MAX} URL prefixes, each"
            f" with a host and at most {_PREFIX_CHARS_MAX} characters, without spaces, commas or *"
        )
        require(not isinstance(without_receipts, str), rule)
        prefixes = tuple(without_receipts)
        are_valid = all(
            type(one) is str and len(one) <= _PREFIX_CHARS_MAX and not _INVALID_PREFIX.search(one)
            for one in prefixes
        )
        require(are_valid and len(prefixes) <= _PREFIXES_MAX, rule)
        return cls(version, prefixes)

    @property
    def are_on(self) -> bool:
        return self.version is not None

    def is_listed(self, url: str) -> bool:
        return any(covers(prefix, url) for prefix in self.without_receipts)


def covers(prefix: str, url: str) -> bool:
    """A prefix ends at a boundary, so `http://mail` does not cover `http://mailbox`."""
    is_at_boundary = prefix.endswith("/") or url[len(prefix) :][:1] in ("", "/", "?")
    return url.startswith(prefix) and is_at_boundary
